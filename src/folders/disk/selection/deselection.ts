// Changes the selection, the part of a folder that this machine keeps. Files that leave the selection are removed from
// this disk, but only when that loses nothing:
// 1. The scanner reports all local changes to them. For that they stay *tracked*: the index keeps their entries.
// 2. Other machines prove that they have copies of a state with those changes.
// 3. The puller removes the files, with the same safeguards as remotely deleted ones. A send-only folder skips this.
// 4. Tracking stops, once only files that cannot be shared are left.
//
// The index stores the selected paths as `only`, and those together with the deselected ones as `tracked`.
import { Breaks } from '../../../base/breaks.ts'
import { logged } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { StepResult } from '../../../base/worker.ts'
import { times } from '../../../core/times.ts'
import { folderLimits } from '../../limits.ts'
import type { Deselecting } from '../../types.ts'
import { isInaccessible } from '../fs/inspected.ts'
import { type FileIndex, type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { Selection, type Subpaths } from './selection.ts'

/** Records the selection that a disk is opened with, before anything else uses its index. */
export async function recordSelection(index: FileIndex, only: Subpaths): Promise<void> {
  const stored = index.selection
  const selected = new Selection(only)
  const wasOpenedBefore = index.rootIdentity !== undefined
  const trackedSoFar = new Selection(wasOpenedBefore ? stored.tracked : only)

  // Complete a `#finish` that was interrupted.
  if (stored.hasUntrackedRows) await forgetUntracked(index, trackedSoFar)

  const isChanged = JSON.stringify(stored.only) !== JSON.stringify(only)
  const selection = { only, tracked: trackedSoFar.union(selected).subpaths, hasUntrackedRows: false }
  // 'new selection' equals no hash of ignore rules, so it forces a full comparison of the directory with the state.
  if (isChanged) await index.write([{ selection }, { rules: 'new selection' }])
  else if (stored.hasUntrackedRows) await index.write([{ selection }])
}

/** Removes untracked paths from the index, and returns the directories among them. */
async function forgetUntracked(index: FileIndex, tracked: Selection): Promise<string[]> {
  const directories: string[] = []
  const untracked = index.all().filter(({ path }) => !tracked.has(path))

  for (const group of chunksOf(untracked, folderLimits.editsAtOnce)) {
    for (const { path, item, isMount } of group) {
      if (item.type === 'folder' && !isMount) directories.push(path)
    }

    // `forget` deletes the path's entry, and `done` takes the path off the queue of remote changes.
    await index.write(group.flatMap(({ path }) => [{ forget: path }, { done: path }]))
  }

  return directories
}

/** The change of the index that queues a path for removal: the item that is wanted there is none. */
function removalOf(path: string): IndexChange {
  return { wanted: { path, item: undefined, tag: undefined } }
}

interface DeselectionDeps extends DiskParts {
  /** True once a full scan has ended, and no noticed change at a relevant path is waiting to be read. */
  hasReported: (isRelevant: (path: string) => boolean) => boolean
  /** Called when there is something new to remove, or to scan. */
  onProgress: () => void
}

export class Deselection {
  readonly #deps: DeselectionDeps
  /**
   * The root of the folder state of which other machines must have copies. That state includes every reported change of
   * a deselected file, so a further change resets this to undefined.
   */
  #rootNeedingCopies: string | undefined
  /** Whether the removals have been queued for the puller since `#rootNeedingCopies` was set. */
  #hasQueuedRemovals = false
  #status: Deselecting = { files: 0, bytes: 0, waitingFor: 'scan' }
  /** When the files were last counted, and how long that took. */
  #lastCount = { endedAtMs: Number.NEGATIVE_INFINITY, tookMs: 0 }

  constructor(deps: DeselectionDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if (this.#rootNeedingCopies !== undefined && 'entry' in change && this.#isDeselectedFile(change.entry))
        this.#rootNeedingCopies = undefined
    })
  }

  get status(): Deselecting | undefined {
    return this.#deps.exclusions.isDeselecting ? this.#status : undefined
  }

  /** Waits in turn for a scan, for copies on other machines and for the removal of the files, and then finishes. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { exclusions, state, turns, mode } = this.#deps
    if (!exclusions.isDeselecting) return { next: 'never' }

    await this.#count(signal)

    // 1. Wait for the scan, and then note the state that has its results. `turns` locks out the scanner and the puller.
    if (!this.#areChangesReported()) return this.#wait('scan')

    if (this.#rootNeedingCopies === undefined) {
      await turns.run(async () => {
        this.#rootNeedingCopies = state.root
        this.#hasQueuedRemovals = false
      })
    }
    const stateRoot = this.#rootNeedingCopies

    // 2 and 3. Once that state has copies, queue the removals. If the queue has run empty and files remain, repeat
    // this.
    if (!this.#hasPendingRemovals()) this.#hasQueuedRemovals = false
    if (!this.#hasQueuedRemovals && this.#hasFiles()) {
      const hasCopies = stateRoot !== undefined && (await state.isSafe(stateRoot))
      if (!hasCopies) return this.#wait('copies')
      if (mode !== 'send') await this.#queueRemovals(stateRoot, signal)
    }

    // 4. Stop tracking.
    const hasFinished = await turns.run(async () => {
      if (!this.#mayFinish(stateRoot)) return false

      await this.#finish()
      return true
    })
    if (!hasFinished) return this.#wait('removal')

    this.#deps.onProgress()
    return { next: 'never' }
  }

  #areChangesReported(): boolean {
    const { exclusions, hasReported } = this.#deps
    return hasReported((path) => !exclusions.selected.has(path))
  }

  #hasPendingRemovals(): boolean {
    return !this.#deps.index.queuedRemovals().next().done
  }

  #mayFinish(stateRoot: string | undefined): boolean {
    if (!this.#areChangesReported()) return false

    // A send-only folder keeps its files, so it is enough that none of them has changed since the proof.
    if (this.#deps.mode === 'send') return this.#rootNeedingCopies === stateRoot
    return !this.#hasFiles()
  }

  #wait(waitingFor: Deselecting['waitingFor']): StepResult {
    this.#status = { ...this.#status, waitingFor }
    return { next: 'later', delayMs: waitingFor === 'copies' ? diskLimits.scanMs : times.folderBusyMs }
  }

  /** Counts the remaining files for the status. The wait may last weeks, so this takes at most 1% of the time. */
  async #count(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const beganMs = clock.monotonicMs()
    if (beganMs - this.#lastCount.endedAtMs < 100 * this.#lastCount.tookMs) return

    const sum = { files: 0, bytes: 0 }
    const breaks = new Breaks(clock)
    for (const { stat } of this.#files()) {
      await breaks.due({ signal })
      sum.files++
      sum.bytes += stat.sizeBytes
    }

    this.#status = { ...this.#status, ...sum }
    const endedAtMs = clock.monotonicMs()
    this.#lastCount = { endedAtMs, tookMs: endedAtMs - beganMs }
  }

  /**
   * Queues the removals. Reporting a local change takes its path off the queue again, and clears `#rootNeedingCopies`.
   */
  async #queueRemovals(stateRoot: string, signal: AbortSignal): Promise<void> {
    const { index, turns, onProgress } = this.#deps
    for (const group of chunksOf(this.#files(), folderLimits.editsAtOnce)) {
      signal.throwIfAborted()
      await turns.run(async () => {
        if (this.#rootNeedingCopies !== stateRoot) return
        const removals = group.map(({ path }) => removalOf(path))
        await index.write(removals)
      })
      if (this.#rootNeedingCopies !== stateRoot) return
      onProgress()
    }
    this.#hasQueuedRemovals = true
  }

  #hasFiles(): boolean {
    return !this.#files().next().done
  }

  /** Deselected files and links that are still here, except those that cannot be shared as they are now. */
  *#files(directory = ''): Generator<IndexEntry> {
    const { index, exclusions, reports } = this.#deps
    for (const entry of index.in(directory)) {
      if (exclusions.selected.relation(entry.path) === 'selected' || reports.problems.has(entry.path)) continue
      if (entry.item.type === 'folder') yield* this.#files(entry.path)
      else if (this.#isDeselectedFile(entry)) yield entry
    }
  }

  #isDeselectedFile({ path, item }: IndexEntry): boolean {
    return item.type !== 'folder' && !this.#deps.exclusions.selected.has(path)
  }

  /** Stops tracking the deselected paths, and removes their empty directories. */
  async #finish(): Promise<void> {
    const { index, exclusions, root, mode } = this.#deps
    await root.require()

    // Deleting the entries takes several writes. After a crash, `hasUntrackedRows` makes the next start complete them.
    const only = exclusions.selected.subpaths
    await index.write([{ selection: { only, tracked: only, hasUntrackedRows: true } }])
    exclusions.stopTrackingDeselected()

    const directories = await forgetUntracked(index, exclusions.selected)
    await index.write([{ selection: { only, tracked: only, hasUntrackedRows: false } }])

    // Deepest first. A directory that is not empty stays.
    if (mode !== 'send') {
      for (const path of directories.sort().reverse()) {
        await this.#removeEmpty(path).catch(logged(this.#deps.log, 'remove a deselected directory'))
      }
    }
  }

  async #removeEmpty(path: string): Promise<void> {
    const { files, root, inspector, readOnly } = this.#deps
    const [inspected] = await inspector.at([path])
    if (isInaccessible(inspected!) || inspected!.diskStat?.kind !== 'folder') return
    await readOnly.unlock(parentOf(path), inspected!.parent)
    await files.removeFolder(root.at(path))
  }
}
