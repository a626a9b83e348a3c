// Watches a folder for mass deletions and rewrites, and keeps the state before one. It compares successive states, so
// it sees changes from disks, S3, WebDAV and other machines alike, and it needs no correct clock for those made here.
//
// A check has two steps:
// 1. `#examine` compares the queued states. It adds the deleted and rewritten files to a window of recent losses,
//    together with a *checkpoint*: a state from before those losses.
// 2. If the window has many losses, `#judge` measures them exactly. A move arrives as deletions first and additions
//    later, so they remain a *suspicion* while they may be a move. Otherwise the mass change is reported, and the
//    checkpoint is kept as a snapshot.
//
// A *dot* is the ID of one write to a file, and a state's *vector* says which writes the state includes. A version has
// *ended* once its file was rewritten or deleted.
import * as historyAdvice from '../../advice/history.ts'
import { logged, loggedUnlessAborted } from '../../base/failures.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { hasSeen, keyOfDot } from '../map/entries.ts'
import { includes } from '../map/join.ts'
import { idOf, snapshotsOf } from '../map/snapshots.ts'
import type { State, Vector, Version } from '../map/types.ts'
import { isOwnWriter } from '../state/writers.ts'
import { type Extent, firstExtent, type MassSnapshot } from './extent.ts'
import { automaticLabel } from './labels.ts'
import { massLimits } from './limits.ts'
import { type Checkpoint, LossWindow, type Stored } from './loss-window.ts'
import { endedBetween, lostOf, type Measured, massThreshold } from './losses.ts'
import { isNoMove, type Measurement, measureSince } from './mass-measurement.ts'
import { ReportedChange } from './reported-change.ts'
import type { MassReports } from './reports.ts'
import type { FolderSnapshots } from './snapshots.ts'
import { filesIn, StateQueue } from './state-queue.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

const massSnapshots = (state: State): MassSnapshot[] =>
  snapshotsOf(state).filter((snapshot) => snapshot.kind === 'massChange')

/** A measurement of losses that may still turn out to be a move. `atMs` is monotonic. */
interface Suspicion {
  atMs: number
  moved: number
  /** This machine caused most of the losses. */
  isOwn: boolean
}

/** The circumstances of a measurement. */
interface Circumstances {
  /** The result of the previous measurement of these losses. */
  previous: Suspicion | undefined
  /** True if `measureMs` have passed since then. */
  isRepeatDue: boolean
  /** See `check`. */
  isComplete: boolean
}

export class MassWatch extends WakeableWorker implements AsyncDisposable {
  readonly name: string
  readonly #deps: SnapshotsDeps
  readonly #folder: SnapshotsFolder
  readonly #snapshots: FolderSnapshots
  readonly #reports: MassReports
  readonly #turns = new Turns()
  readonly #window = new LossWindow()
  readonly #queue: StateQueue
  #isLoaded = false
  #reported: ReportedChange | undefined
  #suspicion: Suspicion | undefined
  #hasNewLosses = false
  /**
   * The state in which a mass change was found to be undone. Only losses after it count, because the undo rewrites many
   * files and would itself look like a mass change.
   */
  #undoneIn: Stored | undefined
  #changedMs = Number.NEGATIVE_INFINITY
  #examinedMs = Number.NEGATIVE_INFINITY
  /** Since when `allowsRemoval` has been refusing. */
  #delaysSinceMs: number | undefined
  /** True while the worker sits out the pause between examinations. Changes do not wake it then. */
  #isWaiting = false

