// The transport layer of a simulation: machines with addresses, delay and loss between them, partitions, and TCP-like
// connections. Each stream is delivered in order or not at all, but streams can overtake each other. Packet loss delays
// a connection, and a cut link stalls it. If the link stays cut, each end times out independently.
//
// A `Host` is one run of a program, so a restart creates a new one. network.ts builds the `Network` port on top of this
// layer. All randomness derives from the seed.
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import { networkLimits } from '../../network/p2p/limits.ts'
import type { SimulatedTime } from './clock.ts'
import { type Host, type Machine, resendMs, SimulatedConnection, segmentOverheadBytes } from './connection.ts'

export interface FabricOptions {
  /** The fraction of TCP segments and gossip messages that a link loses. */
  loss?: number
}

/** Round trips of a handshake: TCP, Noise and yamux, identify. */
const handshakeTrips = 2.5
/** Bytes that each end sends in a handshake: keys, certificates, muxer settings, and the identify message. */
const handshakeBytes = 1_500
/**
 * Traffic of libp2p's pings at each end of a connection, which `sentBytes` excludes. Every 10 s both ends open a
 * stream, negotiate the protocol, send 32 bytes and close it, in four segments each way.
 */
export const pingBytesPerSecond = (2 * (4 * segmentOverheadBytes + 71)) / 10
/** A dial to an unreachable machine fails after this time. */
const dialTimeoutMs = 4_000

const isAwake = (machine: Machine): boolean => machine.isOn && !machine.host?.clock.asleep

/** True if two hosts share a secret, so that their handshake succeeds. */
function areInOneCluster(from: Host, to: Host): boolean {
  if (to.cluster !== from.cluster) return false
  return !from.secrets || !to.secrets || from.secrets.canMeet(to.secrets)
}

export class Fabric {
  readonly time: SimulatedTime
  readonly random: Random
  readonly machines = new Map<string, Machine>()
  readonly #connections = new Set<SimulatedConnection>()
  readonly #connectionsByHost = new Map<Host, Set<SimulatedConnection>>()
  loss: number
  readonly #cuts = new Set<string>()
  /** Machines without any network link. `heal` does not reconnect them. Call `changed` after modifying the set. */
  readonly unplugged = new Set<Machine>()
  readonly #delaysByZonePair = new Map<string, number>()

  constructor({ time, random }: { time: SimulatedTime; random: Random }, options: FabricOptions = {}) {
    this.time = time
    this.random = random
    this.loss = options.loss ?? 0
  }

  machine(address: string, zone: string): Machine {
    const machine: Machine = { address, zone, host: undefined, isOn: true, sentBytes: 0 }
    this.machines.set(address, machine)
    return machine
  }

  /** Cuts one direction of a link until `heal` is called, which allows asymmetric partitions. */
  cut(from: Machine, to: Machine): void {
    this.#cuts.add(`${from.address}>${to.address}`)
    this.changed()
  }

  heal(): void {
    this.#cuts.clear()
    this.changed()
  }

  /** True if packets from `from` currently reach `to`. */
  reaches(from: Machine, to: Machine): boolean {
    if (this.unplugged.size > 0 && (this.unplugged.has(from) || this.unplugged.has(to))) return false
    if (!isAwake(from) || !isAwake(to)) return false
    return this.#cuts.size === 0 || !this.#cuts.has(`${from.address}>${to.address}`)
  }

  reachesBothWays(a: Machine, b: Machine): boolean {
    return this.reaches(a, b) && this.reaches(b, a)
  }

