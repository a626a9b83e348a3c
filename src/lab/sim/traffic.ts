// Measures the traffic of the membership protocol, and how fast it detects a failure, for each cluster size. Only the
// real membership code runs. Peers join in waves, each through an existing member. Once gossip about the joins has
// ended, the cluster is at rest and its traffic is counted. Then one machine loses power.
import { systemClock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { Cluster, type SimulatedPeer, type StartProgram } from './cluster.ts'
import { pingBytesPerSecond } from './fabric.ts'

/** A program that runs only the membership protocol. */
export interface MemberProgram extends AsyncDisposable {
  /** A hash of the members that it knows. It is equal on members that agree. */
  epoch(): string
  /** The number of membership updates that it is still gossiping. */
  newsLeft(): number
  /** The members that it considers suspect or dead. */
  notAlive(): PeerId[]
  livenessOf(peer: PeerId): Liveness | undefined
}

export interface TrafficOptions {
  sizes: readonly number[]
  seed: number
  signal: AbortSignal
  say: (sentence: string) => void
  /** Reads this process's CPU time and memory. Needed only to report the cost per member. */
  gauge?: { cpuMs: () => number; memoryBytes: () => number }
}

export interface TrafficPoint {
  members: number
  /** Mean traffic sent by one member while the cluster is at rest, with headers but without `pingBytesPerSecond`. */
  bytesPerSecond: number
  /** Like `bytesPerSecond`, for the busiest member. */
  bytesPerSecondMost: number
  /** The mean number of connections per member. */
  lines: number
  /** The highest number of connections of any member. */
  linesMost: number
  /** Mean keep-alive traffic of one member. */
  pingBytesPerSecond: number
  /**
   * The time from the first start until all members agree on the epoch. Excludes the last member, which joins later.
   */
  joinedSeconds: number
  /** The time from the start of the last member until all members know of it. */
  lastJoinedSeconds: number
  /** The time from the first start until gossip about the joins has ended. */
  restSeconds: number
  /** The time from the loss of a machine until half of the other members consider it dead. */
  noticedByHalfSeconds: number
  /** The time from that loss until all other members consider the machine dead. */
  noticedByAllSeconds: number
  /** The number of pairs in which one member considered the other suspect or dead while all were healthy. */
  falseAlarms: number
  /** The fraction of a CPU core that one member uses at rest, including its share of the simulated network. */
  corePerMember: number
  /** Memory per member, including its share of the simulated network. */
  bytesPerMember: number
  /** The real time that the simulation of this cluster size took. */
  seconds: number
}

const zones = 5
/** Members that start at the same time. */
const waveSize = 50
const joinLimitMs = 10 * 60_000
const restLimitMs = 20 * 60_000
const countedMs = 60_000
const noticeLimitMs = 120_000
const pollMs = 250
/** The interval at which false alarms are looked for. A suspicion that is refuted sooner can be missed. */
const alarmsPollMs = 2_000

type Peer = SimulatedPeer<MemberProgram>

export async function simulateMembers(
  start: StartProgram<MemberProgram>,
  { sizes, seed, signal, say, gauge = { cpuMs: () => 0, memoryBytes: () => 0 } }: TrafficOptions,
): Promise<TrafficPoint[]> {
  const points: TrafficPoint[] = []
  for (const members of sizes) {
    signal.throwIfAborted()
    const startMs = systemClock.monotonicMs()
    const point = await measure(start, members, { seed, gauge, signal })
    points.push({ ...point, seconds: (systemClock.monotonicMs() - startMs) / 1000 })
    say(`${members} members: an idle member sends ${Math.round(point.bytesPerSecond)} B/s on average`)
  }
  return points
}

async function measure(
  start: StartProgram<MemberProgram>,
  members: number,
  { seed, gauge, signal }: Required<Pick<TrafficOptions, 'seed' | 'gauge' | 'signal'>>,
): Promise<Omit<TrafficPoint, 'seconds'>> {
  const baselineMemoryBytes = gauge.memoryBytes()
  const cluster = new Cluster({ start, log: () => silentLog }, { seed, zones })
  const { time } = cluster
  const until = (limitMs: number, isDone: () => boolean) => pollUntil({ cluster, signal }, limitMs, isDone)
  const isJoined = () => new Set(cluster.running().map((peer) => programOf(peer).epoch())).size === 1

  // All members but the last join in waves.
  await cluster.startAll([cluster.add()])
  while (cluster.peers.length < members - 1) {
    signal.throwIfAborted()
    await cluster.startAll(newcomers(cluster, members - 1))
  }
  await until(joinLimitMs, isJoined)
  const joinedSeconds = time.nowMs / 1000

  await cluster.startAll(newcomers(cluster, members))
  await until(joinLimitMs, isJoined)
  const lastJoinedSeconds = time.nowMs / 1000 - joinedSeconds

  await until(restLimitMs, () => cluster.running().every((peer) => programOf(peer).newsLeft() === 0))
  const restSeconds = time.nowMs / 1000

  // Count the traffic at rest.
  const meter = new RestMeter(cluster)
  for (let passedMs = 0; passedMs < countedMs; passedMs += alarmsPollMs) {
    signal.throwIfAborted()
    const beforeMs = gauge.cpuMs()
    await time.run(alarmsPollMs)
    meter.sample(gauge.cpuMs() - beforeMs)
  }
  const usedBytes = gauge.memoryBytes() - baselineMemoryBytes
  const traffic = meter.traffic()

  // Time how long the others need to notice a loss.
  const lost = cluster.peers.at(-1)!
  cluster.crash(lost, { power: true })
  const lostMs = time.nowMs
  const noticedCount = () => cluster.running().filter((peer) => programOf(peer).livenessOf(lost.peer) === 'dead').length
  await until(noticeLimitMs, () => 2 * noticedCount() >= members - 1)
  const noticedByHalfSeconds = (time.nowMs - lostMs) / 1000
  await until(noticeLimitMs, () => noticedCount() >= members - 1)
  const noticedByAllSeconds = (time.nowMs - lostMs) / 1000

  for (const peer of cluster.peers) cluster.crash(peer, { power: true })
  return {
    members,
    ...traffic,
    joinedSeconds,
    lastJoinedSeconds,
    restSeconds,
    noticedByHalfSeconds,
    noticedByAllSeconds,
    falseAlarms: meter.alarms.size,
    corePerMember: meter.usedCpuMs / countedMs / members,
    bytesPerMember: usedBytes / members,
  }
}

/** Observes a cluster at rest. Create it at the start of the `countedMs`. */
class RestMeter {
  /** The pairs in which one member has considered the other suspect or dead. */
  readonly alarms = new Set<string>()
  usedCpuMs = 0
  readonly #cluster: Cluster<MemberProgram>
  readonly #sentBytesBefore: number[]

  constructor(cluster: Cluster<MemberProgram>) {
    this.#cluster = cluster
    this.#sentBytesBefore = cluster.peers.map(({ machine }) => machine.sentBytes)
  }

  /** Notes the current alarms, and the CPU time that was used since the last sample. */
  sample(cpuMs: number): void {
    this.usedCpuMs += cpuMs
    for (const peer of this.#cluster.peers) {
      for (const other of programOf(peer).notAlive()) this.alarms.add(`${peer.name} of ${other}`)
    }
  }

  traffic() {
    const { peers, fabric } = this.#cluster
    const sentBytes = peers.map(({ machine }, index) => machine.sentBytes - this.#sentBytesBefore[index]!)
    const rates = sentBytes.map((bytes) => (bytes / countedMs) * 1000)
    const connectionCounts = peers.map(({ run }) => [...fabric.connectionsOf(run!.network)].length)

    return {
      bytesPerSecond: mean(rates),
      bytesPerSecondMost: Math.max(...rates),
      lines: mean(connectionCounts),
      linesMost: Math.max(...connectionCounts),
      pingBytesPerSecond: mean(connectionCounts) * pingBytesPerSecond,
    }
  }
}

/** Adds one wave of machines. The running members take turns as inviter, since real invites come from many machines. */
function newcomers(cluster: Cluster<MemberProgram>, members: number): Peer[] {
  const inviters = cluster.running()
  return Array.from({ length: Math.min(waveSize, members - inviters.length) }, (_, index) => {
    const added = cluster.add()
    const { machine, peer } = inviters[index % inviters.length]!
    added.invitedBy = [`${machine.address}/p2p/${peer}`]
    return added
  })
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

async function pollUntil(
  { cluster, signal }: { cluster: Cluster<MemberProgram>; signal: AbortSignal },
  limitMs: number,
  isDone: () => boolean,
): Promise<void> {
  for (let passedMs = 0; passedMs < limitMs && !isDone(); passedMs += pollMs) {
    signal.throwIfAborted()
    await cluster.time.run(pollMs)
  }
}

function programOf(peer: Peer): MemberProgram {
  return peer.run!.program!
}
