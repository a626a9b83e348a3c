// `sim network`: runs hundreds of real peers in a few processes over loopback. It measures lookups and resource use in
// four phases: startup, steady state, churn, and steady state again. The seed determines the plan, but peer IDs and
// timing are real, so runs are not reproducible.
import { sleep, systemClock } from '../../base/clock.ts'
import { type Random, seededRandom, systemRandom } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import { newSecret } from '../../network/p2p/secrets/keys.ts'
import { Role } from './role.ts'
import type { AskOutcome, Gauge, Outcome } from './swarm-peers.ts'
import { contentKey, planRound, type Round } from './swarm-plan.ts'
import {
  costOf,
  lookupStatisticsOf,
  type Phase,
  recallOf,
  type SimulatedPhase,
  simulatedPhase,
} from './swarm-report.ts'
import type { SwarmAnswer, SwarmCommand } from './swarm-role.ts'

export interface SwarmOptions {
  nodes: number
  processes: number
  seed: number
  /** The fraction of peers that is killed and replaced per minute. */
  churnPerMinute: number
  /** The duration of the churn phase. 0 skips that phase and the one after it. */
  churnMs: number
  /** The duration of each of the two steady-state phases. */
  restMs: number
  /** The pause after the last peer has started, in which the peers discover each other. */
  settleMs: number
  /** The combined lookup rate of all peers. */
  asksPerSecond: number
  signal: AbortSignal
  say: (sentence: string) => void
}

export interface SwarmResult {
  nodes: number
  processes: number
  seed: number
  churnPerMinute: number
  phases: Phase[]
  /** For comparison, the results of `sim lookup` for a network of this size. */
  simulated: SimulatedPhase
}

const roundMs = 10_000

/** The most peers that a process starts in one batch. They do not get each other as bootstrap addresses. */
const startedAtOnce = 5

/** The swarm counts as calm when no process has a longer event loop delay than this. */
const calmLateMs = 100
const calmEveryMs = 500
const calmLimitMs = 20_000

/**
 * The maximum number of pieces of content to announce during warm-up. Announcements are expensive: each contacts twenty
 * servers, mostly on new connections.
 */
const contentsMost = 50

export async function runSwarm(options: SwarmOptions): Promise<SwarmResult> {
  const { nodes, processes, seed, churnPerMinute } = options

  // The peers end with their processes.
  using stack = new DisposableStack()
  const roles = Array.from({ length: processes }, (): SwarmRole => stack.use(new Role('swarm-role', options.signal)))
  const swarm = new Swarm(options, roles)
  await swarm.open()

  const phases = [await swarm.grow(), await swarm.phase('still', options.restMs, 0)]
  if (options.churnMs > 0) {
    phases.push(await swarm.phase('churn', options.churnMs, churnPerMinute))
    phases.push(await swarm.phase('after', options.restMs, 0))
  }

  return { nodes, processes, seed, churnPerMinute, phases, simulated: simulatedPhase(nodes, seed) }
}

type SwarmRole = Role<SwarmCommand, SwarmAnswer>

class Swarm {
  readonly #options: SwarmOptions
  readonly #roles: SwarmRole[]
  readonly #random: Random
  readonly #running = new Map<PeerId, { process: number; address: string }>()
  readonly #contents = new Map<number, PeerId>()
  #gauges: Gauge[] = []
  /** The fractional number of kills that carries over to the next round. */
  #killsOwed = 0

  constructor(options: SwarmOptions, roles: SwarmRole[]) {
    this.#options = options
    this.#roles = roles
    this.#random = seededRandom(options.seed)
  }

