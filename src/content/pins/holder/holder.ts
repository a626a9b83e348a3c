// The holder fetches the replicas that coordinators request, a few at a time, and reports its progress. A *replica* is
// this machine's copy of a pin or group. `isHeld` means that it is complete now, and `wasHeld` that it once was.
//
// 1. `hold` accepts or refuses a coordinator's request, and creates the replica.
// 2. `step` starts fetches for incomplete replicas, and for those that rechecks.ts has queued.
// 3. A fetch (fetch.ts) calls back through `#attemptOf` to reserve space and to report. If it fails, `#onFailure`
//    schedules a retry or gives up.
//
// decide.ts makes the decisions and describes `FetchState`. The holder itself releases only replicas that it cannot
// complete, and trash whose space it needs. The reconciler releases all others.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Lease } from '../../../core/ports.ts'
import type { Reason } from '../../../core/roots.ts'
import { counted, formatSize } from '../../../core/units.ts'
import type { Context } from '../context.ts'
import { DiskWatch } from '../disk-watch.ts'
import { PinsError } from '../errors.ts'
import { groupLimits, groupTimes } from '../groups/limits.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import { LossCheck } from '../loss-check.ts'
import type { HolderProgress, HoldRequest, KeyedProgress } from '../messages.ts'
import { decodePinOf, isOfPin, isWanted, type Pin, setOfKey } from '../pin.ts'
import type { Reservation } from '../room.ts'
import { oldestTrash } from '../trash.ts'
import type { Attempt } from './attempt.ts'
import type { Replica } from './copy-index.ts'
import {
  admit,
  afterFailure,
  afterNoSpace,
  currentState,
  type FetchState,
  isAddedAgain,
  isFailing,
  noObstacle,
  noRoom,
  progressOf,
  retryNow,
} from './decide.ts'
import { fetchPin } from './fetch.ts'
import { fetchBatch } from './fetch-batch.ts'
import { fetchGroup } from './fetch-group.ts'
import { type Gate, HoldObstacles } from './obstacles.ts'
import { FetchQueue } from './queue.ts'
import { Rechecks } from './rechecks.ts'
import { sourcesOf } from './sources.ts'

interface HolderDeps extends Context {
  /** Sends progress to the coordinators of these pins. It never rejects. */
  sendProgress: (progress: readonly KeyedProgress[]) => Promise<void>
}

/** Why this holder gave up a copy for lack of space. It applies only while `room.changes` still equals `changes`. */
interface Refusal {
  changes: number
  why: string
}

/** Tells `DiskWatch` that a write has failed, so that it is not known how many bytes are needed. */
const unknownNeed = 0

