// The holder fetches the replicas that coordinators request, a few at a time, and reports its progress. A *replica* is
// this machine's copy of a pin or group. `isHeld` means that it is complete now, and `wasHeld` that it once was.
//
// 1. `hold` accepts or refuses a coordinator's request, and creates the replica (hold-requests.ts).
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
import type { Deferrable } from '../../../core/ports.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { Reason } from '../../../core/roots.ts'
import { counted, formatSize } from '../../../core/units.ts'
import { DiskWatch } from '../disk-watch.ts'
import { groupLimits, groupTimes } from '../groups/limits.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import { LossCheck } from '../loss-check.ts'
import type { HolderProgress, HoldRequest } from '../messages.ts'
import { isOfPin, isWanted, setOfKey } from '../pin.ts'
import { oldestTrash } from '../trash.ts'
import type { Attempt } from './attempt.ts'
import type { Replica } from './copy-index.ts'
import { afterFailure, type FetchState, isFailing, noObstacle, retryNow } from './decide.ts'
import { fetchPin } from './fetch.ts'
import { fetchBatch } from './fetch-batch.ts'
import { fetchGroup } from './fetch-group.ts'
import { type Eviction, FetchSpace } from './fetch-space.ts'
import { FetchStates } from './fetch-states.ts'
import { HoldRequests } from './hold-requests.ts'
import { type Gate, HoldObstacles } from './obstacles.ts'
import { type HolderDeps, ProgressReports } from './progress-reports.ts'
import { FetchQueue } from './queue.ts'
import { Rechecks } from './rechecks.ts'
import { sourcesOf } from './sources.ts'

/** Tells `DiskWatch` that a write has failed, so that it is not known how many bytes are needed. */
const unknownNeed = 0

