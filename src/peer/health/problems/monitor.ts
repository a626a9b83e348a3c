// Keeps the list of problems current, along with the history that it needs: how long members have been absent, which
// content has too few copies, and what other members have reported. It checks on events and at deadlines, and passes
// each list to the alerts. A problem is a condition that needs a person. A lack is a shortage of copies that becomes a
// problem if it lasts, and a lapse is a protection that has ended, such as an off-site copy.

import type { Abortable } from '../../../base/abort.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../../findings/causes.ts'
import { lockedHere } from '../../ground/folders/locked.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Observer } from '../../node/observer.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { Alerts } from '../alerts/alerts.ts'
import { ipnsFindings } from '../findings/ipns.ts'
import type { SafetyFacts } from '../safety.ts'
import { safetyFacts } from '../safety-facts.ts'
import { allowedMs, seenAgoMs } from './absence.ts'
import { AbsenceTracker } from './absence-tracker.ts'
import { dueInMs, isDue, type Lack, lacksAfter, lacksWith } from './content.ts'
import { CopiesWatch } from './copies-watch.ts'
import { type EvidenceDeps, localEvidence } from './evidence.ts'
import { ReportExchange } from './exchange.ts'
import { emptyState, type MonitorState, monitorStates, type Report, reports } from './formats.ts'
import { type JobEvidence, jobNotices } from './jobs.ts'
import { Joins } from './joins.ts'
import { kitEvents } from './kits.ts'
import { Lapses, type LapsesDeps } from './lapses.ts'
import { soon as cappedByAlertDelay, problemLimits } from './limits.ts'
import { type MachineEvidence, problemsOf } from './list.ts'
import { MemberReports } from './member-reports.ts'
import { Notices } from './notices.ts'
import type { Problem } from './problem.ts'
import { StallWatch } from './stall-watch.ts'
import { StepTimer } from './step-timer.ts'
import { StoredRow } from './stored.ts'

