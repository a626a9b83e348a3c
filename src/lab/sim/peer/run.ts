// The whole-peer simulator. Machines run the production components, and users call their operations while faults are
// injected. Then the faults end, the cluster must settle, and the checks compare its reports with its disks.

import { dayMs } from '../../../base/quantities.ts'
import { type Random, seededRandom } from '../../../base/random.ts'
import { custodyTimes } from '../../../content/pins/custody/limits.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { ClaimsRun } from '../claims/run.ts'
import type { MachinePorts } from '../cluster.ts'
import { Faults } from '../faults.ts'
import { type Finding, failureReportOf } from '../history.ts'
import { Year } from '../household/year.ts'
import { Judged } from '../judged.ts'
import { OverloadRun } from '../overload/run.ts'
import { pinCheckers } from '../pins/ending.ts'
import type { Moved } from '../pins/moves.ts'
import { checkSummaries } from '../pins/summaries.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, type RunResult, runModel } from '../run.ts'
import { checks } from './checks.ts'
import { faultTable } from './faults.ts'
import { type BugName, bugNamed } from './injected-bugs.ts'
import { CopyLedger } from './ledger.ts'
import { type Preset, type PresetName, presets } from './presets.ts'
import { type Peer, PeerProgram, programOf } from './program.ts'
import { ReleaseWatch } from './releases.ts'
import type { Shape } from './stage.ts'
import { lineOf, type Operation, PeerHistory, Users } from './users.ts'
import { type World, worldOf } from './world.ts'

export type PeerResult = RunResult<PeerHistory> & { moved?: Moved }

const tightBytes = 250_000
const wholePinBytes = 10_000_000
const callLimitMs = 600_000
/** The cluster settles in rounds. Each skips this much time, so that all hourly work becomes due. */
const roundSkipMs = 65 * 60_000
/** How long the cluster runs after each skip. */
const roundRunMs = 22_000
const roundsMax = 14
/**
 * The rounds that skip days, after which the groups of an interrupted add or a lost writer are released. They come
 * late, so that most runs end before versions expire.
 */
const longRounds = [7, 11]
/**
 * The length of each skip while a writer is cut off for a year. A member distrusts its records after a long absence.
 * One skip is too short to cause that, so it happens only to the writer.
 */
const monthMs = 27 * dayMs
const monthsOfAbsence = Math.ceil((365 * dayMs) / monthMs)
/** The chance that the absent writer edits the folder in a given month. */
const absentEditChance = 0.6
/** How long the cluster runs in each month of the absence but the first. */
const monthRunMs = 1_500
/**
 * A machine that causes more simulator events per second is in a busy loop. An idle one stays below a tenth of this.
 */
const eventsPerSecondMax = 200
const atRestChecker = 'the cluster comes to rest'

type PeerOptions = RunOptions & { bug?: BugName | undefined }
type PresetShape = ReturnType<Preset['shapeOf']>

/** Runs one seed. The `peer` preset then also runs `claims`, which destroys machines and so gets its own cluster. */
export async function runSeed(preset: PresetName, options: PeerOptions): Promise<PeerResult> {
  const first = await runPeers(preset, options)
  if (preset !== 'peer' || first.findings.length > 0) return first

  const second = await runPeers('claims', { ...options, peers: presets.claims.peers, steps: presets.claims.steps })
  if (second.findings.length > 0) return second

  for (const [checker, cases] of Object.entries(second.judged)) {
    first.judged[checker] = (first.judged[checker] ?? 0) + cases
  }
  first.history.operations.push(...second.history.operations)
  first.history.events.push(...second.history.events)
  return { ...first, events: first.events + second.events, simulatedMs: first.simulatedMs + second.simulatedMs }
}

