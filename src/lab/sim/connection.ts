// A simulated TCP connection between two hosts of a fabric (fabric.ts). It delays messages, keeps them back while the
// link is cut, and closes each of its two ends separately.
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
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
  opened(connection: SimulatedConnection, direction: 'in' | 'out'): void
  closed(connection: SimulatedConnection): void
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

/** A stream as the fabric sees it. channel.ts implements it and its two ends. */
export interface Stream {
  readonly protocol: string
  readonly line: SimulatedConnection
  connectionClosed(host: Host): void
}

/** What a connection uses of its `Fabric`. */
interface ConnectionFabric {
  readonly time: SimulatedTime
  readonly random: Random
  reaches(from: Machine, to: Machine): boolean
  reachesBothWays(a: Machine, b: Machine): boolean
  delayMs(from: Machine, to: Machine): number
  forget(connection: SimulatedConnection, host: Host): void
}

/** Minimum time until the keep-alive ping closes a connection over a cut link. */
const giveUpMs = 8_000
const giveUpSpreadMs = 14_000
/** What a segment carries besides its payload: TCP/IP, Noise and yamux headers. */
export const segmentOverheadBytes = 84
/** TCP's initial retransmission timeout. */
export const resendMs = 200
/** The data and control messages in transit in one direction of one stream. They are delivered in order. */
interface Lane {
  readonly to: Host
  /** The delivery callback of each message, oldest first. Every arrival on the lane runs the oldest one. */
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
  readonly #fabric: ConnectionFabric
  readonly #hosts: [Host, Host]
  readonly #openEnds: Set<Host>
  readonly streams = new Set<Stream>()
  /** Round-trip time, sampled when the connection opened. */
  readonly latencyMs: number
  /** One entry for each message that waits for a cut link or a sleeping machine. `reachChanged` resends them. */
  #blockedLanes: Lane[] = []
  /** Set while the link is cut: cancels the timers after which the ends close. */
  #cancelGiveUpTimers: (() => void)[] | undefined

  constructor(fabric: ConnectionFabric, from: Host, to: Host) {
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
    if (!this.isWhole) this.#resetFrom(lane.to)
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

  /** Simulates the TCP reset with which `closedEnd`, if it is reachable, answers data. That closes the sender's end. */
  #resetFrom(closedEnd: Host): void {
    const sender = this.other(closedEnd)
    const isTold = this.#fabric.reachesBothWays(sender.machine, closedEnd.machine)
    if (isTold && this.#openEnds.has(sender)) sender.clock.timer(this.latencyMs, () => this.#close(sender))
  }

  /** Starts or stops the timeouts for a cut link, and resends the blocked messages. */
  reachChanged(): void {
    const [a, b] = this.#hosts
    const isCut = !this.#fabric.reachesBothWays(a.machine, b.machine)
    if (isCut) this.#startGivingUp()
    else this.#stopGivingUp()

    const blockedLanes = this.#blockedLanes
    this.#blockedLanes = []
    for (const lane of blockedLanes) {
      const untilResendMs = this.#fabric.random.unit() * resendMs * 5
      this.#travel(lane, untilResendMs)
    }

    // When the link is restored, a half-open connection is reset.
    if (!isCut && !this.isWhole) {
      for (const host of this.#openEnds) this.#resetFrom(this.other(host))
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