export class Holder extends WakeableWorker {
  readonly name = 'holding copies'
  readonly losses: LossCheck
  readonly diskWatch: DiskWatch
  readonly queue: FetchQueue
  readonly #deps: HolderDeps
  readonly #states = new WeakMap<Replica, FetchState>()
  readonly #fetching = new Map<Replica, Pick<AbortController, 'abort'>>()
  /** The running fetches and batches. Each takes one of the queue's slots. */
  readonly #running = new Set<Promise<void>>()
  readonly #rechecks: Rechecks
  /** The latest refusal of each key. */
  readonly #refused = new Lru<string, Refusal>(pinLimits.holdRefusalsMax)
  /** By folder, the monotonic time of the first request for one of its groups. */
  readonly #firstAskedAtMs = new Lru<string, number>(pinLimits.holdRefusalsMax)
  readonly #obstacles = new HoldObstacles((keys) => {
    if (!this.#isClosed) void this.#retry(keys)
  })
  /** The keys of the hold requests that are being answered. */
  readonly #accepting = new Set<string>()
  #trimmedAtMs = Number.NEGATIVE_INFINITY
  #queuedAtMs = Number.NEGATIVE_INFINITY
  /** Resolves when all reports of `#setIncomplete` so far have been sent. */
  #incompleteReports = Promise.resolve()
  #isClosed = false

  constructor(deps: HolderDeps, { concurrency }: { concurrency: number }) {
    super()
    this.#deps = deps

    const seesPeer = (peer: PeerId): boolean => (deps.membership.member(peer)?.liveness ?? 'dead') !== 'dead'
    this.queue = new FetchQueue({ seesPeer, stateOf: (replica) => this.stateOf(replica) }, concurrency)
    this.losses = new LossCheck(deps, (broken) => this.#onBlocksLost(broken))
    this.diskWatch = new DiskWatch(deps.room, (keys) => this.#retry(keys))
    this.#rechecks = new Rechecks(deps, this.losses, () => this.wake())

    deps.holdings.residency.onCrowded = () => this.wake()
    deps.holdings.residency.keepWhile((key) => this.#isInUse(key))
  }

  status(): string {
    const { holdings, room } = this.#deps
    const waiting = [...holdings.open()]
    const heldCount = counted(holdings.size - waiting.length, 'pin or group', 'pins or groups')
    const holds = `holds ${heldCount}, ${formatSize(room.usedBytes)}`
    if (waiting.length === 0) return holds

    const failing = waiting.find((replica) => this.isFailing(replica))
    const reason = failing ? `; ${failing.cid}: ${this.stateOf(failing).why}` : ''
    return `${holds}; fetches ${this.#fetching.size} of ${waiting.length} more${reason}`
  }

  stateOf(replica: Replica): FetchState {
    const last = this.#states.get(replica)
    const state = currentState(replica, last)
    if (state !== last) this.#states.set(replica, state)
    return state
  }

  isFailing(replica: Replica): boolean {
    return isFailing(replica, this.stateOf(replica))
  }

  /** Answers a coordinator's request. It never rejects, so one pin cannot fail the others in its message. */
  async hold(request: HoldRequest): Promise<HolderProgress> {
    this.#accepting.add(request.key)
    try {
      return await this.#accept(request)
    } catch (error) {
      const isFull = codeOf(error) === 'STORE_FULL'
      if (isFull) this.diskWatch.add(request.key, unknownNeed)
      return { state: isFull ? 'full' : 'failing', doneBytes: 0, why: sentenceOf(error), root: undefined }
    } finally {
      this.#accepting.delete(request.key)
    }
  }

  /** Makes fetches of a set's groups wait for `gate`, until the result is disposed of. Running fetches restart. */
  gate(set: string, gate: Gate): Disposable {
    for (const replica of this.#deps.holdings.groups()) {
      if (setOfKey(replica.key) === set) this.#restart(replica, 'its folder was opened again')
    }

    this.wake()
    return this.#obstacles.gate(set, gate)
  }

  /**
   * Call when a disk has gone or returned. Restarts all fetches, which may be waiting for blocks that are here again.
   */
  restartFetches(): void {
    for (const replica of this.#deps.holdings.open()) this.#restart(replica, 'a disk has gone or returned')
    this.#obstacles.retry()
    this.wake()
  }

  /** Checks every replica for missing blocks, and fetches them. */
  recheckAll(): void {
    this.#rechecks.addAll()
  }

  /** Runs `recheckAll` after a delay, so that a series of lost blocks causes only one check. */
  recheckAllSoon(): void {
    this.#rechecks.addAllSoon()
  }

  /** Call when this machine has failed an audit of the key. Marks its replica incomplete, so that it is repaired. */
  noteFailedAudit(key: string, auditor: PeerId): void {
    const replica = this.#deps.holdings.get(key)
    if (!replica) return

    this.#update(replica, { auditor, retryAtMs: 0 })
    void this.#setIncomplete([replica])
  }

  async release(replica: Replica, reason: Reason): Promise<void> {
    this.#rechecks.queued.delete(replica)
    if (this.isFailing(replica) && !this.stateOf(replica).isFull) this.#obstacles.noteHindered(replica.key)
    this.#abort(replica, 'the copy is not needed here any more')

    await this.#deps.holdings.release(replica, reason)
    if (replica.wasHeld || replica.pin.group) this.#deps.room.noteReleased()
  }

  async step(): Promise<StepResult> {
    const hasExaminedSlice = this.#rechecks.isExaminingDormant && (await this.#rechecks.examineDormantSlice())
    const nowMs = this.#deps.clock.monotonicMs()
    this.#trim(nowMs)
    if (!this.#hasFreeSlot) return { next: 'later', delayMs: pinTimes.holdPollMs }

    const needsRefill = this.queue.isEmpty || nowMs - this.#queuedAtMs >= pinTimes.holdQueueMs
    if (needsRefill) this.#fillQueue(nowMs)
    this.#startQueued()
    if (this.#fetching.size === 0) this.#rechecks.noteNoFetches()

    if (this.#rechecks.isExaminingDormant) {
      const delayMs = hasExaminedSlice ? pinTimes.slicePauseMs : pinTimes.holdQueueMs
      return { next: 'later', delayMs }
    }

    return { next: 'later', delayMs: this.#hasFreeSlot ? this.#untilNextMs(nowMs) : pinTimes.holdPollMs }
  }

  /** Stops every fetch. The blocks that have arrived stay. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#rechecks.close()
    for (const replica of this.#fetching.keys()) this.#abort(replica, 'this peer is stopping')
    await Promise.all([...this.#running, this.losses[Symbol.asyncDispose]()])
  }

  get #hasFreeSlot(): boolean {
    return this.#running.size < this.queue.slots
  }

  /** Starts fetches until the slots are taken or the queue is empty. */
  #startQueued(): void {
    while (this.#hasFreeSlot && !this.#isClosed) {
      const next = this.queue.next(this.#fetching.keys())
      if (next.length === 0) break

      const due = next.filter((replica) => this.#isWaiting(replica) || this.#rechecks.queued.has(replica))
      if (due.length > 1) this.#startBatch(due)
      else if (due[0]) this.#start(due[0])
    }
  }

  /** Drops unused replicas from memory: regularly, and at once if there are too many. */
  #trim(nowMs: number): void {
    const { holdings } = this.#deps
    if (!holdings.residency.isCrowded && nowMs - this.#trimmedAtMs < pinTimes.holdQueueMs) return

    this.#trimmedAtMs = nowMs
    holdings.trim()
  }

  #isInUse(key: string): boolean {
    const { replica } = this.#deps.holdings.peek(key)
    const isBusy = replica !== undefined && (this.#fetching.has(replica) || this.#rechecks.queued.has(replica))
    return isBusy || this.#accepting.has(key)
  }

  /** Decides whether to hold the pin. If so, it creates or updates the replica, which the worker then fetches. */
  async #accept(request: HoldRequest): Promise<HolderProgress> {
    const { key, others } = request
    const { holdings, membership, room } = this.#deps
    const pin = decodePinOf(key, request.pin)

    const existing = holdings.get(key)
    const lastRefusal = this.#refused.get(key)
    const isStillRefused = lastRefusal?.changes === room.changes
    const refusal = isStillRefused ? lastRefusal.why : undefined
    const admission = admit({ pin, others }, existing, { self: membership.self, space: room, refusal })
    if (admission.action === 'refuse') {
      if (existing && admission.releases) await this.release(existing, { kind: 'unfinished' })
      return { state: 'full', doneBytes: 0, why: admission.why, root: undefined }
    }

    const mayNotFit = admission.needsSpace && room.verdict(holdings.openBytes + pin.sizeBytes) !== 'fits'
    const becomesPreferred = existing && admission.isPreferred && !existing.isPreferred
    if (becomesPreferred) this.#update(existing, { retryAtMs: 0 })

    // Note the count of rewrites before this request updates the replica.
    const rewritesBefore = existing?.pin.group?.rewrites ?? 0
    const replica = await holdings.take(key, pin)
    if (isAddedAgain(replica, this.stateOf(replica), pin))
      this.#restart(replica, 'the content was added again', noObstacle)
    if (mayNotFit) this.#markFullUntilMeasured(replica, pin, lastRefusal)

    const wasRewritten = pin.group !== undefined && pin.group.rewrites > rewritesBefore
    return await this.#applyRequest(replica, pin, request, { wasRewritten })
  }

  /**
   * Reports `full` until the fetch has measured how much of the content is here already. Meanwhile the coordinator may
   * choose another member.
   */
  #markFullUntilMeasured(replica: Replica, pin: Pin, lastRefusal: Refusal | undefined): void {
    const why = lastRefusal?.why ?? 'checking which blocks are already stored'
    const isUndecided = !lastRefusal || this.#deps.room.mayFitLater(pin.sizeBytes)
    this.#update(replica, { isFull: true, isUndecided, why })
  }

  /** Stores the pin of an accepted request, schedules the work that it asks for, and returns the answer. */
  async #applyRequest(
    replica: Replica,
    pin: Pin,
    { key, others, from, again }: HoldRequest,
    { wasRewritten }: { wasRewritten: boolean },
  ): Promise<HolderProgress> {
    const { holdings, clock, log } = this.#deps

    // Tolerate a failed write, because an unwritable disk may still hold the content. But if the group has locks, do
    // not report the copy as complete until they are stored.
    let hasUnsavedLocks = false
    await holdings.noteRecord(replica, pin).catch((error: unknown) => {
      hasUnsavedLocks = pin.group?.locks !== undefined
      log.debug(`could not save the state of ${key}: ${sentenceOf(error)}`)
    })

    const { readAtMs } = this.#update(replica, { others, from, askedAtMs: clock.monotonicMs() })

    // After a failed audit, the coordinator sets `again` in every request until the next audit. One full read of the
    // replica answers them all, so do not repeat a recent one.
    if (again && clock.monotonicMs() - readAtMs > pinTimes.rereadLeastMs) {
      await this.#setIncomplete([replica])
      holdings.unverify(replica)
    } else if (again && pin.group) {
      this.#rechecks.add(replica)
    }

    // The running fetch may be waiting for a block that the rewritten group no longer needs.
    if (wasRewritten) this.#abort(replica, 'the group was rewritten')

    if (!replica.isHeld) this.wake()
    return this.#progressOf(replica, { hasUnsavedLocks })
  }

  #update(replica: Replica, change: Partial<FetchState>): FetchState {
    const state = { ...this.stateOf(replica), ...change }
    this.#states.set(replica, state)
    return state
  }

  #abort(replica: Replica, why: string): void {
    this.#fetching.get(replica)?.abort(new Error(why))
  }

  #restart(replica: Replica, why: string, more: Partial<FetchState> = {}): void {
    this.#update(replica, { ...retryNow, ...more })
    this.#abort(replica, why)
  }

  /**
   * The progress to report. A complete copy shows as `fetching` while a loss is being checked, or if its locks could
   * not be stored. The coordinator asks again.
   */
  #progressOf(replica: Replica, { hasUnsavedLocks = false } = {}): HolderProgress {
    const progress = progressOf(replica, this.stateOf(replica))
    const isWithheld = replica.isHeld && (hasUnsavedLocks || this.losses.isRunning)
    return isWithheld ? { ...progress, state: 'fetching' } : progress
  }

  #report(replicas: readonly Replica[]): Promise<void> {
    return this.#deps.sendProgress(replicas.map((replica) => ({ key: replica.key, ...this.#progressOf(replica) })))
  }

  /** Retries fetches whose obstacle is gone, and notifies their coordinators, which would not ask for minutes. */
  async #retry(keys: readonly string[]): Promise<void> {
    const { holdings, room, sendProgress } = this.#deps
    // This makes the refusals in `#refused` obsolete.
    room.changes++

    const incompleteKeys = keys.filter((key) => !holdings.get(key)?.isHeld)
    const replicas = incompleteKeys.flatMap((key) => holdings.get(key) ?? [])
    for (const replica of replicas) this.#update(replica, { ...retryNow, ...noObstacle })
    this.wake()

    await sendProgress(
      incompleteKeys.map((key) => ({ key, state: 'fetching', doneBytes: 0, why: undefined, root: undefined })),
    )
  }

  /**
   * Marks replicas as incomplete and reports that. Resolves when this report and all earlier ones have been sent to the
   * coordinators. The report does not wait for the disk, which may be failing.
   */
  async #setIncomplete(replicas: readonly Replica[]): Promise<void> {
    const { holdings, log } = this.#deps
    const heldReplicas = replicas.filter(({ isHeld }) => isHeld)
    if (heldReplicas.length === 0) return await this.#incompleteReports

    this.#deps.store.whole?.forget()
    for (const replica of heldReplicas) this.#update(replica, { doneBytes: 0 })
    const storing = Promise.all(heldReplicas.map((replica) => holdings.incomplete(replica))).catch((error: unknown) =>
      log.debug(`could not mark damaged copies as incomplete on disk: ${sentenceOf(error)}`),
    )

    this.#incompleteReports = Promise.all([this.#incompleteReports, this.#report(heldReplicas)]).then(() => {})
    await Promise.all([storing.then(() => this.wake()), this.#incompleteReports])
  }

  /** Called with the replicas that have lost a block. */
  #onBlocksLost(broken: readonly Replica[]): Promise<void> {
    for (const replica of broken) {
      this.#rechecks.add(replica)
      // Abort a group's running fetch. It began before the loss, so it would count the lost block as present.
      if (replica.pin.group) this.#abort(replica, 'a block was lost')
    }
    return this.#setIncomplete(broken)
  }

  #fillQueue(nowMs: number): void {
    const isDue = (replica: Replica): boolean =>
      this.stateOf(replica).retryAtMs <= nowMs && !this.#fetching.has(replica)
    const missing = [...this.#deps.holdings.open()].filter((replica) => this.#isWaiting(replica) && isDue(replica))
    const toRecheck = [...this.#rechecks.queued].filter((replica) => replica.isHeld && isDue(replica))

    this.queue.fill({ missing, toRecheck })
    this.#queuedAtMs = nowMs
  }

  #isWaiting(replica: Replica): boolean {
    return !replica.isHeld && !this.#fetching.has(replica) && this.#deps.holdings.has(replica)
  }

  /** The delay until the next retry is due and the queue may be refilled. */
  #untilNextMs(nowMs: number): number {
    let nextMs: number = pinTimes.holdPollMs
    for (const replica of this.#deps.holdings.open()) {
      if (!this.#isWaiting(replica)) continue

      const untilRetryMs = Math.max(0, this.stateOf(replica).retryAtMs - nowMs)
      nextMs = Math.min(nextMs, untilRetryMs)
    }

    const untilRefillMs = this.#queuedAtMs + pinTimes.holdQueueMs - nowMs
    return Math.max(nextMs, untilRefillMs)
  }

  #start(replica: Replica): void {
    const stop = new AbortController()
    this.#fetching.set(replica, stop)
    // The fetch also serves as the replica's recheck, if one is queued.
    const isDoubted = this.#rechecks.queued.delete(replica)

    const running = this.#fetch(this.#attemptOf(replica, { isDoubted, signal: stop.signal }))
      .catch((error: unknown) => {
        // A group's next fetch would skip its verified blocks, so an unfinished recheck must be queued again.
        const needsRecheck = isDoubted && replica.verified && this.#deps.holdings.has(replica)
        if (needsRecheck) this.#rechecks.queued.add(replica)
        return stop.signal.aborted ? undefined : this.#onFailure(replica, error)
      })
      .finally(() => {
        this.#fetching.delete(replica)
        this.#running.delete(running)
        this.wake()
      })
    this.#running.add(running)
  }

  /** Fetches small replicas together. The batch is aborted only when all of them have been cancelled. */
  #startBatch(replicas: readonly Replica[]): void {
    const { log, clock } = this.#deps
    const stop = new AbortController()
    const aborted = new Set<Replica>()
    for (const replica of replicas) {
      const abort = (why: unknown): void => {
        aborted.add(replica)
        if (aborted.size === replicas.length) stop.abort(why)
      }
      this.#fetching.set(replica, { abort })
    }

    const allSources = replicas.flatMap((replica) => this.#sourcesOf(replica))
    const sourceByPeer = new Map(allSources.map((source) => [source.peer, source]))
    const batch = {
      replicas,
      sources: [...sourceByPeer.values()],
      isAborted: (replica: Replica) => aborted.has(replica),
      signal: stop.signal,
    }

    const running = fetchBatch(this.#deps, batch)
      .then((wasRead) => {
        if (!wasRead) return
        for (const replica of replicas) this.#update(replica, { readAtMs: clock.monotonicMs() })
      })
      .catch((error: unknown) =>
        log.debug(`a batch of ${replicas.length} pins failed; fetching them one by one: ${sentenceOf(error)}`),
      )
      .finally(() => {
        this.#noteBatchEnded(replicas)
        this.#running.delete(running)
        this.wake()
      })
    this.#running.add(running)
  }

  /** Reports the replicas that the batch has completed. Each of the others is fetched alone next time. */
  #noteBatchEnded(replicas: readonly Replica[]): void {
    for (const replica of replicas) {
      this.#fetching.delete(replica)
      if (!replica.isHeld) this.#update(replica, { isAlone: true, readAtMs: Number.NEGATIVE_INFINITY })
    }

    void this.#report(replicas.filter(({ isHeld }) => isHeld))
  }

  async #fetch(attempt: Attempt): Promise<void> {
    const { replica, signal } = attempt
    if (!replica.pin.group) return await fetchPin(this.#deps, attempt)

    // If it is too early for this group, end the attempt. The group is queued again at `retryAtMs`.
    const retryAtMs = this.#firstFetchAtMs(replica)
    this.#update(replica, { retryAtMs })
    if (retryAtMs > this.#deps.clock.monotonicMs()) return

    await this.#obstacles.pass(replica, signal)
    await fetchGroup(this.#deps, attempt)
  }

  #attemptOf(replica: Replica, { isDoubted, signal }: Pick<Attempt, 'isDoubted' | 'signal'>): Attempt {
    return {
      replica,
      isDoubted,
      signal,
      sources: () => this.#sourcesOf(replica),
      reserve: (needBytes, lease) => this.#reserve(replica, { needBytes, lease, signal }),
      onExempt: () => {
        if (this.stateOf(replica).isFull) this.#update(replica, noObstacle)
      },
      onProgress: (doneBytes) => {
        this.#update(replica, { doneBytes })
      },
      onIncomplete: () => this.#setIncomplete([replica]),
      onDiskFull: (needBytes) => this.diskWatch.add(replica.key, needBytes),
      onComplete: (wasRead) => {
        if (wasRead) this.#update(replica, { readAtMs: this.#deps.clock.monotonicMs() })
        if (replica.isHeld) this.#update(replica, { doneBytes: replica.sizeBytes, why: undefined, failures: 0 })
        void this.#report([replica])
      },
    }
  }

  /**
   * The monotonic time before which a group is not fetched, or 0. Only the first fetch of a large folder's data is
   * delayed: users often open a folder right after it was shared, and opening it as lean or partial excludes this
   * machine as a holder.
   */
  #firstFetchAtMs({ key, pin, isPreferred, wasHeld }: Replica): number {
    const isLarge = pin.group?.kind === 'data' && pin.group.placement.setBytes >= groupLimits.collectBytes
    const isDelayed = isLarge && !isPreferred && !wasHeld
    if (!isDelayed || isOfPin(key)) return 0

    const firstAskedAtMs = this.#firstAskedAtMs.get(setOfKey(key)) ?? this.#deps.clock.monotonicMs()
    this.#firstAskedAtMs.set(setOfKey(key), firstAskedAtMs)
    return firstAskedAtMs + groupTimes.openingMs
  }

  #sourcesOf(replica: Replica): PeerInfo[] {
    return sourcesOf(this.#deps.membership, replica.pin, this.stateOf(replica))
  }

  /** Reserves space for a fetch. Returns undefined if the fetch must wait for space. Throws NO_ROOM. */
  async #reserve(
    replica: Replica,
    { needBytes, lease, signal }: { needBytes: number; lease: Lease; signal: AbortSignal },
  ): Promise<Reservation | undefined> {
    const { room } = this.#deps

    let verdict = room.verdict(needBytes)
    if (verdict === 'full' && (await this.#evictTrash(needBytes, signal))) verdict = 'later'
    if (verdict !== 'fits') {
      this.#noteNoSpace(replica, needBytes, verdict)
      return undefined
    }

    const { isFull } = this.#update(replica, { waits: 0 })
    if (isFull) {
      this.#update(replica, noObstacle)
      void this.#report([replica])
    }

    return room.reserve(needBytes, lease)
  }

  /** Makes the replica wait for space. Throws NO_ROOM if the fetch is to fail instead. */
  #noteNoSpace(replica: Replica, needBytes: number, verdict: 'later' | 'full'): void {
    const { room, clock } = this.#deps

    const { hasFailed, state } = afterNoSpace(this.stateOf(replica), verdict, clock.monotonicMs())
    this.#update(replica, state)
    if (hasFailed) throw new PinsError('NO_ROOM', noRoom(needBytes, room))

    if (this.stateOf(replica).isUndecided && !room.mayFitLater(needBytes)) {
      this.#update(replica, { isUndecided: false, why: noRoom(needBytes, room) })
      void this.#report([replica])
    }
  }

  /**
   * Releases the oldest replicas in the trash to make room, and returns true if there were any. Does nothing while
   * custody is active; otherwise a member could destroy content by removing its pin and then filling its holders.
   */
  async #evictTrash(needBytes: number, signal: AbortSignal): Promise<boolean> {
    const { room, custody, holdings } = this.#deps
    if (needBytes > room.capacity || custody.isActive) return false

    const trash = await oldestTrash(this.#deps, needBytes, { signal })

    for (const { key } of trash) {
      // The replica may have become dormant, or been requested again, while the records were read.
      const replica = holdings.get(key)
      if (replica && !isWanted(replica.pin)) await this.release(replica, { kind: 'ended' })
    }

    if (trash.length > 0) room.collect()
    return trash.length > 0
  }

  async #onFailure(replica: Replica, error: unknown): Promise<void> {
    const { clock, log, holdings, room } = this.#deps
    const code = codeOf(error)
    const why = sentenceOf(error)
    const failure = { code, why, hasPartial: holdings.hasPartial(replica) }
    const { action, state } = afterFailure(replica, this.stateOf(replica), failure, clock.monotonicMs())
    this.#update(replica, { ...state, isUndecided: false })

    log.debug(`could not fetch a complete copy of ${replica.cid}: ${why}`)
    if (code === 'STORE_FULL') this.diskWatch.add(replica.key, unknownNeed)
    // Run garbage collection. Otherwise each attempt at a pin that is larger than stated would leave more blocks
    // behind.
    if (action === 'giveUp' || code === 'PIN_INVALID') room.collect()

    if (action === 'retry' && replica.isHeld) {
      this.#update(replica, { doneBytes: 0 })
      await holdings.incomplete(replica).catch(logged(this.#deps.log, 'mark a copy as incomplete'))
    }

    void this.#report([replica])
    if (action === 'retry') return

    await this.release(replica, { kind: 'unfinished' }).catch((refusal: unknown) =>
      log.debug(`${replica.cid} was not released: ${sentenceOf(refusal)}`),
    )
    this.#refused.set(replica.key, { changes: room.changes, why })
  }
}
