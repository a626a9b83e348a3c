// One seed, one run: a cluster starts, clients work while faults strike, all is healed, the cluster comes to rest, and
// checkers look for broken promises. What clients do and what must hold is the business of a model. A run depends on nothing
// but its options; two runs of the same give the same digest.

import { codeOf, sentenceOf } from '../../base/errors.ts'
import { lineLog, silentLog } from '../../base/log.ts'
import { type Random, seededRandom } from '../../base/random.ts'
import type { Clients } from './clients.ts'
import { Cluster, type ClusterOptions, type SimulatedPeer, type StartProgram } from './cluster.ts'
import type { Faults, Leaving } from './faults.ts'
import { type Finding, type History, type OperationBase, seconds } from './history.ts'
import { Judged } from './judged.ts'
import { fork } from './random.ts'

export interface RunOptions {
  seed: number
  peers: number
  /** Operations that clients begin. */
  steps: number
  /** Keeps what the programs log, for a run that is looked at. */
  isVerbose?: boolean
}

export interface RunResult<H> {
  seed: number
  findings: Finding[]
  /** Cases judged, by checker. */
  judged: Record<string, number>
  history: H
  /** Equal for equal runs. */
  digest: string
  events: number
  simulatedMs: number
  log: string[]
}

/** What a model is made of. */
export interface ModelDeps<P extends AsyncDisposable, H> {
  cluster: Cluster<P>
  history: H
  random: Random
}

const startLimitMs = 20 * 60_000

/** Clients, faults and promises of one simulation. */
export abstract class Model<P extends Leaving, O extends OperationBase = OperationBase> {
  protected readonly cluster: Cluster<P>
  readonly random: Random
  readonly judged = new Judged()
  abstract readonly clients: Clients<P, O>
  abstract readonly faults: Faults<P>
  /** Mean time between two operations. */
  abstract readonly stepMs: number
  protected readonly faultEverySteps: number = 14

  constructor({ cluster, random }: Pick<ModelDeps<P, unknown>, 'cluster' | 'random'>) {
    this.cluster = cluster
    this.random = random
  }

  /** What a program thinks of the cluster: the same everywhere once it has come to rest. */
  abstract viewOf(program: P): string

  /** Runs when all are up, before the first operation and the first fault. */
  async prepare(): Promise<void> {}

  /** Clients begin operations while faults strike. */
  async work(steps: number): Promise<void> {
    this.look()
    for (let step = 0; step < steps; step++) {
      this.clients.step()
      if (this.random.unit() * this.faultEverySteps < 1) this.faults.strike()
      await this.cluster.time.run(-Math.log(1 - this.random.unit()) * this.stepMs)
      this.look()
    }
  }

  /** Watches what cannot be told from the end. Called when all are up and after every step. */
  abstract look(): void

  /** Waits until the cluster has come to rest after all was healed, and judges. */
  abstract judge(): Promise<Finding[]>

  abstract findingOf(hanging: O): Finding

  /** Members whose program runs. */
  members(): SimulatedPeer<P>[] {
    return this.cluster.running().filter((peer) => !this.faults.gone.has(peer))
  }

  /** A machine may crash or leave meanwhile, and then never answers. */
  protected async onAll(
    work: (peer: SimulatedPeer<P>, program: P) => Promise<unknown>,
    limitMs: number,
  ): Promise<void> {
    let isDone = false
    void Promise.allSettled(this.members().map((peer) => work(peer, peer.run!.program!))).then(() => {
      isDone = true
    })
    await this.cluster.time.run(limitMs, () => isDone)
  }

  agree(): boolean {
    return new Set(this.members().map(({ run }) => this.viewOf(run!.program!))).size === 1
  }

  /** Who or what is not done at the end. `mayStay`: whoever is leaving need not have left. */
  unfinished({ mayStay = false } = {}): Finding[] {
    const down = this.cluster.peers.filter((peer) => !peer.run?.program && !this.faults.gone.has(peer))
    const leaving = mayStay ? [] : [...this.faults.leaving]
    this.judged.add('everybody comes back', this.cluster.peers.length - this.faults.gone.size)
    this.judged.add('leaving ends', mayStay ? 0 : this.faults.leavesBegun)
    return [
      ...down.map(({ name }) => ({ checker: 'everybody comes back', sentence: `${name} did not start again` })),
      ...leaving.map(({ name }) => ({ checker: 'leaving ends', sentence: `${name} could not leave` })),
      ...this.clients.hanging().map((operation) => this.findingOf(operation)),
    ]
  }
}

export interface Simulation<P extends Leaving, H> {
  start: StartProgram<P>
  cluster: Omit<ClusterOptions, 'seed'>
  history: (nowMs: () => number) => H
  model: (deps: ModelDeps<P, H>) => Model<P>
}

export async function runModel<P extends Leaving, H extends History<OperationBase>>(
  simulation: Simulation<P, H>,
  { seed, peers, steps, isVerbose = false }: RunOptions,
): Promise<RunResult<H>> {
  const log: string[] = []
  const random = seededRandom(seed)
  const logOf = (peer: string) =>
    isVerbose ? lineLog('debug', (line) => log.push(`${seconds(cluster.time.nowMs)} ${peer} ${line}`)) : silentLog
  const cluster: Cluster<P> = new Cluster({ start: simulation.start, log: logOf }, { ...simulation.cluster, seed })
  const history = simulation.history(() => cluster.time.nowMs)
  let judged: Record<string, number> = {}
  const findings = await crashesIn(cluster, async () => {
    const model = simulation.model({ cluster, history, random: fork(random) })
    judged = model.judged.counts
    await startAll(cluster, model, peers)
    history.event(`${peers} peers are up`)
    await model.prepare()
    await model.work(steps)
    model.faults.heal()
    model.judged.add('every call ends', history.operations.length)
    return await model.judge()
  })
  const { digest, fired, nowMs } = cluster.time
  return { seed, findings, judged, history, digest, events: fired, simulatedMs: nowMs, log }
}

async function startAll<P extends Leaving>(cluster: Cluster<P>, model: Model<P>, peers: number): Promise<void> {
  for (let count = 0; count < peers; count++) await cluster.startAll([cluster.add()])
  await cluster.time.run(startLimitMs, () => cluster.running().length === peers && model.agree())
}

/**
 * The findings of a run, and one for whatever it threw or left rejected unheard, since a real peer would have crashed of
 * that. All machines are off afterwards.
 */
async function crashesIn<P extends AsyncDisposable>(
  cluster: Cluster<P>,
  run: () => Promise<Finding[]>,
): Promise<Finding[]> {
  const findings: Finding[] = []
  const onRejection = (reason: unknown) => findings.push(crashed(reason))
  process.on('unhandledRejection', onRejection)
  try {
    findings.push(...(await run()))
  } catch (error) {
    findings.push(crashed(error))
  } finally {
    process.off('unhandledRejection', onRejection)
    for (const peer of cluster.peers) cluster.crash(peer, { power: true })
  }
  return findings
}

function crashed(reason: unknown): Finding {
  const stack = reason instanceof Error ? `\n${reason.stack}` : ''
  return { checker: 'no peer crashes', sentence: `${codeOf(reason) ?? ''} ${sentenceOf(reason)}${stack}` }
}
