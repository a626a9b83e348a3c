// Runs one seed: a cluster starts, clients work while faults are injected, the faults end, the cluster settles, and
// checkers look for violations. A `Model` defines the workload and the guarantees. Runs are deterministic: the same
// options give the same digest.

import { codeOf, sentenceOf } from '../../base/errors.ts'
import { lineLog, silentLog } from '../../base/log.ts'
import { type Random, seededRandom } from '../../base/random.ts'
import type { Clients } from './clients.ts'
import { Cluster, type ClusterOptions, type SimulatedPeer, type StartProgram } from './cluster.ts'
import type { Faults, Leaving } from './faults.ts'
import { type Finding, type OperationBase, type RunHistory, seconds } from './history.ts'
import { Judged } from './judged.ts'
import { fork } from './random.ts'

export interface RunOptions {
  seed: number
  peers: number
  /** The number of workload steps. A step usually starts one client operation. */
  steps: number
  /** Keeps the programs' logs, for debugging a run. */
  isVerbose?: boolean
}

export interface RunResult<H> {
  seed: number
  findings: Finding[]
  /** By checker, the number of cases that it has evaluated. */
  judged: Record<string, number>
  history: H
  /** A hash of all fired events, for checking that runs are deterministic. */
  digest: string
  events: number
  simulatedMs: number
  log: string[]
}

export interface ModelDeps<P extends AsyncDisposable, H> {
  cluster: Cluster<P>
  history: H
  random: Random
}

const startLimitMs = 20 * 60_000

/** The clients, faults and checks of one simulation. */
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

  /** A fingerprint of a program's view of the cluster. It is equal on all members once the cluster has settled. */
  abstract viewOf(program: P): string

  /** Runs once all peers have started, before the first operation and the first fault. */
  async prepare(): Promise<void> {}

  /** Runs `steps` steps of the clients at random intervals, and injects faults between them. */
  async work(steps: number): Promise<void> {
    this.observe()
    for (let step = 0; step < steps; step++) {
      this.clients.step()
      const isFaultDue = this.random.unit() * this.faultEverySteps < 1
      if (isFaultDue) this.faults.strike()

      // Exponential pauses make the steps a Poisson process.
      const pauseMs = -Math.log(1 - this.random.unit()) * this.stepMs
      await this.cluster.time.run(pauseMs)
      this.observe()
    }
  }

  /** Observes state that cannot be reconstructed at the end. Called before the first step and after every step. */
  abstract observe(): void

  /** Called after the faults have ended. Waits until the cluster has settled, and runs the checks. */
  abstract judge(): Promise<Finding[]>

  abstract findingOf(hanging: O): Finding

  /** Members whose program runs. */
  members(): SimulatedPeer<P>[] {
    return this.cluster.running().filter((peer) => !this.faults.gone.has(peer))
  }

  /** Runs `work` on all members, for at most `limitMs`: a machine that crashes or leaves meanwhile never responds. */
  protected async onAll(
    work: (peer: SimulatedPeer<P>, program: P) => Promise<unknown>,
    limitMs: number,
  ): Promise<void> {
    let isDone = false
    const working = this.members().map((peer) => work(peer, peer.run!.program!))
    void Promise.allSettled(working).then(() => {
      isDone = true
    })
    await this.cluster.time.run(limitMs, () => isDone)
  }

  agree(): boolean {
    return new Set(this.members().map(({ run }) => this.viewOf(run!.program!))).size === 1
  }

  /**
   * Returns a finding for each peer that did not restart or finish leaving, and for each hung call. With `mayStay`, a
   * peer that is still leaving is not reported.
   */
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

export async function runModel<P extends Leaving, H extends RunHistory<OperationBase>>(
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
 * Returns the findings of `run`, plus one for each exception or unhandled rejection, since those would crash a real
 * peer. Powers off all machines afterwards.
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