  constructor(
    deps: SnapshotsDeps,
    folder: SnapshotsFolder,
    parts: { snapshots: FolderSnapshots; reports: MassReports },
  ) {
    super()
    this.name = `mass changes of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#snapshots = parts.snapshots
    this.#reports = parts.reports

    const { cid, state } = folder.state
    this.#queue = new StateQueue(cid ? { cid, state } : undefined)
    if (!folder.options.isView && !folder.options.isPaused) folder.state.onChange(() => this.#noteChange())
    parts.reports.onUndone = (stored) => {
      this.#undoneIn = stored
    }
  }

  status(): string {
    return this.#suspicion
      ? 'checks whether many deleted files were only moved'
      : 'watches for mass deletions and rewrites'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const pauseMs = this.#examinedMs + massLimits.examineMs - clock.monotonicMs()
    this.#isWaiting = pauseMs > 0
    if (this.#isWaiting) return { next: 'later', delayMs: pauseMs }

    const isQuiet = clock.monotonicMs() - this.#changedMs >= massLimits.pauseMs
    if (isQuiet) await this.#detectUndo(signal)
    await this.check(signal)

    return { next: 'later', delayMs: this.#nextStepMs({ isQuiet }) }
  }

  #nextStepMs({ isQuiet }: { isQuiet: boolean }): number {
    // A change of a folder with snapshots may be an undo, which `step` looks for once the folder is quiet.
    const mayBeUndoing = !isQuiet && !this.#snapshots.isEmpty
    if (this.#suspicion || mayBeUndoing) return massLimits.pauseMs

    // Every change wakes the worker, so these steps only let checkpoints and reported changes expire.
    const hasCheckpoints = this.#window.checkpoints.length > 0
    return hasCheckpoints ? massLimits.windowMs / 4 : massLimits.continuesMs
  }

  /** Measures the reported mass changes again. If one has been undone, `onUndone` sets `#undoneIn`. */
  #detectUndo(signal: AbortSignal): Promise<unknown> {
    return this.#reports.current({ signal })
  }

