// Keeps the list of problems current, along with the history that it needs: how long members have been absent, which
// content has too few copies, and what other members have reported. It checks on events and at deadlines, and passes
// each list to the alerts. A problem is a condition that needs a person. A lack is a shortage of copies that becomes a
// problem if it lasts, and a lapse is a protection that has ended, such as an off-site copy.
import type { Abortable } from '../../../base/abort.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Observer } from '../../node/observer.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { lockedHere } from '../../operations/folders/locked.ts'
import type { Operations } from '../../operations/in-flight.ts'
import { Alerts } from '../alerts/alerts.ts'
import type { SafetyFacts } from '../safety.ts'
import { safetyFacts } from '../safety-facts.ts'
import { allowedMs, seenAgoMs } from './absence.ts'
import { AbsenceTracker } from './absence-tracker.ts'
import { dueInMs, isDue, type Lack, lacksAfter, lacksWith } from './content.ts'
import { CopiesWatch } from './copies-watch.ts'
import { type EvidenceDeps, localEvidence } from './evidence.ts'
import { ReportExchange } from './exchange.ts'
import { emptyState, isKnownKind, type MonitorState, monitorStates, type Report, reports } from './formats.ts'
import { kitEvents } from './kits.ts'
import { Lapses, type LapsesDeps } from './lapses.ts'
import { soon as cappedByAlertDelay, problemLimits } from './limits.ts'
import { type MachineEvidence, problemsOf } from './list.ts'
import { Notices } from './notices.ts'
import { forOutside, type Problem } from './problem.ts'
import { StoredRow } from './stored.ts'

export interface MonitorDeps
  extends EvidenceDeps,
    Pick<LapsesDeps, 'endedKeys'>,
    Pick<OnlineDeps, 'random' | 'log' | 'environment'> {
  operations: Operations
}

type Reported = NonNullable<Report['problems']>

export class Monitor implements Worker, Observer, AsyncDisposable {
  readonly name = 'looking for problems'
  readonly alerts: Alerts
  readonly workers: readonly Worker[]
  readonly #deps: MonitorDeps
  readonly #row: StoredRow<MonitorState>
  readonly #tracker: AbsenceTracker
  readonly #notices: Notices
  readonly #lapses: Lapses
  readonly #copiesWatch: CopiesWatch
  readonly #exchange: ReportExchange

  // What is known about problems.
  /** The problems that each other member has last reported about itself. */
  readonly #reportedByPeer: Map<PeerId, Reported>
  #lacks: Lack[]
  /** The number of damaged blocks that were found lately, and the time since the last one. */
  #damage: MonitorState['rot']
  /** The IDs of the problems in the last list. */
  #listedIds: ReadonlySet<string>
  /** This machine's problems as reported to the other members; undefined until they are known. */
  #ownProblems: Reported | undefined

  // When to run a step, and when to save.
  /** The current `Online`, and the monotonic time of the first step that used it. */
  #started: { online: Online | undefined; atMs: number } | undefined
  /** The monotonic time of the last step. */
  #steppedMs = Number.NEGATIVE_INFINITY
  /** The monotonic time at which the next step is due. */
  #dueMs = Number.POSITIVE_INFINITY
  /** How long after the last step an event may trigger the next. */
  #restMs = 0
  /** The `#signature` at the last save, and the monotonic time of that save. */
  #saved: { signature: string; atMs: number }
  #cancelStep: (() => void) | undefined
  /** Wakes this worker alone. `wake` also wakes the check of copies and the alerts. */
  #stepNow = (): void => {}

