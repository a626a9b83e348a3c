// Computes and formats the results of each phase of `sim network`: the success rate, hops and latency of lookups, and
// the resource use per peer. A lookup is not penalized for missing a server that started or died during the round. No
// I/O.
import { table } from '../../base/columns.ts'
import { seededRandom } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { compareDistance } from '../../core/xor-distance.ts'
import { networkLimits } from '../../network/p2p/limits.ts'
import { positionOf, positionOfPeer } from '../../network/routing/keyspace.ts'
import { Kademlia } from '../sim/lookup/kademlia.ts'
import { randomPopulation } from '../sim/lookup/population.ts'
import { measure } from '../sim/lookup/run.ts'
import { LookupWorld } from '../sim/lookup/world.ts'
import { mean } from '../sim/traffic.ts'
import { p99 } from './load.ts'
import { median } from './report.ts'
import type { AskOutcome, Gauge } from './swarm-peers.ts'

/** The statistics that are available for both real and simulated networks. */
interface LookupCounts {
  lookups: number
  /** The fraction of lookups that succeeded. */
  succeeded: number
  hopsMedian: number
  hopsP99: number
  /** The mean number of peers that a lookup asked. */
  askedMean: number
  /** The mean number of asked peers that did not answer. */
  failedMean: number
}

export interface LookupStatistics extends LookupCounts {
  medianMs: number
  p99Ms: number
  /** For `closest` lookups, the fraction of the truly nearest servers that they returned. */
  recall?: number
  /** Why lookups failed, and how often. */
  failures: Record<string, number>
}

export interface Cost {
  peers: number
  /** The resident memory of all processes, including the runtime, divided by the number of peers. */
  mbPerPeer: number
  /** The mean resident memory of a process before its first peer starts. */
  mbOfEmptyProcess: number
  connectionsPerPeer: number
  knownPerPeer: number
  filesPerPeer: number
  /** The fraction of one CPU core that a peer used during the phase. */
  corePerPeer: number
  /** The p99 event loop delay of the slowest process. It adds to every step of a lookup. */
  lateMs: number
}

export interface Phase {
  phase: string
  seconds: number
  killed: number
  started: number
  asks: Partial<Record<AskOutcome['do'], LookupStatistics>>
  cost: Cost
}

export interface SimulatedPhase {
  phase: string
  asks: { find?: LookupCounts; closest?: LookupCounts; announce?: LookupCounts }
}

const MB = 1e6

export function lookupStatisticsOf(outcomes: readonly (AskOutcome & { recall?: number })[]): LookupStatistics {
  const numbers = (of: (outcome: AskOutcome & { recall?: number }) => number | undefined) =>
    outcomes.map(of).filter((value) => value !== undefined)
  const hops = numbers(({ hops }) => hops)
  const took = numbers(({ tookMs }) => tookMs)
  const recalls = numbers(({ recall }) => recall)

  const failures: Record<string, number> = {}
  for (const { ok, why = 'unknown' } of outcomes) {
    if (!ok) failures[why] = (failures[why] ?? 0) + 1
  }

  return {
    lookups: outcomes.length,
    succeeded: mean(numbers(({ ok }) => (ok ? 1 : 0))),
    hopsMedian: median(hops),
    hopsP99: p99(hops),
    askedMean: mean(numbers(({ asked }) => asked)),
    failedMean: mean(numbers(({ failed }) => failed)),
    medianMs: median(took),
    p99Ms: p99(took),
    ...(recalls.length > 0 && { recall: mean(recalls) }),
    failures,
  }
}

/** The resource use per peer. CPU time counts from the samples in `before`. */
export function costOf(gauges: readonly Gauge[], before: readonly Gauge[], seconds: number): Cost {
  const sum = (of: (gauge: Gauge) => number, all = gauges) => all.reduce((total, gauge) => total + of(gauge), 0)
  const peers = sum((gauge) => gauge.peers)
  const cpuMs = sum((gauge) => gauge.cpuMs) - sum((gauge) => gauge.cpuMs, before)

  return {
    peers,
    mbPerPeer: sum((gauge) => gauge.rssBytes) / MB / peers,
    mbOfEmptyProcess: sum((gauge) => gauge.emptyRssBytes) / MB / gauges.length,
    connectionsPerPeer: sum((gauge) => gauge.connections) / peers,
    knownPerPeer: sum((gauge) => gauge.known) / peers,
    filesPerPeer: sum((gauge) => gauge.files) / peers,
    corePerPeer: cpuMs / 1_000 / seconds / peers,
    lateMs: Math.max(...gauges.map((gauge) => gauge.lateMs)),
  }
}