export interface MonitorDeps
  extends EvidenceDeps,
    Pick<LapsesDeps, 'endedKeys'>,
    Pick<OnlineDeps, 'random' | 'log' | 'environment'> {
  operations: Operations
}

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
  readonly #reports: MemberReports
  readonly #timer: StepTimer

  #lacks: Lack[]
  /** The number of damaged blocks that were found lately, and the time since the last one. It is stored as `rot`. */
  #damage: MonitorState['rot']
  /** The IDs of the problems in the last list. */
  #listedIds: ReadonlySet<string>
  /** The monotonic time since which all members are online, and this machine has a connection. */
  #connectedSinceMs: number | undefined
  /** The current `Online`, and the monotonic time of the first step that used it. */
  #started: { online: Online | undefined; atMs: number } | undefined
  readonly #joins = new WeakMap<Online, Joins>()
  /** The `#signature` at the last save, and the monotonic time of that save. */
  #saved: { signature: string; atMs: number }

  constructor(deps: MonitorDeps) {
    this.#deps = deps
    this.#timer = new StepTimer(deps.clock)
    this.#row = new StoredRow(deps, 'monitor', monitorStates)
    const state = this.#row.read() ?? emptyState
    this.#tracker = new AbsenceTracker(state)
    this.#notices = new Notices(deps)
    this.#lapses = new Lapses(deps)

    this.#lacks = state.lacks.map((lack) => ({ ...lack, isConfirmed: false }))
    this.#damage = state.rot
    this.#listedIds = new Set(state.listed)
    this.#reports = new MemberReports(state.reported)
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
    this.workers = [this, this.#copiesWatch, this.#exchange, new StallWatch(deps), ...this.alerts.workers]

    deps.activity?.onResume(() => this.#stepAfterRest())
    deps.store.disks.changes.add(() => this.#stepAfterRest())
    if (deps.log.setbacks) deps.log.setbacks.onChange = () => this.#stepAfterRest()
    deps.store.onDamage = (blocks) => {
      this.#damage = { blocks: this.#damage.blocks + blocks, quietMs: 0 }
      this.#stepAfterRest()
    }
  }

  onWork(wake: () => void): void {
    this.#timer.onWork(wake)
  }

  status(): string {
    return this.#listedIds.size === 1 ? '1 problem' : `${this.#listedIds.size} problems`
  }

  wake(): void {
    // Note who is a member before the peer can admit anybody.
    const online = this.#deps.online()
    if (online) this.#joinsOf(online)

    this.#timer.stepNow()
    this.#copiesWatch.checkSoon()
    this.alerts.wake()
  }

  membersChanged(): void {
    this.#exchange.membersChanged()
    if (this.#started) this.#advanceCounters()
    this.#timer.stepNow()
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
    this.#timer.stepNow()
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

    // No member answers a machine that is not admitted, so each query would wait for its deadline.
    const lapses = copies.exclusion ? [] : await this.#askForLapses(online, options)
    const hasIncompleteLock = lockedHere(online.components).some(({ incomplete }) => incomplete)
    if (hasIncompleteLock) lapses.push({ cause: 'lock' })

    this.#advanceCounters()
    const facts = { ...copies, hasLooseBlocks, mounts: mountInfos, protections: lapses, ...this.#absenceFacts(online) }
    this.#updateLacks(online, facts)

    return facts
  }

  async #askForLapses(online: Online, options: Abortable): Promise<Finding[]> {
    const { store, clock } = this.#deps
    const [lapses, ofIpns] = await Promise.all([
      this.#lapses.find(online, options),
      ipnsFindings({ components: online.components, store, clock }, options),
    ])

    return [...lapses, ...ofIpns]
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
      jobs: this.#jobEvidence(),
      listed: this.#listedIds,
    })

    const listed = new Set(problems.map(({ id }) => id))
    const isChanged = listed.symmetricDifference(this.#listedIds).size > 0
    if (local.self !== undefined && isChanged) {
      this.#listedIds = listed
      this.#timer.stepNow()
      // A new problem, such as damaged blocks or a failed disk, may have destroyed copies.
      this.#copiesWatch.checkSoon()
    }

    return problems
  }

  notices(): Problem[] {
    const online = this.#deps.online()
    const latest = online ? kitEvents(online).filter(({ isLast }) => isLast) : []
    const events = this.#notices.recent(latest, this.#deps.clock.nowMs())

    return [...events, ...jobNotices(this.#jobEvidence(), this.#deps.config())]
  }

  #jobEvidence(): JobEvidence {
    const { clock, log, online } = this.#deps
    const nowMs = clock.monotonicMs()

    const hasConnection = Boolean(online()?.host.network.connected().length)
    const isConnected = hasConnection && this.#others().every(({ liveness }) => liveness === 'alive')
    this.#connectedSinceMs = isConnected ? (this.#connectedSinceMs ?? nowMs) : undefined

    return {
      setbacks: log.setbacks?.all() ?? [],
      nowMs,
      connectedSinceMs: this.#connectedSinceMs,
      listed: this.#listedIds,
    }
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
    this.#timer.noteListing(beganMs)

    // Shortly after a start, folders and disks may not have reported their faults yet, so the list may lack problems.
    const startLeftMs = this.#started.atMs + problemLimits.startMs - this.#timer.listedMs
    const isComplete = online !== undefined && startLeftMs <= 0

    // Other members would take the problems that an incomplete list lacks as resolved.
    if (isComplete) this.#shareOwnProblems(problems)
    const eventsDueMs = online ? await this.#announceEvents(online) : Number.POSITIVE_INFINITY
    if (this.#isSaveDue()) await this.#save()

    const alertsDueMs = await this.alerts.update(problems, { isComplete, self: online?.components.members.self })
    return this.#scheduleNextStep({ alertsDueMs: Math.min(alertsDueMs, eventsDueMs), startLeftMs })
  }

  /** Raises one alert for each new event. Returns the delay after which it must be called again. */
  async #announceEvents(online: Online): Promise<number> {
    await this.#notices.update(kitEvents(online), this.#deps.clock.nowMs(), (news) => this.alerts.announce(news))
    return await this.#joinsOf(online).update((news) => this.alerts.announce(news))
  }

  #joinsOf(online: Online): Joins {
    const joins = this.#joins.get(online) ?? new Joins(this.#deps, online)
    this.#joins.set(online, joins)
    return joins
  }

  /** The next step is due at the earliest deadline of the alerts, the start-up period, the absences and the lacks. */
  #scheduleNextStep({ alertsDueMs, startLeftMs }: { alertsDueMs: number; startLeftMs: number }): StepResult {
    const startDueMs = startLeftMs > 0 ? startLeftMs : Number.POSITIVE_INFINITY
    const delayMs = Math.min(alertsDueMs, startDueMs, this.#intervalMs(), this.#tracker.dueInMs, dueInMs(this.#lacks))

    this.#timer.dueMs = this.#deps.clock.monotonicMs() + delayMs
    return { next: 'later', delayMs }
  }

  #isSaveDue(): boolean {
    if (this.#signature !== this.#saved.signature) return true

    // Otherwise save the counters now and then, unless this machine is idle and no absence or lack is being timed.
    const { activity, config } = this.#deps
    const isTimingAbsence = this.#tracker.isWatching
    if (activity?.isIdle && !isTimingAbsence && this.#lacks.length === 0) return false

    const intervalMs = isTimingAbsence
      ? cappedByAlertDelay(problemLimits.saveWatchedMs, config())
      : problemLimits.saveMs
    return this.#timer.listedMs - this.#saved.atMs >= intervalMs
  }

  /** The longest time between two steps. */
  #intervalMs(): number {
    const hasPausedFolder = this.#reports.own?.some(({ kind }) => kind === 'paused')
    const usualMs = hasPausedFolder ? problemLimits.pausedLookMs : problemLimits.lookMs
    return cappedByAlertDelay(usualMs, this.#deps.config())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#timer.stop()
    if (this.#started) this.#advanceCounters()
    const isChanged = this.#started !== undefined || this.#signature !== this.#saved.signature

    // Folders and the store close later and may still trigger `#stepAfterRest`. This keeps it from starting a timer.
    this.#started = undefined
    if (isChanged) await this.#save()
  }

  #stepAfterRest(): void {
    const delayMs = this.#timer.restLeftMs()
    if (this.#started) this.#timer.stepIn(delayMs)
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
    const times = { monotonicMs, nowMs: clock.nowMs(), dueMs: this.#timer.dueMs }
    const passedMs = this.#tracker.observe({ ...times, settings: config(), others, networks })

    // If a step is long overdue, the tracker concludes that this machine has slept. Move a missed deadline to the
    // present, so that the next call does not count the same sleep again.
    this.#timer.dueMs = Math.max(this.#timer.dueMs, monotonicMs)

    this.#lacks = lacksAfter(this.#lacks, passedMs)
    this.#ageDamage(passedMs)
    this.#reports.keepOnly(others)

    if (this.#tracker.signature === before) return
    this.#copiesWatch.checkSoon()
    this.#timer.stepNow()
  }

  /** Forgets the damaged blocks once no more have been found for `rotMs`. */
  #ageDamage(passedMs: number): void {
    const quietMs = this.#damage.quietMs + passedMs
    const isRecent = this.#damage.blocks > 0 && quietMs < problemLimits.rotMs
    this.#damage = isRecent ? { ...this.#damage, quietMs } : emptyState.rot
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
        reported: this.#reports.of(peer),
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

  #shareOwnProblems(problems: readonly Problem[]): void {
    const self = this.#deps.online()?.components.members.self
    this.#reports.updateOwn(problems, self, () => this.#exchange.problemsChanged())
  }

  #report(): Report {
    this.#advanceCounters()

    const dead = this.#others().filter(({ liveness }) => liveness === 'dead')
    const away = new Set(dead.map(({ peer }) => peer))
    return { problems: this.#reports.own, absences: this.#machines().filter(({ peer }) => away.has(peer)) }
  }

  #onReport(from: PeerId, { problems, absences }: Report): void {
    this.#advanceCounters()

    this.#reports.receive(from, problems)
    for (const { peer, ...absence } of absences) this.#tracker.mergeReport(peer, absence, this.#deps.clock.nowMs())
    this.#timer.stepNow()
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
      reported: this.#reports.stored,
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