export class Holder extends WakeableWorker {
  readonly name = 'holding copies'
  readonly losses: LossCheck
  readonly diskWatch: DiskWatch
  readonly queue: FetchQueue
  readonly #deps: HolderDeps
  readonly #states = new FetchStates()
  readonly #reports: ProgressReports
  readonly #requests: HoldRequests
  readonly #space: FetchSpace
  /** The running fetches and batches. Each takes one of the queue's slots. */
  readonly #running = new Set<Promise<void>>()
  readonly #rechecks: Rechecks
  /** By folder, the monotonic time of the first request for one of its groups. */
  readonly #firstAskedAtMs = new Lru<string, number>(pinLimits.holdRefusalsMax)
  readonly #obstacles = new HoldObstacles((keys) => {
    if (!this.#isClosed) void this.#retry(keys)
  })
  /** The keys of the hold requests that are being answered. */
  readonly #accepting = new Set<string>()
  #trimmedAtMs = Number.NEGATIVE_INFINITY
  #queuedAtMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(deps: HolderDeps, { concurrency }: { concurrency: number }) {
    super()
    this.#deps = deps

    const seesPeer = (peer: PeerId): boolean => (deps.membership.member(peer)?.liveness ?? 'dead') !== 'dead'
    this.queue = new FetchQueue({ seesPeer, stateOf: (replica) => this.stateOf(replica) }, concurrency)
    this.losses = new LossCheck(deps, (broken) => this.#onBlocksLost(broken))
    this.diskWatch = new DiskWatch(deps.room, (keys) => this.#retry(keys))
    this.#rechecks = new Rechecks(deps, this.losses, () => this.wake())

    const states = this.#states
    const wake = () => this.wake()
    const giveUp = (replica: Replica) => this.release(replica, { kind: 'unfinished' })
    const evictTrash = (needBytes: number, options: Eviction) => this.#evictTrash(needBytes, options)

    const reports = new ProgressReports(deps, { states, losses: this.losses, wake })
    this.#reports = reports
    this.#requests = new HoldRequests(deps, { states, reports, rechecks: this.#rechecks, wake, giveUp })
    this.#space = new FetchSpace(deps, { states, reports, evictTrash })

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
    return `${holds}; fetches ${this.#states.fetching.size} of ${waiting.length} more${reason}`
  }

  stateOf(replica: Replica): FetchState {
    return this.#states.of(replica)
  }

  isFailing(replica: Replica): boolean {
    return isFailing(replica, this.stateOf(replica))
  }

  /** Answers a coordinator's request. It never rejects, so one pin cannot fail the others in its message. */
  async hold(request: HoldRequest): Promise<HolderProgress> {
    this.#accepting.add(request.key)
    try {
      return await this.#requests.accept(request)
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
      if (setOfKey(replica.key) === set) this.#states.restart(replica, 'its folder was opened again')
    }

    this.wake()
    return this.#obstacles.gate(set, gate)
  }

  /**
   * Call when a disk has gone or returned. Restarts all fetches, which may be waiting for blocks that are here again.
   */
  restartFetches(): void {
    for (const replica of this.#deps.holdings.open()) this.#states.restart(replica, 'a disk has gone or returned')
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

    this.#states.update(replica, { auditor, retryAtMs: 0 })
    void this.#reports.setIncomplete([replica])
  }

  async release(replica: Replica, reason: Reason, options?: Deferrable): Promise<void> {
    this.#rechecks.queued.delete(replica)
    if (this.isFailing(replica) && !this.stateOf(replica).isFull) this.#obstacles.noteHindered(replica.key)
    this.#states.abort(replica, 'the copy is not needed here any more')

    await this.#deps.holdings.release(replica, reason, options)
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
    if (this.#states.fetching.size === 0) this.#rechecks.noteNoFetches()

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
    for (const replica of this.#states.fetching.keys()) this.#states.abort(replica, 'this peer is stopping')
    await Promise.all([...this.#running, this.losses[Symbol.asyncDispose]()])
  }

  get #hasFreeSlot(): boolean {
    return this.#running.size < this.queue.slots
  }

  /** Starts fetches until the slots are taken or the queue is empty. */
  #startQueued(): void {
    while (this.#hasFreeSlot && !this.#isClosed) {
      const next = this.queue.next(this.#states.fetching.keys())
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
    const isBusy = replica !== undefined && (this.#states.fetching.has(replica) || this.#rechecks.queued.has(replica))
    return isBusy || this.#accepting.has(key)
  }

  /** Retries fetches whose obstacle is gone, and notifies their coordinators, which would not ask for minutes. */
  async #retry(keys: readonly string[]): Promise<void> {
    const { holdings, room, sendProgress } = this.#deps
    // A refusal for lack of space applies only until this counter changes (hold-requests.ts).
    room.changes++

    const incompleteKeys = keys.filter((key) => !holdings.get(key)?.isHeld)
    const replicas = incompleteKeys.flatMap((key) => holdings.get(key) ?? [])
    for (const replica of replicas) this.#states.update(replica, { ...retryNow, ...noObstacle })
    this.wake()

    await sendProgress(
      incompleteKeys.map((key) => ({ key, state: 'fetching', doneBytes: 0, why: undefined, root: undefined })),
    )
  }

  /** Called with the replicas that have lost a block. */
  #onBlocksLost(broken: readonly Replica[]): Promise<void> {
    for (const replica of broken) {
      this.#rechecks.add(replica)
      // Abort a group's running fetch. It began before the loss, so it would count the lost block as present.
      if (replica.pin.group) this.#states.abort(replica, 'a block was lost')
    }
    return this.#reports.setIncomplete(broken)
  }

  #fillQueue(nowMs: number): void {
    const isDue = (replica: Replica): boolean =>
      this.stateOf(replica).retryAtMs <= nowMs && !this.#states.fetching.has(replica)
    const missing = [...this.#deps.holdings.open()].filter((replica) => this.#isWaiting(replica) && isDue(replica))
    const toRecheck = [...this.#rechecks.queued].filter((replica) => replica.isHeld && isDue(replica))

    this.queue.fill({ missing, toRecheck })
    this.#queuedAtMs = nowMs
  }

  #isWaiting(replica: Replica): boolean {
    return !replica.isHeld && !this.#states.fetching.has(replica) && this.#deps.holdings.has(replica)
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
    this.#states.fetching.set(replica, stop)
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
        this.#states.fetching.delete(replica)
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
      this.#states.fetching.set(replica, { abort })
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
        for (const replica of replicas) this.#states.update(replica, { readAtMs: clock.monotonicMs() })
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
      this.#states.fetching.delete(replica)
      if (!replica.isHeld) this.#states.update(replica, { isAlone: true, readAtMs: Number.NEGATIVE_INFINITY })
    }

    void this.#reports.send(replicas.filter(({ isHeld }) => isHeld))
  }

  async #fetch(attempt: Attempt): Promise<void> {
    const { replica, signal } = attempt
    if (!replica.pin.group) return await fetchPin(this.#deps, attempt)

    // If it is too early for this group, end the attempt. The group is queued again at `retryAtMs`.
    const retryAtMs = this.#firstFetchAtMs(replica)
    this.#states.update(replica, { retryAtMs })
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
      reserve: (needBytes, lease) => this.#space.reserve(replica, { needBytes, lease, signal }),
      onExempt: () => {
        if (this.stateOf(replica).isFull) this.#states.update(replica, noObstacle)
      },
      onProgress: (doneBytes) => {
        this.#states.update(replica, { doneBytes })
      },
      onIncomplete: () => this.#reports.setIncomplete([replica]),
      onDiskFull: (needBytes) => this.diskWatch.add(replica.key, needBytes),
      onComplete: (wasRead) => {
        if (wasRead) this.#states.update(replica, { readAtMs: this.#deps.clock.monotonicMs() })
        if (replica.isHeld) this.#states.update(replica, { doneBytes: replica.sizeBytes, why: undefined, failures: 0 })
        void this.#reports.send([replica])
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

  /**
   * Releases the oldest replicas in the trash to make room, and returns true if there were any. Does nothing while
   * custody is active; otherwise a member could destroy content by removing its pin and then filling its holders.
   */
  async #evictTrash(needBytes: number, options: Eviction): Promise<boolean> {
    const { room, custody, holdings, membership } = this.#deps
    if (needBytes > room.capacity || custody.isActive || pausesDeletion(membership)) return false

    const trash = await oldestTrash(this.#deps, needBytes, options)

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
    this.#states.update(replica, { ...state, isUndecided: false })

    log.debug(`could not fetch a complete copy of ${replica.cid}: ${why}`)
    if (code === 'STORE_FULL') this.diskWatch.add(replica.key, unknownNeed)
    // Run garbage collection. Otherwise each attempt at a pin that is larger than stated would leave more blocks
    // behind.
    if (action === 'giveUp' || code === 'PIN_INVALID') room.collect()

    if (action === 'retry' && replica.isHeld) {
      this.#states.update(replica, { doneBytes: 0 })
      await holdings.incomplete(replica).catch(logged(this.#deps.log, 'mark a copy as incomplete'))
    }

    void this.#reports.send([replica])
    if (action === 'retry') return

    await this.release(replica, { kind: 'unfinished' }).catch((refusal: unknown) =>
      log.debug(`${replica.cid} was not released: ${sentenceOf(refusal)}`),
    )
    this.#requests.noteGivenUp(replica.key, why)
  }
}