export async function runPeers(preset: PresetName, { bug, peers, ...options }: PeerOptions): Promise<PeerResult> {
  const random = seededRandom(options.seed ^ 0x9001)
  const shape: PresetShape = presets[preset].shapeOf(random)
  // Members normally forward their writes to buckets to one member, so commits hardly ever race. Every fourth seed
  // turns the forwarding off.
  const commitsRace = preset === 'peer' && options.seed % 4 === 0

  // `runModel` creates the model before it starts the first program.
  let model!: PeerModel
  const result = await runModel(
    {
      async start(ports) {
        const program = await model.start(ports, bug)
        if (commitsRace) program.stopForwarding()
        return program
      },
      cluster: { zones: shape.zones, loss: shape.loss ?? 0, capacityOf: () => capacityOf(shape, random) },
      history: (nowMs) => new PeerHistory(nowMs),
      model: (deps) => {
        model = new PeerModel(deps, shape)
        return model
      },
    },
    { ...options, peers: peers - peersAddedLater(shape) },
  )

  if (!model.pins) return result
  return { ...withPinCheckerNames(result), moved: model.pins.moved }
}

/** The number of storage machines. The workload adds them itself, so the cluster starts without them. */
function peersAddedLater({ claims, rights, conversion }: Shape): number {
  if (claims) return 1
  return (rights ?? conversion)?.storageMachines ?? 0
}

function withPinCheckerNames(result: PeerResult): PeerResult {
  const renamed = (checker: string): string => pinCheckers[checker] ?? checker
  const counts = Object.entries(result.judged).map(([checker, cases]) => [renamed(checker), cases])
  const findings = result.findings.map((finding) => ({ ...finding, checker: renamed(finding.checker) }))
  return { ...result, judged: Object.fromEntries(counts), findings }
}

/** Picks a machine's capacity. Only the checks of the pool workload tolerate members without space. */
function capacityOf({ pool, rights, isTight }: Shape, random: Random): number {
  if (pool && !rights && random.unit() < 0.05) return 0
  if (isTight && random.unit() < 0.85) return Math.round(tightBytes * (0.4 + 1.2 * random.unit()))
  return 100e9
}

class PeerModel extends Model<PeerProgram, Operation> {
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
    const { workloads } = this.clients
    const { storage, shape, household, claims, kits, locks } = this.#world
    const storageTicket = storage.get(peer)
    const isStorage = storageTicket !== undefined
    // Storage machines, and the second laptop of the `claims` workload, join the cluster with a ticket.
    const secondLaptop = claims?.second
    const ticket = secondLaptop?.peer === peer ? secondLaptop.ticket : storageTicket

    // Each workload that is part of this run adds its own options. The one for pins observes the calls of the pins
    // component, and makes groups so large that no pin is split.
    const pinOptions = this.pins && { watch: this.pins.spoil, groupBytes: wholePinBytes }
    const lockOptions = locks && { copies: limits.copiesMax }

    const program = await PeerProgram.start(ports, {
      ...pinOptions,
      rowsInMemory: shape.feeds?.rowsInMemory,
      ticket,
      ...lockOptions,
      bug: bug && bugNamed(bug),
      settings: (household ?? claims)?.settingsOf(peer),
      doors: (kits ?? claims)?.doors,
      onAlert: household && ((alert) => household.alerts.receive(peer, alert)),
      disks: workloads.flatMap(({ machines }) => machines?.start(ports, peer.disk.blocks, { isStorage }).disk ?? []),
      onComponents(components) {
        for (const workload of workloads) workload.started?.(peer, components)
      },
    })

    if (shape.feeds) await checkSummaries(peer.name, { ...ports, store: program.store }, this.judged)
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
      this.#beginAbsence(writer)

      for (let month = 0; month < monthsOfAbsence; month++) {
        if (this.members().includes(writer) && this.random.unit() < absentEditChance) pool.edit(writer)
        await super.work(stepsInMonth(month, stepsPerPhase))

        // The first month runs longer, because the other members need time to detect the writer's absence.
        await time.run(month === 0 ? roundRunMs : monthRunMs)
        this.cluster.skip(monthMs)
      }