/**
 * The fraction of the servers nearest to a key that are in `found`. `steady` peers ran for the whole round. `passing`
 * peers started or died during it, and count only if they were found.
 */
export function recallOf(
  key: Uint8Array,
  { found, asker, steady, passing }: { found: PeerId[]; asker: PeerId; steady: PeerId[]; passing: ReadonlySet<PeerId> },
): number {
  const foundPeers = new Set(found)
  const candidates = [...steady, ...found.filter((peer) => passing.has(peer))].filter((peer) => peer !== asker)

  const position = positionOf(key)
  const nearest = candidates
    .map((peer) => ({ peer, position: positionOfPeer(peer) }))
    .sort((a, b) => compareDistance(position, a.position, b.position))
    .slice(0, limits.dhtReplicas)
  if (nearest.length === 0) return 1

  return nearest.filter(({ peer }) => foundPeers.has(peer)).length / nearest.length
}

/** The results of `sim lookup` for a network of this size, with the settings of a private DHT. */
export function simulatedPhase(nodes: number, seed: number): SimulatedPhase {
  const world = new LookupWorld(randomPopulation(nodes, seededRandom(seed)), 0)
  const asks: SimulatedPhase['asks'] = {}
  for (const kind of ['find', 'closest'] as const) {
    const method = new Kademlia(world, { questions: networkLimits.dhtQuestionsMax, isThorough: kind === 'closest' })
    const { lookups, found, hops, asked } = measure(world, method, { seed })
    asks[kind] = {
      lookups,
      succeeded: found,
      hopsMedian: hops.median,
      hopsP99: hops.p99,
      askedMean: asked,
      failedMean: 0,
    }
  }
  return { phase: 'simulated', asks }
}

/** Formats a table of lookups, a table of resource use per peer, and the reasons for failed lookups. */
export function swarmLines(phases: readonly Phase[], simulated: readonly SimulatedPhase[] = []): string[] {
  return [...lookupsTable([...phases, ...simulated]), '', ...costsTable(phases), ...phases.flatMap(failureLinesOf)]
}

function lookupsTable(phases: readonly (Phase | SimulatedPhase)[]): string[] {
  const names = { find: 'find providers', closest: 'find servers', announce: 'announce' }
  const rows = [['phase', 'lookups', 'count', 'success', 'recall', 'hops', 'p99', 'asked', 'no answer', 'ms', 'p99 ms']]
  for (const { phase, asks } of phases) {
    for (const kind of ['find', 'closest', 'announce'] as const) {
      const statistics = asks[kind]
      if (statistics) rows.push([phase, names[kind], ...cellsOf(statistics)])
    }
  }
  return table(rows)
}

function costsTable(phases: readonly Phase[]): string[] {
  const header = [
    'phase',
    'seconds',
    'peers',
    'churn',
    'MB/peer',
    'connections',
    'known',
    'files',
    'CPU/peer',
    'lag ms',
  ]
  const rows = phases.map(({ phase, seconds, killed, started, cost }) => [
    phase,
    seconds.toFixed(0),
    `${cost.peers}`,
    `-${killed} +${started}`,
    cost.mbPerPeer.toFixed(1),
    cost.connectionsPerPeer.toFixed(1),
    cost.knownPerPeer.toFixed(1),
    cost.filesPerPeer.toFixed(1),
    `${(cost.corePerPeer * 100).toFixed(2)} %`,
    cost.lateMs.toFixed(0),
  ])
  return table([header, ...rows])
}

function failureLinesOf({ phase, asks }: Phase): string[] {
  const lines: string[] = []
  for (const [kind, { failures }] of Object.entries(asks)) {
    for (const [reason, count] of Object.entries(failures))
      lines.push(`${phase}: ${kind} failed ${count} times: ${reason}`)
  }
  return lines
}

function cellsOf(asked: LookupCounts & Partial<LookupStatistics>): string[] {
  return [
    `${asked.lookups}`,
    `${(asked.succeeded * 100).toFixed(1)} %`,
    asked.recall === undefined ? '' : `${(asked.recall * 100).toFixed(1)} %`,
    `${asked.hopsMedian}`,
    `${asked.hopsP99}`,
    asked.askedMean.toFixed(1),
    asked.failedMean.toFixed(1),
    asked.medianMs?.toFixed(0) ?? '',
    asked.p99Ms?.toFixed(0) ?? '',
  ]
}
