// The transport layer of a simulation: machines with addresses, delay and loss between them, partitions, and TCP-like
// connections. Each stream is delivered in order or not at all, but streams can overtake each other. Packet loss delays
// a connection, and a cut link stalls it. If the link stays cut, each end times out independently.
//
// A `Host` is one run of a program, so a restart creates a new one. network.ts builds the `Network` port on top of this
// layer. All randomness derives from the seed.
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import { networkLimits } from '../../network/p2p/limits.ts'
import type { StoredSecrets } from '../../peer/node/stored-secrets.ts'
import type { PeerClock, SimulatedTime } from './clock.ts'

/** A running program as the fabric sees it, with callbacks for connections and incoming streams. */
export interface Host {
  readonly self: PeerId
  readonly machine: Machine
  readonly clock: PeerClock
  /** Stands for the cluster secret. The handshake fails between hosts with different values. */
  readonly cluster: string
  /** The host's cluster secrets. Set only in simulations that rotate the secret. */
  readonly secrets: StoredSecrets | undefined
  opened(line: SimulatedConnection, direction: 'in' | 'out'): void
  closed(line: SimulatedConnection): void
  /** True if this host has a handler for the protocol. */
  accepts(protocol: string): boolean
  accepted(stream: Stream): void
}

/** A machine's outgoing link, for tests that control its delay, bandwidth and faults. */
export interface Uplink {
  delayMs: number
  bytesPerSecond: number
  /** The time at which all queued bytes will have been sent. */
  freeAtMs: number
  /** Bytes that are written to streams while this is true are never delivered. */
  isStalled: boolean
  garble: (bytes: Uint8Array) => Uint8Array
}

export interface Machine {
  readonly address: string
  readonly zone: string
  /** The program that runs on the machine now. */
  host: Host | undefined
  /** Whether the machine has power. Dials to a machine that is off time out instead of being refused. */
  isOn: boolean
  /** Total bytes sent, including protocol overhead. */
  sentBytes: number
  /** The machine refuses incoming connections, but can still dial. */
  refuses?: boolean
  /** Sets the delay and bandwidth of outgoing segments. If unset, their delay depends on the zones, not their size. */
  uplink?: Uplink
  /** Sees every write to a stream and every broadcast that is sent to this machine. */
  tap?: (bytes: Uint8Array) => void
}

export interface FabricOptions {
  /** The fraction of TCP segments and gossip messages that a link loses. */
  loss?: number
}

/** Round trips of a handshake: TCP, Noise and yamux, identify. */
const handshakeTrips = 2.5
/** Bytes that each end sends in a handshake: keys, certificates, muxer settings, and the identify message. */
const handshakeBytes = 1_500
/** What a segment carries besides its payload: TCP/IP, Noise and yamux headers. */
const segmentOverheadBytes = 84
/**
 * Traffic of libp2p's pings at each end of a connection, which `sentBytes` excludes. Every 10 s both ends open a
 * stream, negotiate the protocol, send 32 bytes and close it, in four segments each way.
 */
export const pingBytesPerSecond = (2 * (4 * segmentOverheadBytes + 71)) / 10
/** TCP's initial retransmission timeout. */
const resendMs = 200
/** Minimum time until the keep-alive ping closes a connection over a cut link. */
const giveUpMs = 8_000
const giveUpSpreadMs = 14_000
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
  readonly lines = new Set<SimulatedConnection>()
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
    for (const connection of this.lines) connection.reachChanged()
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
    if (from.machine.host !== from || to === from) return 'it is this peer itself'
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
    if (!connection.isOpenAt(connection.other(host))) this.lines.delete(connection)
  }

  #connect(from: Host, to: Host): SimulatedConnection {
    for (const connection of this.connectionsOf(from)) {
      if (connection.isWhole && connection.other(from) === to) return connection
    }

    const connection = new SimulatedConnection(this, from, to)
    this.lines.add(connection)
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

/** The data and control messages in transit in one direction of one stream. They are delivered in order. */
interface Lane {
  readonly to: Host
  readonly queue: (() => void)[]
  /** The arrival time of the last message. No later message may arrive before it. */
  lastAtMs: number
}

/**
 * A connection between two hosts. A message takes three steps: `#travel` decides whether it can leave now, `#depart`
 * schedules its arrival, and `#arrive` delivers it. If the link is cut or the receiver sleeps, the message waits in
 * `#blockedLanes`, and travels again after the next change of the network.
 */
export class SimulatedConnection {
  readonly #fabric: Fabric
  readonly #hosts: [Host, Host]
  readonly #openEnds: Set<Host>
  readonly streams = new Set<Stream>()
  /** Round-trip time, sampled when the connection opened. */
  readonly latencyMs: number
  /** One entry for each message that waits for a cut link or a sleeping machine. `reachChanged` resends them. */
  #blockedLanes: Lane[] = []
  /** Set while the link is cut: cancels the timers after which the ends close. */
  #cancelGiveUpTimers: (() => void)[] | undefined

  constructor(fabric: Fabric, from: Host, to: Host) {
    this.#fabric = fabric
    this.#hosts = [from, to]
    this.#openEnds = new Set([from, to])
    this.latencyMs = 2 * fabric.delayMs(from.machine, to.machine)
  }