  /** Examines the changes so far. `isComplete`: the disk was just scanned, so no move of this machine is half done. */
  check(signal: AbortSignal, { isComplete = false } = {}): Promise<void> {
    return this.#turns.run(async () => {
      if (!this.#isLoaded) await this.#load()
      await this.#examine()
      await this.#judge(signal, isComplete)
      await this.#keepCheckpoints()
    })
  }

  /**
   * False while removing recent versions could destroy the state before a mass change that has no snapshot yet. It
   * stays false for at most `massLimits.delayMs`.
   */
  async allowsRemoval(signal: AbortSignal): Promise<boolean> {
    await this.check(signal)
    const nowMs = this.#deps.clock.monotonicMs()
    const isUndecided = this.#suspicion !== undefined || this.#window.isBuilding(nowMs)

    const sinceMs = this.#delaysSinceMs ?? nowMs
    const delays = isUndecided && nowMs - sinceMs < massLimits.delayMs
    this.#delaysSinceMs = delays ? sinceMs : undefined
    return !delays
  }

  /** Examines the remaining states, so that the next process can resume from the checkpoints. */
  async [Symbol.asyncDispose](): Promise<void> {
    const examine = async (): Promise<void> => {
      if (this.#isLoaded) await this.#examine()
    }
    await this.#turns.run(examine).catch(logged(this.#deps.log, 'look for mass changes'))
  }

  #noteChange(): void {
    const { cid, state } = this.#folder.state
    this.#queue.add({ cid: cid!, state })

    this.#changedMs = this.#deps.clock.monotonicMs()
    if (!this.#isWaiting) this.wake()
  }

  /** Queues the checkpoints of the previous run before the state with which the folder was opened. */
  async #load(): Promise<void> {
    const opened = this.#queue.first
    const kept = await this.#snapshots.local.checkpoints()
    this.#queue.prepend(kept.filter(({ state }) => opened && includes(opened.state, state)))
    this.#isLoaded = true
  }

  /** Adds the losses between the queued states to the window, and stores its checkpoints. */
  async #examine(): Promise<void> {
    const { clock } = this.#deps
    const states = this.#takeStates()
    if (states.length > 1) this.#examinedMs = clock.monotonicMs()

    this.#window.expire(clock.monotonicMs())
    if (this.#reported) {
      const isOngoing = this.#reported.mayContinue(clock.monotonicMs()) && (await this.#reports.hasOpen())
      if (!isOngoing) this.#reported = undefined
    }

    for (let at = 1; at < states.length; at++) await this.#compare(states[at - 1]!, states[at]!.state)
    await this.#keepCheckpoints()
  }

  /** Takes the queued states. After an undo, the earlier states and checkpoints no longer matter. */
  #takeStates(): Stored[] {
    if (this.#undoneIn) {
      this.#queue.restartAt(this.#undoneIn)
      this.#window.checkpoints = []
      this.#undoneIn = undefined
    }

    return this.#queue.take()
  }

  /** Adds the losses between two states to the reported mass change if they continue it, otherwise to the window. */
  async #compare(before: Stored, now: State): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#noteNewSnapshot(before.state, now)

    // Checkpoints would keep purged content in the store, so drop them unless their losses could be a mass change.
    const hasFewLosses = this.#window.losses < massLimits.smallFilesLeast
    if (isPurge(before.state, now) && hasFewLosses) this.#window.checkpoints = []

    // Treat a failure as no losses: garbage collection may have deleted the earlier state.
    const onFailure = (error: unknown): Version[] => {
      logged(this.#deps.log, 'look for mass changes')(error)
      return []
    }
    const tops = { before: before.state.top, now: now.top }
    const ended = await endedBetween(this.#folder.state.nodes, tops).catch(onFailure)
    this.#reported?.extend(ended, nowMs)

    const lost = ended.filter((version) => this.#isNewLoss(version)).map(({ dot }) => dot)
    if (lost.length === 0) return
    this.#window.add(before, lost, nowMs)
    this.#hasNewLosses = true
  }

  /** If `now` has gained the snapshot of a mass change, this or another machine has reported that change. */
  #noteNewSnapshot(before: State, now: State): void {
    const earlierIds = massSnapshots(before).map(idOf)
    const added = massSnapshots(now).findLast((snapshot) => !earlierIds.includes(idOf(snapshot)))
    if (added) this.#noteReported(before.vector, firstExtent(added))
  }

  /** Measures the recent losses if they may be a mass change, and keeps the state before them if they are one. */
  async #judge(signal: AbortSignal, isComplete: boolean): Promise<void> {
    // The new losses may be the undo of an earlier mass change. If so, examine the states again from the undo on.
    if (this.#hasNewLosses && this.#window.start) await this.#detectUndo(signal)
    if (this.#undoneIn) await this.#examine()

    const start = this.#checkpointToMeasure()
    const nowMs = this.#deps.clock.monotonicMs()
    if (!start) return

    // After a first measurement, wait until the next is due or the change has ended.
    const previous = this.#suspicion
    const isRepeatDue = previous !== undefined && nowMs - previous.atMs >= massLimits.measureMs
    const isTooEarly = previous && !isRepeatDue && !this.#hasEnded({ isOwn: previous.isOwn, isComplete })
    if (isTooEarly) return

    if (!previous) {
      // Record the suspicion before measuring, so that a failed measurement is retried.
      this.#suspicion = { atMs: nowMs, moved: 0, isOwn: true }
      await this.#refreshRemovals(signal)
    }

    const isNewLoss = (version: Version): boolean => this.#isNewLoss(version)
    const measurement = await measureSince(this.#deps, this.#folder, start, { isNewLoss, signal })
    const { loss } = measurement
    const threshold = massThreshold(filesIn(start))
    const stillLostCount = lostOf(loss) - loss.restored
    if (stillLostCount < threshold) return this.#dropSuspicion(start, measurement)

    const isOwn = isOwnWriter(this.#folder.options, loss.writer)
    this.#suspicion = { atMs: nowMs, moved: loss.moved, isOwn }

    const isReportDue = this.#isReportDue({ loss, threshold, isOwn }, { previous, isRepeatDue, isComplete })
    if (isReportDue) await this.#report(start, measurement, signal)
  }

  /** True once losses above the threshold cannot be an unfinished move: they are of another kind, or it is too late. */
  #isReportDue(
    { loss, threshold, isOwn }: { loss: Measured; threshold: number; isOwn: boolean },
    { previous, isRepeatDue, isComplete }: Circumstances,
  ): boolean {
    // Another machine's ongoing change waits for a second measurement. Its author then reports it first, so that it
    // usually gets only one snapshot.
    const mayReportEarly = isOwn || previous !== undefined
    if (mayReportEarly && isNoMove(loss, threshold)) return true

    if (this.#hasEnded({ isOwn, isComplete })) return true

    // In a folder that keeps changing, a move has stalled if no further file has turned up under a new name.
    if (!previous || !isRepeatDue) return false
    const mayStillBeScanned = isOwn && this.#isDiskBusy
    return loss.moved <= previous.moved && !mayStillBeScanned
  }

  /** The checkpoint before the recent losses, if they are new or still suspected. Without one, a suspicion ends. */
  #checkpointToMeasure(): Checkpoint | undefined {
    const isWorthMeasuring = this.#hasNewLosses || this.#suspicion !== undefined
    this.#hasNewLosses = false

    const start = isWorthMeasuring ? this.#window.start : undefined
    if (!start) this.#suspicion = undefined
    return start
  }

  /** Learns whether an admin has dismissed a mass change, whose losses then do not count. */
  #refreshRemovals(signal: AbortSignal): Promise<unknown> {
    const onFailure = loggedUnlessAborted(this.#deps.log, 'read the removals of snapshots', signal)
    return this.#snapshots.removals.refresh({ signal }).catch(onFailure)
  }

  /** Called if too few files are really lost. Takes the files that were only moved or restored out of the window. */
  #dropSuspicion(start: Checkpoint, { loss, lost }: Measurement): void {
    const wasAnyRestored = loss.restored > 0

    this.#window.retain((dot) => {
      // The measurement says nothing about files that were written after the checkpoint.
      if (!hasSeen(start.state.vector, dot)) return true
      // After a restore, none of the checkpoint's losses is kept.
      return !wasAnyRestored && lost.has(keyOfDot(dot))
    })
    this.#suspicion = undefined
  }

  /** Keeps the checkpoint as a snapshot, and warns of the mass change. */
  async #report(start: Checkpoint, { loss, purged }: Measurement, signal: AbortSignal): Promise<void> {
    const { deleted, rewritten, added, machine, firstMs = 0 } = loss
    const facts = { loss: { deleted, rewritten, added, machine }, atMs: firstMs, purged }
    await this.#snapshots.keepBefore(start.state, facts, { signal })

    const label = automaticLabel('massChange', this.#deps.clock.nowMs())
    this.#noteReported(start.state.vector, firstExtent({ ...facts, label }))
    this.#deps.log.warn(
      `${lostOf(loss)} files of the folder '${this.#folder.options.name}' were deleted or rewritten; ${historyAdvice.undoMassChange}`,
    )

    // Changes that arrived while the snapshot was taken may prolong this mass change. Add them to its extent, and then
    // clear the window again.
    await this.#examine()
    this.#noteReported(start.state.vector, this.#reported!.extent)
  }

  /**
   * True if an ended version counts as a new loss. Another machine's change counts only if it is recent and has not
   * been dismissed, since an older backlog may be weeks of ordinary work.
   */
  #isNewLoss(version: Version): boolean {
    const { by, untilMs } = version
    if (!by || this.#reported?.includes(version)) return false
    if (isOwnWriter(this.#folder.options, by.writer)) return true

    const nowMs = this.#deps.clock.nowMs()
    const { dismissedMs } = this.#snapshots.removals
    const isNear = (atMs: number): boolean => Math.abs(nowMs - atMs) < massLimits.windowMs
    const isDismissed = isNear(dismissedMs) && untilMs <= dismissedMs
    return isNear(untilMs) && !isDismissed
  }

  /** Makes this the reported mass change. The losses so far belong to it, so the window starts empty. */
  #noteReported(vector: Vector, extent: Extent): void {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#reported = new ReportedChange(vector, extent, nowMs)
    this.#window.checkpoints = []
    this.#suspicion = undefined
  }

  get #isDiskBusy(): boolean {
    const { state, pending } = this.#folder.disk.status()
    return state === 'scanning' || Boolean(pending)
  }

  /** True if no further part of the change is expected. `isOwn`: it was made on this machine. */
  #hasEnded({ isOwn, isComplete }: { isOwn: boolean; isComplete: boolean }): boolean {
    if (isOwn && isComplete) return true

    const quietMs = this.#deps.clock.monotonicMs() - this.#changedMs
    if (!isOwn) return quietMs >= massLimits.remoteQuietMs
    return quietMs >= massLimits.pauseMs && !this.#isDiskBusy
  }

  #keepCheckpoints(): Promise<void> {
    const { checkpoints } = this.#window
    // Defer the write after a single save: losing that checkpoint in a crash is acceptable.
    const isDeferred = (checkpoints.at(-1)?.lost.length ?? 0) <= 1
    const cids = checkpoints.map(({ cid }) => cid)
    return this.#snapshots.local.keepCheckpoints(cids, { isDeferred })
  }
}

/** True if content was purged between two states. A purge changes the folder's entries without adding a write. */
function isPurge(before: State, now: State): boolean {
  // Entries also change without a write when the format (`form`) is upgraded, or when old versions expire.
  const isSameOtherwise = before.form === now.form && before.forgottenMs === now.forgottenMs && includes(before, now)
  if (!isSameOtherwise) return false

  const haveFilesChanged = !before.top?.names.equals(now.top?.names)
  if (haveFilesChanged) return true

  return before.bucket !== undefined && !before.bucket.names.equals(now.bucket?.names)
}