      await time.run(roundRunMs)
      this.#endAbsence(writer)
    }

    await super.work(Math.max(0, steps - 2 * stepsPerPhase))
  }

  #beginAbsence(writer: Peer): void {
    const { fabric } = this.cluster
    this.#world.history.event(`${writer.name} is cut off for a year`)
    fabric.unplugged.add(writer.machine)
    fabric.changed()
  }

  #endAbsence(writer: Peer): void {
    const { fabric } = this.cluster
    this.#world.history.event(`${writer.name} is back after a year`)
    fabric.unplugged.clear()
    fabric.changed()
    this.judged.add('years of absence')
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
      unrestSentences = await this.#runRound(this.#skipMsOf(round))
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

  #skipMsOf(round: number): number {
    if (!longRounds.includes(round)) return roundSkipMs

    const longMs = times.folderAwayMs + dayMs
    // The last long round may skip further, because in a cluster with roles, expired content stays in custody for one
    // more retention period.
    return round === longRounds.at(-1) ? longMs + this.#defaultCustodyMs() : longMs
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

  /**
   * Extra time to skip if the founder is no longer an admin. Holders then ignore the retention period that the founder
   * set, and keep expired content for their default period.
   */
  #defaultCustodyMs(): number {
    const founder = this.cluster.peers[0]!.peer
    const isDemoted = this.members().some((peer) => programOf(peer).components.ledger.roleOf(founder) !== 'admin')
    return isDemoted ? custodyTimes.folderMs : 0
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
    const before = new Map(this.members().map((peer) => [peer, this.#stateOf(peer)]))

    // With `isUnread`, audits alone must find the losses, so do not scrub before they have had the time.
    const mayScrub = !shape.pins?.isUnread || ledger.isAllNoticeable
    if (mayScrub) await this.onAll((peer, program) => ledger.scrub(peer, program), roundRunMs)

    this.cluster.skip(skipMs)
    this.observe()

    const firedBefore = time.fired
    await time.run(roundRunMs)
    const busyLoops = busyLoopSentences(time.fired - firedBefore, peers.length)

    await this.onAll((_, { peer }) => peer.gc(), roundRunMs)
    return [...this.#changesSince(before), ...busyLoops]
  }

  /** A sentence for each member whose state differs from its earlier one. */
  #changesSince(earlierStates: ReadonlyMap<Peer, Set<string>>): string[] {
    const sentences: string[] = []
    for (const peer of this.members()) {
      const [changed] = this.#stateOf(peer).symmetricDifference(earlierStates.get(peer) ?? new Set())
      if (changed !== undefined) sentences.push(`${peer.name} has not settled; still changing: ${changed}`)
    }
    return sentences
  }

  /**
   * The state that must not change once the cluster has settled. It includes leaf blocks only. Manifests and inner
   * nodes come and go, because a member without free space fetches them to compute the content's size whenever it is
   * asked to hold that content.
   */
  #stateOf(peer: Peer): Set<string> {
    const { components, online, recordVersions } = programOf(peer)
    const leaves = this.#leavesOn(peer)
    const folders = online.folders?.all().map(({ options, state }) => `${options.name} at ${state.root}`) ?? []
    return new Set([...leaves, ...folders, ...recordVersions, `the ledger at ${components.ledger.heads()}`])
  }

  #leavesOn(peer: Peer): string[] {
    const dags = this.#world.pool?.dags
    if (!dags) return []

    const leaves = peer.disk.blocks.held().filter((cid) => dags.isLeaf(cid))
    return leaves.map((cid) => dags.nameOf(cid))
  }
}

/** One sentence if a round has had more simulator events than idle machines cause, and otherwise none. */
function busyLoopSentences(eventCount: number, peerCount: number): string[] {
  const eventsPerSecond = eventCount / (roundRunMs / 1000)
  const eventsPerSecondPerPeer = Math.round(eventsPerSecond / peerCount)
  if (eventsPerSecondPerPeer <= eventsPerSecondMax) return []
  return [`a worker is in a busy loop: ${eventsPerSecondPerPeer} events/s per machine`]
}

/** Spreads `steps` evenly over the months of an absence. */
function stepsInMonth(month: number, steps: number): number {
  const stepsBefore = (months: number): number => Math.floor((steps * months) / monthsOfAbsence)
  return stepsBefore(month + 1) - stepsBefore(month)
}

export function peerStoryOf({ findings, history }: Pick<PeerResult, 'findings' | 'history'>): string[] {
  const lines = history.operations.map((operation) => ({ atMs: operation.startMs, line: lineOf(operation) }))
  return failureReportOf(findings, history.events, lines)
}