  constructor(deps: MonitorDeps) {
    this.#deps = deps
    this.#row = new StoredRow(deps, 'monitor', monitorStates)
    const state = this.#row.read() ?? emptyState
    this.#tracker = new AbsenceTracker(state)
    this.#notices = new Notices(deps)
    this.#lapses = new Lapses(deps)

    this.#lacks = state.lacks.map((lack) => ({ ...lack, isConfirmed: false }))
    this.#damage = state.rot
    this.#listedIds = new Set(state.listed)
    this.#reportedByPeer = new Map(state.reported.map(({ peer, problems }) => [peer, problems]))
    this.#saved = { signature: this.#signature, atMs: deps.clock.monotonicMs() }

    this.alerts = new Alerts({ ...deps, names: () => deps.online()?.machines.names ?? new Map() })
    this.#copiesWatch = new CopiesWatch({
      clock: deps.clock,
      config: deps.config,
      members: () => this.#others().length,
      dueInMs: () => dueInMs(this.#lacks),
      check: (signal) => this.#checkCopies(signal),
    })
    this.#exchange = new ReportExchange({
      clock: deps.clock,
      online: deps.online,
      report: () => this.#report(),
      onReport: (from, report) => this.#onReport(from, report),
    })
    this.workers = [this, this.#copiesWatch, this.#exchange, ...this.alerts.workers]

    deps.activity?.onResume(() => this.#stepAfterRest())
    deps.store.disks.changes.add(() => this.#stepAfterRest())
    deps.store.onDamage = (blocks) => {
      this.#damage = { blocks: this.#damage.blocks + blocks, quietMs: 0 }
      this.#stepAfterRest()
    }
  }

  onWork(wake: () => void): void {
    this.#stepNow = wake
  }

  status(): string {
    return this.#listedIds.size === 1 ? '1 problem' : `${this.#listedIds.size} problems`
  }

  wake(): void {
    this.#stepNow()
    this.#copiesWatch.checkSoon()
    this.alerts.wake()
  }

  membersChanged(): void {
    this.#exchange.membersChanged()
    if (this.#started) this.#advanceCounters()
    this.#stepNow()
  }

  folderChanged(): void {
    this.#stepAfterRest()
  }

  readonly answer: Observer['answer'] = async (request, from) => {
    this.#onReport(from, reports.decode(request))
    return reports.encode(this.#report())
  }

  /** Ends the problem of damaged blocks. Called when `potluck verify` has read every block and found no damage. */
  verified(): void {
    this.#damage = emptyState.rot
    this.#stepNow()
  }

  /** Throws REQUEST_INVALID for a problem that cannot be dismissed. */
  async dismiss(online: Online, id: string, options: Abortable): Promise<void> {
    await this.#lapses.dismiss(online, id, options)
    this.#lacks = this.#lacks.filter(({ problem }) => problem.id !== id)
    this.wake()
  }

  /**
   * For each other member, the wall time at which it was last seen, by this machine or by a member that reported it.
   */
  lastSeen(): ReadonlyMap<PeerId, number | undefined> {
    this.#advanceCounters()
    return new Map(this.#tracker.state.absences.map(({ peer, seenAtMs }) => [peer, seenAtMs]))
  }

  /**
   * Gathers the facts from which findings are computed, and updates the problems about content. Queries every online
   * member.
   */
  async safety(online: Online, options: Abortable): Promise<SafetyFacts> {
    const { store, config } = this.#deps
    const own = { hasLostCatalog: store.hasLostCatalog, except: config()['offsite.except'] }
    const mounts = this.#deps.mounts().all()
    const mountInfos = mounts.map(({ info }) => info)

    const copies = await safetyFacts(online, own, options)
    const hasLooseBlocks = !store.loose.isEmpty

    const protections = await this.#lapses.find(online, options)
    if (lockedHere(online.components).some(({ incomplete }) => incomplete)) protections.push({ cause: 'lock' })

    this.#advanceCounters()
    const facts = { ...copies, hasLooseBlocks, mounts: mountInfos, protections, ...this.#absenceFacts(online) }
    this.#updateLacks(online, facts)

    return facts
  }

  #absenceFacts(
    online: Online,
  ): Pick<SafetyFacts, 'isOffline' | 'hasNoPresence' | 'isAlone' | 'areOnlySleepersAway' | 'sleepers'> {
    const others = this.#others()
    const away = others.filter(({ liveness }) => liveness === 'dead')
    const isAsleep = ({ peer, presence }: Member): boolean =>
      presence === 'sometimes' && this.#tracker.absenceOf(peer).watchedMs < this.#allowedAbsenceMs(online, peer)

    return {
      isOffline: this.#tracker.isOffline,
      hasNoPresence: this.#deps.config().presence === '',
      isAlone: away.length > 0 && away.length === others.length,
      areOnlySleepersAway: away.length > 0 && away.every(isAsleep),
      sleepers: others.filter(isAsleep).map(({ peer }) => peer),
    }
  }

  #updateLacks(online: Online, facts: SafetyFacts): void {
    const settings = this.#deps.config()
    const patience = {
      allowedMs: (peer: PeerId) => this.#allowedAbsenceMs(online, peer),
      lostMs: cappedByAlertDelay(problemLimits.lostMs, settings),
      keylessMs: settings['alerts.after'],
    }

    const before = confirmedSignature(this.#lacks)
    this.#lacks = lacksWith(this.#lacks, facts, patience)
    if (confirmedSignature(this.#lacks) !== before) this.wake()
  }

  #allowedAbsenceMs({ components }: Online, peer: PeerId): number {
    return allowedMs(components.members.member(peer)?.presence, this.#deps.config())
  }

  /**
   * Lists the current problems without querying members. Those about content date from the last call of `safety`. If
   * the list has changed, it is remembered, and a step and a check of the copies follow.
   */
  async list(options: Abortable): Promise<Problem[]> {
    const local = await localEvidence(this.#deps, options)
    this.#advanceCounters()

    const problems = problemsOf({
      ...local,
      machines: this.#machines(),
      isolatedMs: this.#tracker.isolatedMs,
      content: this.#lacks.filter(isDue).map(({ problem }) => problem),
      rotten: this.#damage.blocks,
      listed: this.#listedIds,
    })

    const listed = new Set(problems.map(({ id }) => id))
    const isChanged = listed.symmetricDifference(this.#listedIds).size > 0
    if (local.self !== undefined && isChanged) {
      this.#listedIds = listed
      this.#stepNow()
      // A new problem, such as damaged blocks or a failed disk, may have destroyed copies.
      this.#copiesWatch.checkSoon()
    }

    return problems
  }

  notices(): Problem[] {
    const online = this.#deps.online()
    const latest = online ? kitEvents(online).filter(({ isLast }) => isLast) : []
    return this.#notices.recent(latest, this.#deps.clock.nowMs())
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const online = this.#deps.online()

    if (!this.#started || this.#started.online !== online) {
      this.#started = { online, atMs: clock.monotonicMs() }
      this.#copiesWatch.checkSoon()
    }
    if (online && this.#lapses.observe(online)) this.#copiesWatch.checkSoon()

    const beganMs = clock.monotonicMs()
    const problems = await this.list({ signal })
    this.#restAfterListing(beganMs)

    // Shortly after a start, folders and disks may not have reported their faults yet, so the list may lack problems.
    const startLeftMs = this.#started.atMs + problemLimits.startMs - this.#steppedMs
    const isComplete = online !== undefined && startLeftMs <= 0
    this.#shareOwnProblems(problems, isComplete)
    if (online) await this.#notices.update(kitEvents(online), clock.nowMs(), (news) => this.alerts.announce(news))
    if (this.#isSaveDue()) await this.#save()

    const alertsDueMs = await this.alerts.update(problems, { isComplete, self: online?.components.members.self })
    return this.#scheduleNextStep({ alertsDueMs, startLeftMs })
  }

  /** Sets the rest before an event may trigger the next step. The longer the listing took, the longer is the rest. */
  #restAfterListing(beganMs: number): void {
    this.#steppedMs = this.#deps.clock.monotonicMs()
    const tookMs = this.#steppedMs - beganMs
    this.#restMs = Math.max(problemLimits.folderLookMs, tookMs * problemLimits.folderLookFactor)
  }

  /** The next step is due at the earliest deadline of the alerts, the start-up period, the absences and the lacks. */
  #scheduleNextStep({ alertsDueMs, startLeftMs }: { alertsDueMs: number; startLeftMs: number }): StepResult {
    const startDueMs = startLeftMs > 0 ? startLeftMs : Number.POSITIVE_INFINITY
    const delayMs = Math.min(alertsDueMs, startDueMs, this.#intervalMs(), this.#tracker.dueInMs, dueInMs(this.#lacks))

    this.#dueMs = this.#deps.clock.monotonicMs() + delayMs
    return { next: 'later', delayMs }
  }

  #isSaveDue(): boolean {
    if (this.#signature !== this.#saved.signature) return true

    const { activity, config } = this.#deps
    const { isWatching } = this.#tracker
    const mayWait = activity?.isIdle && !isWatching && this.#lacks.length === 0
    if (mayWait) return false

    const intervalMs = isWatching ? cappedByAlertDelay(problemLimits.saveWatchedMs, config()) : problemLimits.saveMs
    return this.#steppedMs - this.#saved.atMs >= intervalMs
  }

  /** The longest time between two steps. */
  #intervalMs(): number {
    const hasPausedFolder = this.#ownProblems?.some(({ kind }) => kind === 'paused')
    const usualMs = hasPausedFolder ? problemLimits.pausedLookMs : problemLimits.lookMs
    return cappedByAlertDelay(usualMs, this.#deps.config())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelStep?.()
    this.#stepNow = () => {}
    if (this.#started) this.#advanceCounters()
    const isChanged = this.#started !== undefined || this.#signature !== this.#saved.signature

    // Folders and the store close later and may still trigger `#stepAfterRest`. This keeps it from starting a timer.
    this.#started = undefined
    if (isChanged) await this.#save()
  }

  /** Schedules a step, but no sooner than `#restMs` after the last one. */
  #stepAfterRest(): void {
    const { clock } = this.#deps
    const delayMs = this.#steppedMs + this.#restMs - clock.monotonicMs()
    if (!this.#started) return

    this.#cancelStep ??= clock.timer(delayMs, () => {
      this.#cancelStep = undefined
      this.#stepNow()
    })
  }

  #others(): Member[] {
    const members = this.#deps.online()?.components.members
    if (members?.standing !== 'member') return []

    return members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')
  }

  /** Adds the time since the last call to the counters of absences, missing copies and damage. */
  #advanceCounters(): void {
    const { clock, config, environment } = this.#deps
    const members = this.#deps.online()?.components.members
    if (!members) return

    const before = this.#tracker.signature
    const monotonicMs = clock.monotonicMs()
    const others = this.#others().map((member) => ({ ...member, isProven: members.proven(member.peer) }))
    const networks = others.length > 0 ? environment.alerts.networks() : []
    const times = { monotonicMs, nowMs: clock.nowMs(), dueMs: this.#dueMs }
    const passedMs = this.#tracker.observe({ ...times, settings: config(), others, networks })

    // The tracker takes a step that is long overdue for a sign that the machine slept. Report each delay only once.
    this.#dueMs = Math.max(this.#dueMs, monotonicMs)
    this.#lacks = lacksAfter(this.#lacks, passedMs)
    this.#ageDamage(passedMs)
    this.#dropReportsExceptOf(others)

    if (this.#tracker.signature === before) return
    this.#copiesWatch.checkSoon()
    this.#stepNow()
  }

  /** Forgets the damaged blocks once no more have been found for `rotMs`. */
  #ageDamage(passedMs: number): void {
    const quietMs = this.#damage.quietMs + passedMs
    const isRecent = this.#damage.blocks > 0 && quietMs < problemLimits.rotMs
    this.#damage = isRecent ? { ...this.#damage, quietMs } : emptyState.rot
  }

  #dropReportsExceptOf(members: readonly Member[]): void {
    for (const peer of this.#reportedByPeer.keys()) {
      if (!members.some((member) => member.peer === peer)) this.#reportedByPeer.delete(peer)
    }
  }

  #machines(): MachineEvidence[] {
    const names = this.#deps.online()?.machines.names ?? new Map<PeerId, string>()
    const machinesByName = Map.groupBy(names.values(), (name) => name)

    return this.#others().map(({ peer, presence, trouble }) => {
      const name = names.get(peer) ?? peer
      const isUnique = machinesByName.get(name)?.length === 1
      const absence = this.#tracker.absenceOf(peer)

      return {
        peer,
        presence,
        trouble,
        name: isUnique ? name : peer,
        watchedMs: absence.watchedMs,
        seenAgoMs: seenAgoMs(absence, this.#deps.clock.nowMs()),
        reported: this.#reportedByPeer.get(peer) ?? [],
      }
    })
  }

  /** True if there is no reason to check again soon. */
  async #checkCopies(signal: AbortSignal): Promise<boolean> {
    const online = this.#deps.online()
    if (online?.components.members.standing !== 'member') return true

    const { isOffline, waiting, folders } = await this.safety(online, { signal })
    // Keep checking while copies are being made, since the copying may still fail.
    const isUnsettled = waiting?.doubt || waiting?.isCopying || folders.some(({ is }) => is === 'copying')
    return isOffline === true || (this.#lacks.length === 0 && !isUnsettled)
  }

  #shareOwnProblems(problems: readonly Problem[], isComplete: boolean): void {
    // Share nothing right after a start. The list is still incomplete, and other members would take the missing
    // problems as resolved.
    if (!isComplete) return

    const self = this.#deps.online()?.components.members.self
    const own = problems.filter(({ peer }) => peer !== undefined && peer === self).slice(0, problemLimits.problemsMax)
    const idsOf = (list: readonly Pick<Problem, 'id'>[] | undefined): string | undefined =>
      list?.map(({ id }) => id).join()
    if (idsOf(own) !== idsOf(this.#ownProblems)) this.#exchange.problemsChanged()

    this.#ownProblems = own
      .map(forOutside)
      .map(({ id, kind, folder, what, mend }) => ({ id, kind, folder, what, mend }))
  }

  #report(): Report {
    this.#advanceCounters()

    const dead = this.#others().filter(({ liveness }) => liveness === 'dead')
    const away = new Set(dead.map(({ peer }) => peer))
    return { problems: this.#ownProblems, absences: this.#machines().filter(({ peer }) => away.has(peer)) }
  }

  #onReport(from: PeerId, { problems, absences }: Report): void {
    this.#advanceCounters()

    // An empty list clears the member's problems. Undefined means that it does not know them yet, and changes nothing.
    if (problems?.length) this.#reportedByPeer.set(from, problems.filter(isKnownKind))
    else if (problems) this.#reportedByPeer.delete(from)

    for (const { peer, ...absence } of absences) this.#tracker.mergeReport(peer, absence, this.#deps.clock.nowMs())
    this.#stepNow()
  }

  /** Changes when the state must be saved at once. */
  get #signature(): string {
    // Short-lived findings do not force a save, since every new file has too few copies for a moment.
    const lasting = this.#lacks.filter(({ lastedMs }) => lastedMs > problemLimits.saveMs)
    const lackIds = lasting.map(({ problem }) => problem.id)

    return JSON.stringify([this.#tracker.signature, lackIds, this.#damage.blocks > 0, [...this.#listedIds]])
  }

  async #save(): Promise<void> {
    this.#saved = { signature: this.#signature, atMs: this.#deps.clock.monotonicMs() }
    await this.#row.write({
      ...this.#tracker.state,
      lacks: this.#lacks.map(toStoredLack),
      rot: this.#damage,
      reported: Array.from(this.#reportedByPeer, ([peer, problems]) => ({ peer, problems })),
      listed: [...this.#listedIds],
    })
  }
}

/** Changes when a lack is added, removed or confirmed, or stops being confirmed. */
function confirmedSignature(lacks: readonly Lack[]): string {
  return lacks.map(({ isConfirmed, problem }) => isConfirmed && problem.id).join()
}

/** The stored form leaves out the problem's `finding`, and always has the three fields that are optional in memory. */
function toStoredLack({ problem, ...times }: Lack): MonitorState['lacks'][number] {
  const { folder, outside, isPrivate = false, finding: _, ...rest } = problem
  return { ...times, problem: { ...rest, folder, outside, isPrivate } }
}
