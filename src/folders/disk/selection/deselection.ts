// Changing the selection of a disk. Deselected paths stay tracked, so that local changes to them are still reported, until other
// machines have proven copies. Then the writer removes their files as it removes deleted ones: checked, set aside and forgotten
// before they are unlinked. Only when no file is left does the disk stop tracking those paths.
import { Breaks } from '../../../base/breaks.ts'
import type { StepResult } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import type { Deselecting } from '../../types.ts'
import { folderOf, type Known, type Memory } from '../index/file-index.ts'
import { isHidden } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { Selection, type Subpaths } from './selection.ts'
import { groupsOf } from '../scan/walk.ts'

/** Records the selection that a disk is opened with, before anything else uses its index. */
export async function recordSelection(memory: Memory, only: Subpaths): Promise<void> {
  const stored = memory.selection
  const [selected, tracked] = [new Selection(only), new Selection(memory.opening ? stored.tracked : only)]
  if (stored.hasUntrackedRows) await forgetUntracked(memory, tracked)
  const isChanged = JSON.stringify(stored.only) !== JSON.stringify(only)
  const selection = { only, tracked: tracked.union(selected).subpaths, hasUntrackedRows: false }
  // No ignore rules have this name, so the disk is compared with the whole state until that has succeeded once.
  if (isChanged) await memory.write([{ selection }, { rules: 'new selection' }])
  else if (stored.hasUntrackedRows) await memory.write([{ selection }])
}

/** Returns the directories among the forgotten paths. */
async function forgetUntracked(memory: Memory, tracked: Selection): Promise<string[]> {
  const directories: string[] = []
  const untracked = memory.all().filter(({ path }) => !tracked.has(path))
  for (const group of groupsOf(untracked, limits.folderEditsAtOnce)) {
    directories.push(...group.filter(({ item, isMount }) => item.type === 'folder' && !isMount).map(({ path }) => path))
    await memory.write(group.flatMap(({ path }) => [{ forget: path }, { done: path }]))
  }
  return directories
}

interface DeselectionDeps extends Shared {
  /** True once a full scan has ended and no noticed change at such a path is unread. */
  hasReported: (isRelevant: (path: string) => boolean) => boolean
  /** Called when there is something new to remove, or to scan. */
  onProgress: () => void
}

export class Deselection {
  readonly #deps: DeselectionDeps
  /** A state that includes every reported change of a deselected file. */
  #root: string | undefined
  /** Whether the files have been given to the writer since `#root` was taken. */
  #isListed = false
  #status: Deselecting = { files: 0, bytes: 0, waitingFor: 'scan' }
  #countedAtMs = Number.NEGATIVE_INFINITY
  #countMs = 0

  constructor(deps: DeselectionDeps) {
    this.#deps = deps
    deps.memory.onWrite((change) => {
      if (this.#root !== undefined && 'known' in change && this.#isDeselectedFile(change.known)) this.#root = undefined
    })
  }

  get status(): Deselecting | undefined {
    return this.#deps.leftOut.isDeselecting ? this.#status : undefined
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { memory, leftOut, state, turns, mode, hasReported } = this.#deps
    if (!leftOut.isDeselecting) return { next: 'never' }
    await this.#count(signal)
    const isReported = (): boolean => hasReported((path) => !leftOut.selected.has(path))
    if (!isReported()) return this.#wait('scan')
    if (this.#root === undefined)
      await turns.run(async () => {
        this.#root = state.root
        this.#isListed = false
      })
    const root = this.#root
    if (memory.allGoing().next().done) this.#isListed = false
    if (!this.#isListed && !this.#files().next().done) {
      if (root === undefined || !(await state.isSafe(root))) return this.#wait('copies')
      if (mode !== 'send') await this.#listRemovals(root, signal)
    }
    const isDone = (): boolean =>
      isReported() && (mode === 'send' ? this.#root === root : this.#files().next().done === true)
    if (!(await turns.run(async () => isDone() && (await this.#finish())))) return this.#wait('removal')
    this.#deps.onProgress()
    return { next: 'never' }
  }

  #wait(waitingFor: Deselecting['waitingFor']): StepResult {
    this.#status = { ...this.#status, waitingFor }
    return { next: 'later', delayMs: waitingFor === 'copies' ? times.folderScanMs : times.folderBusyMs }
  }

  /** The wait may last for weeks, so counting gets a hundredth of the time at most. */
  async #count(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const beganMs = clock.monotonicMs()
    if (beganMs - this.#countedAtMs < 100 * this.#countMs) return
    const [sum, breaks] = [{ files: 0, bytes: 0 }, new Breaks(clock)]
    for (const { seen } of this.#files()) {
      await breaks.due({ signal })
      sum.files++
      sum.bytes += seen.sizeBytes
    }
    this.#status = { ...this.#status, ...sum }
    this.#countedAtMs = clock.monotonicMs()
    this.#countMs = this.#countedAtMs - beganMs
  }

  /** Reporting a change takes its path off the writer's list again, and makes `root` obsolete. */
  async #listRemovals(root: string, signal: AbortSignal): Promise<void> {
    const { memory, turns, onProgress } = this.#deps
    for (const group of groupsOf(this.#files(), limits.folderEditsAtOnce)) {
      signal.throwIfAborted()
      await turns.run(async () => {
        if (this.#root === root)
          await memory.write(group.map(({ path }) => ({ wanted: { path, item: undefined, tag: undefined } })))
      })
      if (this.#root !== root) return
      onProgress()
    }
    this.#isListed = true
  }

  /** Deselected files and links that are still here, except those that cannot be shared as they are now. */
  *#files(directory = ''): Generator<Known> {
    const { memory, leftOut, reports } = this.#deps
    for (const known of memory.in(directory)) {
      if (leftOut.selected.relation(known.path) === 'selected' || reports.problems.has(known.path)) continue
      if (known.item.type === 'folder') yield* this.#files(known.path)
      else if (this.#isDeselectedFile(known)) yield known
    }
  }

  #isDeselectedFile({ path, item }: Known): boolean {
    return item.type !== 'folder' && !this.#deps.leftOut.selected.has(path)
  }

  async #finish(): Promise<true> {
    const { memory, leftOut, root, mode } = this.#deps
    await root.require()
    const only = leftOut.selected.subpaths
    await memory.write([{ selection: { only, tracked: only, hasUntrackedRows: true } }])
    leftOut.stopTrackingDeselected()
    const directories = await forgetUntracked(memory, leftOut.selected)
    await memory.write([{ selection: { only, tracked: only, hasUntrackedRows: false } }])
    // A directory comes after what is in it. One that still contains something stays.
    if (mode !== 'send') for (const path of directories.sort().reverse()) await this.#removeEmpty(path).catch(() => {})
    return true
  }

  async #removeEmpty(path: string): Promise<void> {
    const { files, root, looking, readOnly } = this.#deps
    const [looked] = await looking.at([path])
    if (isHidden(looked!) || looked!.now?.kind !== 'folder') return
    await readOnly.unlock(folderOf(path), looked!.parent)
    await files.removeFolder(root.at(path))
  }
}