  async open(): Promise<void> {
    const secret = Buffer.from(newSecret(systemRandom)).toString('base64')
    await Promise.all(this.#roles.map((role) => role.ask({ do: 'open', secret, seed: this.#options.seed })))
    this.#gauges = await this.#gauge()
  }

  /** Starts all peers in batches, waits for them to discover each other, and announces the initial contents. */
  async grow(): Promise<Phase> {
    const { nodes, processes, settleMs, say } = this.#options
    const startedMs = systemClock.monotonicMs()
    const outcomes: OutcomeWithRecall[] = []
    const noAsks = { announce: 0, find: 0, closest: 0 }

    while (this.#running.size < nodes) {
      // A batch at most doubles the number of peers. The first peer must start alone, or peers without addresses would
      // form separate networks.
      const starts = Math.min(Math.max(this.#running.size, 1), startedAtOnce * processes, nodes - this.#running.size)
      outcomes.push(...(await this.#round({ durationMs: 0, kills: 0, starts, asks: noAsks })))
      await this.#waitUntilCalm()
      say(`${this.#running.size} of ${nodes} peers are running`)
    }

    await sleep(systemClock, settleMs, this.#options.signal)
    await this.#waitUntilCalm()

    const contents = Math.min(nodes, contentsMost)
    const durationMs = (contents / this.#options.asksPerSecond) * 1_000
    const asks = { ...noAsks, announce: contents }
    outcomes.push(...(await this.#round({ durationMs, kills: 0, starts: 0, asks })))

    return await this.#endPhase('warm-up', startedMs, outcomes)
  }

  /** Runs rounds of lookups for `durationMs`, with or without churn. */
  async phase(name: string, durationMs: number, churnPerMinute: number): Promise<Phase> {
    const { asksPerSecond, say } = this.#options
    const startedMs = systemClock.monotonicMs()
    const outcomes: OutcomeWithRecall[] = []

    for (let leftMs = durationMs; leftMs > 0; leftMs -= roundMs) {
      const lengthMs = Math.min(leftMs, roundMs)
      this.#killsOwed += (this.#running.size * churnPerMinute * lengthMs) / 60_000
      const kills = Math.min(Math.floor(this.#killsOwed), this.#running.size - 2)
      this.#killsOwed -= kills

      const asks = Math.max(5, (asksPerSecond * lengthMs) / 1_000)
      const round = { announce: Math.round(asks * 0.2), find: Math.round(asks * 0.6), closest: Math.round(asks * 0.2) }
      outcomes.push(...(await this.#round({ durationMs: lengthMs, kills, starts: kills, asks: round })))

      const elapsedSeconds = Math.round((systemClock.monotonicMs() - startedMs) / 1_000)
      say(`phase '${name}': ${elapsedSeconds} s elapsed, ${outcomes.length} operations done`)
    }

    return await this.#endPhase(name, startedMs, outcomes)
  }

  async #round(round: Round): Promise<OutcomeWithRecall[]> {
    const before = [...this.#running.keys()]
    const { processes } = this.#options
    const plan = planRound({ roll: this.#running, contents: this.#contents, processes, random: this.#random }, round)
    const answers = await Promise.all(this.#roles.map((role, index) => role.ask({ do: 'run', steps: plan[index]! })))

    for (const [process, { outcomes = [] }] of answers.entries()) {
      for (const outcome of outcomes) this.#applyOutcome(outcome, process)
    }

    // Steady peers ran for the whole round. Passing peers started or died during it.
    const steady = before.filter((peer) => this.#running.has(peer))
    const passing = new Set([...before, ...this.#running.keys()])
    for (const peer of steady) passing.delete(peer)

    return answers
      .flatMap(({ outcomes = [] }) => outcomes)
      .map((outcome) => this.#withRecall(outcome, { steady, passing }))
  }

  #applyOutcome(outcome: Outcome, process: number): void {
    if (outcome.do === 'start') this.#running.set(outcome.peer, { process, address: outcome.address })
    if (outcome.do === 'announce' && outcome.ok) this.#contents.set(outcome.content, outcome.peer)
    if (outcome.do !== 'kill') return

    this.#running.delete(outcome.peer)
    for (const [content, announcer] of this.#contents) {
      if (announcer === outcome.peer) this.#contents.delete(content)
    }
  }

  #withRecall(outcome: Outcome, roundPeers: { steady: PeerId[]; passing: ReadonlySet<PeerId> }): OutcomeWithRecall {
    if (outcome.do !== 'closest' || !outcome.found) return outcome
    const key = contentKey(this.#options.seed, outcome.content)
    return { ...outcome, recall: recallOf(key, { found: outcome.found, asker: outcome.peer, ...roundPeers }) }
  }

  async #endPhase(phase: string, startedMs: number, outcomes: OutcomeWithRecall[]): Promise<Phase> {
    const seconds = (systemClock.monotonicMs() - startedMs) / 1_000
    const before = this.#gauges
    this.#gauges = await this.#gauge()

    const asks: Phase['asks'] = {}
    for (const kind of ['find', 'closest', 'announce'] as const) {
      const outcomesOfKind = outcomes.filter((outcome): outcome is AskWithRecall => outcome.do === kind)
      if (outcomesOfKind.length > 0) asks[kind] = lookupStatisticsOf(outcomesOfKind)
    }

    const count = (kind: Outcome['do']) => outcomes.filter((outcome) => outcome.do === kind).length
    const cost = costOf(this.#gauges, before, seconds)
    return { phase, seconds, killed: count('kill'), started: count('start'), asks, cost }
  }

  // Waits for the load to drop before more peers start, because peers on an overloaded machine lose connections.
  async #waitUntilCalm(): Promise<void> {
    const limitMs = systemClock.monotonicMs() + calmLimitMs
    let gauges: Gauge[]
    do {
      await sleep(systemClock, calmEveryMs, this.#options.signal)
      gauges = await this.#gauge()
    } while (systemClock.monotonicMs() < limitMs && gauges.some(({ lateMs }) => lateMs > calmLateMs))
  }

  async #gauge(): Promise<Gauge[]> {
    const answers = await Promise.all(this.#roles.map((role) => role.ask({ do: 'gauge' })))
    return answers.map(({ gauge }) => gauge!)
  }
}

type AskWithRecall = AskOutcome & { recall?: number }
type OutcomeWithRecall = Exclude<Outcome, AskOutcome> | AskWithRecall