  /** Rechecks all connections. Call this after a link changed, or a machine went off or on, slept or woke. */
  changed(): void {
    for (const connection of this.#connections) connection.reachChanged()
  }

  /** How long one segment takes from one machine to another, resending included. */
  delayMs(from: Machine, to: Machine): number {
    if (from.uplink) return from.uplink.delayMs

    let delayMs = this.#baseMs(from, to) * (1 + this.random.unit() * 0.5)
    // Each loss of the segment adds a retransmission timeout, which doubles every time.
    for (let wait = resendMs; this.random.unit() < this.loss && wait < 10_000; wait *= 2) delayMs += wait
    return delayMs
  }

  /** One-way delay: 0.5 ms within a zone, and a fixed 4 to 40 ms for each pair of zones. */
  #baseMs(from: Machine, to: Machine): number {
    if (from.zone === to.zone) return 0.5

    const pair = from.zone < to.zone ? `${from.zone} ${to.zone}` : `${to.zone} ${from.zone}`
    const earlierDelayMs = this.#delaysByZonePair.get(pair)
    if (earlierDelayMs !== undefined) return earlierDelayMs

    const delayMs = 4 + this.random.unit() * 36
    this.#delaysByZonePair.set(pair, delayMs)
    return delayMs
  }

  /**
   * Dials an address. After a simulated delay, calls `done` with the connection or the reason for the failure. `done`
   * is not called if the dialing program has ended by then.
   */
  dial(
    from: Host,
    address: string,
    peer: PeerId | undefined,
    done: (connection: SimulatedConnection | undefined, why: string) => void,
  ): void {
    const target = this.machines.get(address)
    const later = (delayMs: number, act: () => void): void => {
      if (delayMs === 0) queueMicrotask(act)
      else from.clock.timer(delayMs, act)
    }
    const fail = (why: string): void => done(undefined, why)
    const timeOut = (): void => later(dialTimeoutMs, () => fail(`${address} does not answer`))

    if (!target || !this.reachesBothWays(from.machine, target)) {
      timeOut()
      return
    }

    const connect = () => {
      if (!this.reachesBothWays(from.machine, target)) return timeOut()

      const to = target.host
      if (!to || target.refuses) return fail(`${address} refuses connections`)

      const refusal = this.#handshakeRefusal(from, to, { address, peer })
      if (refusal) return fail(refusal)
      done(this.#connect(from, to), '')
    }

    const tripMs = this.delayMs(from.machine, target) + this.delayMs(target, from.machine)
    const trips = target.host ? handshakeTrips : 1
    later(tripMs * trips, connect)
  }

  /** Why a handshake with the host at the dialed address fails; undefined if it succeeds. */
  #handshakeRefusal(from: Host, to: Host, dialed: { address: string; peer: PeerId | undefined }): string | undefined {
    const { address, peer } = dialed
    if (peer !== undefined && to.self !== peer) return `another peer answers at ${address}`
    if (!areInOneCluster(from, to)) return `${address} is in another cluster`
    if (this.#isFull(to) || this.#isFull(from)) return `${address} has too many connections`

    const hasDialerEnded = from.machine.host !== from
    if (hasDialerEnded || to === from) return 'it is this peer itself'
    return undefined
  }

  connectionsOf(host: Host): Iterable<SimulatedConnection> {
    return this.#connectionsByHost.get(host) ?? []
  }

  #isFull(host: Host): boolean {
    return (this.#connectionsByHost.get(host)?.size ?? 0) >= networkLimits.connectionsMax
  }

  /** Unregisters one end of a connection, and the connection itself once both ends are closed. */
  forget(connection: SimulatedConnection, host: Host): void {
    this.#connectionsByHost.get(host)?.delete(connection)
    if (!connection.isOpenAt(connection.other(host))) this.#connections.delete(connection)
  }

  #connect(from: Host, to: Host): SimulatedConnection {
    for (const connection of this.connectionsOf(from)) {
      if (connection.isWhole && connection.other(from) === to) return connection
    }

    const connection = new SimulatedConnection(this, from, to)
    this.#connections.add(connection)
    for (const host of [from, to]) {
      host.machine.sentBytes += handshakeBytes
      const connections = this.#connectionsByHost.get(host) ?? new Set()
      this.#connectionsByHost.set(host, connections.add(connection))
    }

    to.opened(connection, 'in')
    from.opened(connection, 'out')
    return connection
  }

  /** Closes all connections of a host. `isTold`: the remote ends are notified, as after a kill but not a power cut. */
  leave(host: Host, { isTold }: { isTold: boolean }): void {
    for (const connection of [...this.connectionsOf(host)]) connection.endAt(host, { isTold })
    this.#connectionsByHost.delete(host)
  }
}
