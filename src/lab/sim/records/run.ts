// Records under fault injection: clients read and write while faults strike, and no acknowledged write may be lost.

import { sentenceOf } from '../../../base/errors.ts'
import { seededRandom } from '../../../base/random.ts'
import type { SimulatedPeer, StartProgram } from '../cluster.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { type FaultMix, Faults } from '../faults.ts'
import { type Finding, failureReportOf } from '../history.ts'
import { Judged } from '../judged.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, type RunResult, runModel } from '../run.ts'
import { checkRecords, divergences, type Ending, type Replica, undeliveredHints } from './checkers.ts'
import { lineOf, type Operation, RecordHistory } from './history.ts'
import type { Inspected, Program } from './program.ts'
import { WatcherLog } from './watchers.ts'
import { Workload } from './workload.ts'

export interface RecordsOptions extends RunOptions {
  /** True if disks acknowledge before they sync. */
  disksLie?: boolean | undefined
}

export type RecordsResult = RunResult<RecordHistory>
type Fault = (peer: SimulatedPeer<Program>) => void

/** A rotation of the secret is this many times as likely as each other fault. */
const rotationsForEachKind = 4
const copiesAtStart = 3
const settleEveryMs = 2_000
/** Time allowed for anti-entropy, hints and membership to converge after the faults end. */
const settleLimitMs = 20 * 60_000
/** Extra time for messages that are still in transit when the cluster appears settled. */
const inTransitMs = 10_000

export function runRecords(start: StartProgram<Program>, options: RecordsOptions): Promise<RecordsResult> {
  const shape = shapeOf(options.seed)
  const { disksLie } = options
  return runModel(
    {
      start,
      cluster: { ...shape, disksLie },
      history: (nowMs) => new RecordHistory(nowMs),
      model: (deps) => new RecordsModel(deps, shape),
    },
    options,
  )
}

interface Shape {
  zones: number
  loss: number
  strictShare: number
  trouble: FaultMix
  /** True if members rotate the cluster secret. */
  rotates: boolean
}

/** Derives a run's parameters. Each mix of faults gets a third of the seeds; independently, a third lose messages. */
function shapeOf(seed: number): Shape {
  const random = seededRandom(seed ^ 0x5eed)
  const shape = {
    zones: 1 + Math.floor(random.unit() * 4),
    loss: random.unit() < 0.33 ? random.unit() * 0.1 : 0,
    strictShare: random.unit(),
    trouble: pick(random, ['still', 'all', 'churn'] as const),
  }
  // Rotate only in runs without joins: a peer that joins during a rotation may need a new invite, which is not
  // simulated.
  return { ...shape, rotates: shape.trouble === 'still' && random.unit() < 0.5 }
}

class RecordsModel extends Model<Program, Operation> {
  readonly stepMs = 300
  readonly clients: Workload
  readonly faults: Faults<Program>
  readonly #history: RecordHistory
  readonly #shape: Shape
  readonly #watchers: WatcherLog
  #isHealed = false

  constructor(deps: ModelDeps<Program, RecordHistory>, shape: Shape) {
    super(deps)
    const { cluster, history, random } = deps
    this.#history = history
    this.#shape = shape

    const { strictShare, trouble } = shape
    this.clients = new Workload({ cluster, history, random: fork(random) }, { hotKeys: 2, coldKeys: 20, strictShare })
    const extraFaults = this.#extraFaults()
    this.faults = new Faults(
      { cluster, history, random: fork(random), clients: this.clients },
      { trouble, more: extraFaults },
    )
    this.#watchers = new WatcherLog(cluster)
  }

  viewOf(program: Program): string {
    const { epoch, secret } = program.inspect()
    return `${epoch} ${secret}`
  }

  observe(): void {
    this.#watchers.attach()
  }

  findingOf(hanging: Operation): Finding {
    return { checker: 'every call ends', sentence: lineOf(hanging), key: hanging.key }
  }