  /** False once either end has closed the connection. */
  get isWhole(): boolean {
    return this.#openEnds.size === 2
  }

  isOpenAt(host: Host): boolean {
    return this.#openEnds.has(host)
  }

  other(host: Host): Host {
    return this.#hosts[0] === host ? this.#hosts[1] : this.#hosts[0]
  }

  /** A number in [0, 1) from the seed. */
  chance(): number {
    return this.#fabric.random.unit()
  }

  lane(to: Host): Lane {
    return { to, queue: [], lastAtMs: 0 }
  }

  /** Sends along a lane: `deliver` is called at the other end, after everything that was sent there before. */
  send(lane: Lane, sizeBytes: number, deliver: () => void): void {
    const from = this.other(lane.to)
    from.machine.sentBytes += sizeBytes + segmentOverheadBytes
    lane.queue.push(deliver)
    this.#travel(lane, this.#queuedMs(from.machine, sizeBytes))
  }

  /** Time until a segment has left the uplink, whose bandwidth all connections and streams of a machine share. */
  #queuedMs({ uplink }: Machine, sizeBytes: number): number {
    if (!uplink || sizeBytes === 0) return 0
    const { nowMs } = this.#fabric.time
    uplink.freeAtMs = Math.max(nowMs, uplink.freeAtMs) + (sizeBytes / uplink.bytesPerSecond) * 1_000
    return uplink.freeAtMs - nowMs
  }

  /** Sends a control message on a lane of its own, so that it may overtake data. */
  signal(to: Host, deliver: () => void): void {
    this.send(this.lane(to), 0, deliver)
  }

  #travel(lane: Lane, extraMs: number): void {
    const from = this.other(lane.to)
    if (!this.isWhole) this.#reset(lane.to)
    else if (this.#fabric.reaches(from.machine, lane.to.machine)) this.#depart(lane, extraMs)
    else this.#blockedLanes.push(lane)
  }

  #depart(lane: Lane, extraMs: number): void {
    const { time } = this.#fabric
    const from = this.other(lane.to)

    const delayMs = extraMs + this.#fabric.delayMs(from.machine, lane.to.machine)
    lane.lastAtMs = Math.max(lane.lastAtMs, time.nowMs + delayMs)
    const arrive = () => lane.to.clock.process(() => this.#arrive(lane))
    if (lane.lastAtMs === time.nowMs) queueMicrotask(arrive)
    else time.schedule(lane.lastAtMs - time.nowMs, arrive)
  }

  #arrive(lane: Lane): void {
    // A cut does not affect segments that are already in transit, but a sleeping machine receives nothing.
    if (lane.to.clock.asleep) this.#blockedLanes.push(lane)
    else if (this.#openEnds.has(lane.to)) lane.queue.shift()?.()
  }

  // Simulates the TCP reset with which a reachable machine answers data for a connection that it has closed.
  #reset(gone: Host): void {
    const from = this.other(gone)
    const isTold = this.#fabric.reachesBothWays(from.machine, gone.machine)
    if (isTold && this.#openEnds.has(from)) from.clock.timer(this.latencyMs, () => this.#close(from))
  }

  /** Starts or stops the timeouts for a cut link, and resends the blocked messages. */
  reachChanged(): void {
    const [a, b] = this.#hosts
    const isCut = !this.#fabric.reachesBothWays(a.machine, b.machine)
    if (isCut) this.#startGivingUp()
    else this.#stopGivingUp()

    const blockedLanes = this.#blockedLanes
    this.#blockedLanes = []
    for (const lane of blockedLanes) this.#travel(lane, this.#fabric.random.unit() * resendMs * 5)

    // When the link is restored, a half-open connection is reset.
    if (!isCut && !this.isWhole) {
      for (const host of this.#openEnds) this.#reset(this.other(host))
    }
  }

  #startGivingUp(): void {
    this.#cancelGiveUpTimers ??= this.#hosts.map((host) =>
      host.clock.timer(this.#drawGiveUpMs(), () => this.#close(host)),
    )
  }

  #stopGivingUp(): void {
    for (const cancel of this.#cancelGiveUpTimers ?? []) cancel()
    this.#cancelGiveUpTimers = undefined
  }

  #drawGiveUpMs(): number {
    return giveUpMs + this.#fabric.random.unit() * giveUpSpreadMs
  }

  /** Closes one end immediately. The other closes when the notification arrives, or else after a timeout. */
  endAt(host: Host, { isTold }: { isTold: boolean }): void {
    const other = this.other(host)
    this.#openEnds.delete(host)
    this.#fabric.forget(this, host)
    if (!this.#openEnds.has(other)) return

    const isNotified = isTold && this.#fabric.reaches(host.machine, other.machine)
    const delayMs = isNotified ? this.#fabric.delayMs(host.machine, other.machine) : this.#drawGiveUpMs()
    other.clock.timer(delayMs, () => this.#close(other))
  }

  #close(host: Host): void {
    if (!this.#openEnds.delete(host)) return
    this.#fabric.forget(this, host)
    for (const stream of this.streams) stream.connectionClosed(host)
    host.closed(this)
  }
}

/** A stream as the fabric sees it. channel.ts implements it and its two ends. */
export interface Stream {
  readonly protocol: string
  readonly line: SimulatedConnection
  connectionClosed(host: Host): void
}
