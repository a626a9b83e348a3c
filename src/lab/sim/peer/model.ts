// The course of one run of the whole-peer simulator: starts each machine's program, runs the users' steps, and then
// lets the cluster settle and checks it. run.ts chooses the run's shape.

import { ClaimsRun } from '../claims/run.ts'
import type { MachinePorts } from '../cluster.ts'
import { Faults } from '../faults.ts'
import type { Finding } from '../history.ts'
import { Year } from '../household/year.ts'
import { Judged } from '../judged.ts'
import { OverloadRun } from '../overload/run.ts'
import { checkSummaries } from '../pins/summaries.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps } from '../run.ts'
import { checks } from './checks.ts'
import { faultTable } from './faults.ts'
import type { BugName } from './injected-bugs.ts'
import { CopyLedger } from './ledger.ts'
import {
  absentEditChance,
  beginAbsence,
  endAbsence,
  monthMs,
  monthRunMs,
  monthsOfAbsence,
  stepsInMonth,
} from './long-absence.ts'
import type { Preset } from './presets.ts'
import { type Peer, PeerProgram, programOf } from './program.ts'
import { programOptions } from './program-options.ts'
import { ReleaseWatch } from './releases.ts'
import { busyLoopSentences, changesSince, roundRunMs, roundsMax, settledStateOf, skipMsOf } from './settling.ts'
import { lineOf, type Operation, type PeerHistory, Users } from './users.ts'
import { type World, worldOf } from './world.ts'

const callLimitMs = 600_000
const atRestChecker = 'the cluster comes to rest'

export type PresetShape = ReturnType<Preset['shapeOf']>

export class PeerModel extends Model<PeerProgram, Operation> {
  readonly stepMs: number
  readonly clients: Users
  readonly faults: Faults<PeerProgram>
  protected override readonly faultEverySteps: number
  readonly #world: World
  readonly #releases: ReleaseWatch
  readonly #overload: OverloadRun | undefined