  async judge(): Promise<Finding[]> {
    this.#isHealed = true
    for (const { run } of this.members()) run!.program!.setCopies?.(copiesAtStart)
    await this.#settle()

    const secrets = new Set(this.#inspected().map(({ inspected }) => inspected.secret))
    if (this.#shape.rotates) this.judged.check('one secret', secrets.size <= 1, `${secrets.size} secrets are in use`)
    else this.judged.add('one secret', 0)

    checkRecords(this.#history, this.#ending(), this.judged)
    return [
      ...this.unfinished(),
      ...this.judged.findings,
      ...(await this.cluster.time.until(this.#stuckKeys(), settleLimitMs)),
    ]
  }

  /**
   * Checks that every key that clients used for compare-and-set can be read and set again. Only the loss of disks may
   * make a recovery necessary first.
   */
  async #stuckKeys(): Promise<Finding[]> {
    const checker = 'strict operations resume'
    const program = pick(this.random, this.members()).run!.program!
    const compareAndSets = this.#history.operations.filter(({ kind }) => kind === 'cas')
    const keys = new Set(compareAndSets.map(({ key }) => key))
    this.judged.add(checker, keys.size)

    try {
      const recovered = this.faults.wiped.size > 0 && (await program.recover?.()) === true
      this.judged.add(`${checker} after a recovery`, recovered ? keys.size : 0)
      for (const key of keys) {
        const { context } = await program.get(key, { strict: true })
        await program.write(key, { value: 'last', context, strict: true, isConditional: true })
      }
      return []
    } catch (error) {
      return [{ checker, sentence: sentenceOf(error) }]
    }
  }

  #extraFaults(): Fault[] {
    if (this.#shape.rotates) return new Array<Fault>(rotationsForEachKind).fill((peer) => this.#rotate(peer))
    if (this.#shape.trouble === 'still') return []
    return this.#reconfigurations()
  }

  /** Faults that change owners or layouts, besides joins and leaves. A restart undoes a changed setting. */
  #reconfigurations(): Fault[] {
    const { random } = this
    const forgetLiving: Fault = (peer) => this.faults.forgetLiving(peer)

    const faults: Fault[] = [
      (peer) => this.#move(peer, peer.machine.zone, pick(random, [10e9, 50e9, 400e9])),
      (peer) => this.#move(peer, `zone-${Math.floor(random.unit() * 4)}`, peer.capacity),
      () => this.#changeCopies(),
      (peer) => this.#changePolicy(peer),
    ]
    if (this.#shape.trouble === 'all') faults.push(forgetLiving, forgetLiving)
    return faults
  }

  #move({ name, run }: SimulatedPeer<Program>, zone: string, capacity: number): void {
    this.#history.event(`${name} now offers ${capacity} bytes in ${zone}`)
    run?.program?.move?.({ zone, capacity }).catch(mayFailUnderFaults)
  }

  #changeCopies(): void {
    const { random, cluster } = this
    const copies = pick(random, [3, 4, 5])
    this.#history.event(`the members set copies to ${copies}, one after another`)
    for (const peer of cluster.peers) {
      cluster.time.schedule(random.unit() * 5_000, () => {
        if (!this.#isHealed) peer.run?.program?.setCopies?.(copies)
      })
    }
  }

  #changePolicy({ name, run }: SimulatedPeer<Program>): void {
    const isStrict = this.random.unit() < 0.7
    this.#history.event(`${name} makes the counters ${isStrict ? 'strict' : 'available'}`)
    run?.program?.setPolicy?.('count/', isStrict).catch(mayFailUnderFaults)
  }

  #rotate({ name, run }: SimulatedPeer<Program>): void {
    this.#history.event(`${name} replaces the secret`)
    // Ignore a failure: members that are unreachable now receive the new secret later.
    run?.program?.rotate?.().catch(mayFailUnderFaults)
  }

  /**
   * Waits until all members are running with the same view, all hints are delivered, and all replicas are equal, or for
   * `settleLimitMs`.
   */
  async #settle(): Promise<void> {
    const { time } = this.cluster
    const untilMs = time.nowMs + settleLimitMs
    while (time.nowMs < untilMs) {
      await time.run(settleEveryMs)
      if (this.#isSettled()) break
    }
    await time.run(inTransitMs)
    this.#history.event('the cluster has settled')
  }

  #isSettled(): boolean {
    if (!this.faults.isIdle || !this.clients.isIdle || !this.agree()) return false

    const judged = new Judged()
    const ending = this.#ending()
    for (const check of [divergences, undeliveredHints]) check(judged, ending)
    return judged.findings.length === 0
  }

  #inspected(): { name: string; inspected: Inspected }[] {
    return this.members().map(({ name, run }) => ({ name, inspected: run!.program!.inspect() }))
  }

  #ending(): Ending {
    const members = this.#inspected()
    const keys = new Set(this.#history.operations.map(({ key }) => key))
    const replicas: Replica[] = members.map(({ name, inspected }) => {
      const owned = [...keys].filter((key) => inspected.owns(key))
      const nothing = { values: [], removed: false }
      return { peer: name, owned: new Map(owned.map((key) => [key, inspected.held(key) ?? nothing])) }
    })

    return {
      replicas,
      wiped: this.faults.wiped,
      epochs: new Map(members.map(({ name, inspected }) => [name, inspected.epoch])),
      hints: new Map(members.map(({ name, inspected }) => [name, inspected.hints])),
      watchers: this.#watchers.seen(),
    }
  }
}

export function recordsStoryOf({ findings, history }: RecordsResult): string[] {
  const keys = new Set(findings.flatMap(({ key }) => key ?? []))
  const affectedOperations = history.operations.filter(({ key }) => keys.has(key))
  const lines = affectedOperations.map((operation) => ({ atMs: operation.startMs, line: lineOf(operation) }))
  return failureReportOf(findings, history.events, lines)
}