  constructor(deps: ModelDeps<PeerProgram, PeerHistory>, shape: PresetShape) {
    super(deps)
    const { cluster, random } = deps
    this.stepMs = shape.stepMs
    this.faultEverySteps = shape.faultEverySteps
    this.clients = new Users({ ...deps, random: fork(random) })

    const extraFaults = shape.faults.map((name) => (peer: Peer) => faultTable[name](this.#world, peer))
    this.faults = new Faults({ ...deps, random: fork(random), clients: this.clients }, { ...shape, more: extraFaults })

    const storage: World['storage'] = new Map()
    const ledger = new CopyLedger({ cluster, storage, faults: this.faults })
    this.#world = worldOf({ ...deps, shape, ledger, storage, users: this.clients, judged: this.judged }, this.faults)
    this.#releases = new ReleaseWatch(this.#world)
    this.#overload = shape.overload && new OverloadRun(this.#world, shape.overload)
  }

  get pins(): World['pins'] {
    return this.#world.pins
  }

  async start(ports: MachinePorts, bug: BugName | undefined): Promise<PeerProgram> {
    const peer = this.cluster.byName(ports.name)!
    const options = programOptions(this.#world, { peer, ports, bug, workloads: this.clients.workloads })
    const program = await PeerProgram.start(ports, options)

    if (this.#world.shape.feeds) await checkSummaries(peer.name, { ...ports, store: program.store }, this.judged)
    program.store.pins.guard(this.#releases.guardOf(peer))
    this.#overload?.watch(program.components)
    return program
  }

  viewOf(program: PeerProgram): string {
    return program.epoch
  }

  findingOf(hanging: Operation): Finding {
    return { checker: 'every call ends', sentence: lineOf(hanging) }
  }

  override async prepare(): Promise<void> {
    const { time, peers } = this.cluster
    for (const workload of this.clients.workloads) {
      if (workload.prepare) await time.until(workload.prepare(peers[0]!), callLimitMs)
    }

    for (const peer of peers) this.#world.history.event(this.#describe(peer))
  }

  #describe({ name, machine, capacity, peer }: Peer): string {
    const uses: string[] = []
    for (const { machines } of this.clients.workloads) {
      if (!machines) continue
      const { role, disk } = machines.get(name)
      uses.push(`${machines.folder.name}: ${role} on ${disk.description}`)
    }

    return `${name} (${peer}) is in ${machine.zone} and offers ${capacity} bytes; ${uses.join('; ')}`
  }

  observe(): void {
    this.#world.ledger.update()
    for (const workload of this.clients.workloads) workload.observe?.(this.members())
    this.pins?.observe(this.members())
    this.#releases.observe(this.members())
  }

  /** Runs the users' steps. Some shapes have a course of their own, which wraps or replaces the plain steps. */
  override async work(steps: number): Promise<void> {
    const { pool, shape, versions, household, claims } = this.#world
    const { time } = this.cluster

    if (claims) {
      const claimsRun = new ClaimsRun(this.#world, claims, (count) => super.work(count))
      return await claimsRun.live(steps)
    }
    if (this.#overload) return await this.#overload.live(() => super.work(steps))
    if (household) return await new Year(this.#world, household).live(steps)

    if (versions) {
      await super.work(steps)
      while (versions.isBusy) await time.run(shape.stepMs).then(() => this.observe())
      return
    }

    if (!pool || !shape.pool?.hasLongAbsence) return await super.work(steps)

    // A writer is away for a year during the middle third of the steps.
    const stepsPerPhase = Math.ceil(steps / 3)
    await super.work(stepsPerPhase)

    const writers = this.members().filter((peer) => programOf(peer).folderOf(pool.machines.folder))
    if (writers.length > 0) {
      const writer = pick(this.random, writers)
      beginAbsence(this.#world, writer)

      for (let month = 0; month < monthsOfAbsence; month++) {
        if (this.members().includes(writer) && this.random.unit() < absentEditChance) pool.edit(writer)
        await super.work(stepsInMonth(month, stepsPerPhase))

        // The first month runs longer, because the other members need time to detect the writer's absence.
        await time.run(month === 0 ? roundRunMs : monthRunMs)
        this.cluster.skip(monthMs)
      }

      await time.run(roundRunMs)
      endAbsence(this.#world, writer)
    }

    await super.work(Math.max(0, steps - 2 * stepsPerPhase))
  }

  /** Runs the four phases of checks.ts in order: `healed`, `running`, `atRest` and `last`. */
  async judge(): Promise<Finding[]> {
    const { history, shape } = this.#world
    this.clients.isWorking = false
    if (shape.claims || shape.overload) return this.judged.findings

    // Let pending calls finish first, since skipping time would make them time out.
    await this.cluster.time.run(roundRunMs, () => this.clients.isIdle)
    await this.#check('healed', this.judged)
    if (this.judged.findings.length > 0) return this.judged.findings

    await this.cluster.time.run(callLimitMs, () => this.faults.areAllUp)
    this.observe()
    await this.#check('running', this.judged)
    if (this.judged.findings.length > 0) return this.judged.findings

    // Repeat the checks at rest until they pass. Only the last attempt counts.
    let lastAttempt = new Judged()
    let unrestSentences: string[] = []
    for (let round = 1; round <= roundsMax; round++) {
      unrestSentences = await this.#runRound(skipMsOf(round, this.#world, this.members()))
      if (!this.#isReadyForChecks(round, unrestSentences)) continue

      lastAttempt = await this.#check('atRest', new Judged())
      if (lastAttempt.findings.length === 0) break
    }

    history.event('the results are evaluated')
    for (const [checker, cases] of Object.entries(lastAttempt.counts)) this.judged.add(checker, cases)
    this.judged.add(atRestChecker)

    // `mayStay`: a machine that has not finished leaving the cluster is not an error.
    const unfinished = this.unfinished({ mayStay: true })
    if (this.faults.areAllUp) await this.#check('last', this.judged)
    const unrestFindings = unrestSentences.map((sentence) => ({ checker: atRestChecker, sentence }))
    return [...this.judged.findings, ...lastAttempt.findings, ...unfinished, ...unrestFindings]
  }

  /** The checks at rest wait for a calm cluster, except in the last round. */
  #isReadyForChecks(round: number, unrestSentences: readonly string[]): boolean {
    const { ledger, pool, shape } = this.#world
    const isQuiet = unrestSentences.length === 0 && this.clients.isIdle
    // The members must agree on the member list, unless the run has expelled some of them.
    const isCalm = isQuiet && (shape.rights?.expels || this.agree())

    if (!this.faults.areAllUp) return false
    if (round === roundsMax) return true

    // With the pool workload, the cluster must also have had the time to notice every lost block.
    return isCalm && (!pool || ledger.isAllNoticeable)
  }

  async #check(moment: keyof typeof checks, judged: Judged): Promise<Judged> {
    for (const check of Object.values(checks[moment])) {
      await this.cluster.time.until(Promise.resolve(check(this.#world, judged)), callLimitMs)
      if (judged.findings.length > 0) break
    }
    return judged
  }

  /** Scrubs, skips time, runs and collects garbage. Returns a message for each state change or busy loop observed. */
  async #runRound(skipMs: number): Promise<string[]> {
    const { time, peers } = this.cluster
    const { shape, ledger } = this.#world
    const before = new Map(this.members().map((peer) => [peer, settledStateOf(this.#world, peer)]))

    // With `isUnread`, audits alone must find the losses, so do not scrub before they have had the time.
    const mayScrub = !shape.pins?.isUnread || ledger.isAllNoticeable
    if (mayScrub) await this.onAll((peer, program) => ledger.scrub(peer, program), roundRunMs)

    this.cluster.skip(skipMs)
    this.observe()

    const firedBefore = time.fired
    await time.run(roundRunMs)
    const busyLoops = busyLoopSentences(time.fired - firedBefore, peers.length)

    await this.onAll((_, { peer }) => peer.gc(), roundRunMs)
    return [...changesSince(this.#world, this.members(), before), ...busyLoops]
  }
}
