// Manages the folders that this machine uses as buckets: the committer and the index of each, and their background
// workers. Other folders cost nothing here. A commit is first *staged* (stored provisionally on a majority), and is
// *settled* once the folder's replicated groups have proven copies of its blocks.

import { sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import type { NamedRoots } from '../../core/roots.ts'
import { counted } from '../../core/units.ts'
import { bucketLimits } from '../bucket/limits.ts'
import type { LockContext, Span } from '../bucket/lock-rules.ts'
import { Committer } from '../commits/committer.ts'
import type { CommitterDeps } from '../commits/committer-deps.ts'
import { commitTimes } from '../commits/limits.ts'
import type { Register } from '../commits/register.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { AllFolders } from '../registry/all-folders.ts'
import { typedIdOf } from '../registry/namesakes.ts'
import { clearIndex, indexRootPrefix, ObjectIndex } from './object-index.ts'

export interface ObjectFoldersDeps extends Omit<CommitterDeps, 'onStaged' | 'stopped' | 'requireCurrent'> {
  folders: AllFolders
  table: Table
  passed: PassedTime
  lockMaxMs: () => number
  roots: NamedRoots
}

/** The delay before indexes are updated after a change. It is short, so that a listing has little to catch up on. */
const indexMs = 2_000
/** How often idle workers run, and so how often the indexes of closed folders are removed. */
const idleMs = 600_000

export class ObjectFolders implements AsyncDisposable {
  readonly workers: readonly Worker[]
  readonly #deps: ObjectFoldersDeps
  readonly #committers = new WeakMap<OpenFolder, Committer>()
  readonly #indexes = new WeakMap<OpenFolder, ObjectIndex>()
  readonly #unsettled = new Set<OpenFolder>()
  readonly #stop = new AbortController()
  readonly #wake = { settling: (): void => {}, indexing: (): void => {} }

  constructor(deps: ObjectFoldersDeps) {
    this.#deps = deps

    const settling: Worker = {
      name: 'settling of buckets',
      status: () =>
        `${counted(this.#unsettled.size, 'bucket has', 'buckets have')} recent writes that are not in proven groups yet`,
      step: (signal) => this.#settle(signal),
      onWork: (wake) => {
        this.#wake.settling = wake
      },
    }
    const indexing: Worker = {
      name: 'indexing of buckets',
      status: () => `${counted(this.#idsWithStoredIndex().size, 'bucket has', 'buckets have')} an index`,
      step: (signal) => this.#updateIndexes(signal),
      onWork: (wake) => {
        this.#wake.indexing = wake
      },
    }
    this.workers = [settling, indexing]
  }

  committerOf(folder: OpenFolder): Committer {
    const existing = this.#committers.get(folder)
    if (existing) return existing

    const hooks = { stopped: this.#stop.signal, onStaged: () => this.#noteStaged(folder) }
    const committer = new Committer(
      { ...this.#deps, ...hooks, requireCurrent: this.#deps.folders.requireCurrent },
      folder,
    )
    this.#committers.set(folder, committer)
    return committer
  }

  /** Returns a folder's index. After its first use, the index is kept up to date while the folder is open here. */
  indexOf(folder: OpenFolder): ObjectIndex {
    const existing = this.#indexes.get(folder)
    if (existing) return existing

    const index = new ObjectIndex(this.#deps.table, folder)
    this.#indexes.set(folder, index)
    folder.state.onChange(() => this.#wake.indexing())
    this.#wake.indexing()
    return index
  }

  /** The open folders that have been used as buckets here. */
  indexed(): OpenFolder[] {
    const ids = this.#idsWithStoredIndex()
    return this.#deps.folders.all().filter((folder) => this.#indexes.has(folder) || ids.has(folder.options.id))
  }

  /** The context for Object Lock decisions: this machine's time and settings, without admin rights. */
  lockContext(): LockContext {
    const { clock, passed, lockMaxMs } = this.#deps

    return {
      nowMs: Math.max(0, Math.round(clock.nowMs())),
      maxMs: lockMaxMs(),
      hasPassed: (span) => hasCertainlyPassed(passed, span),
      isAdmin: false,
      bypasses: false,
    }
  }

  /**
   * Takes over settling (moving into proven groups) the commits that their writer has left staged, if this machine can.
   * Returns whether the staged commits must be kept: true even if another member has to settle them, and false if their
   * folder is gone.
   */
  async adopt(id: string, { name }: Register, signal: AbortSignal): Promise<boolean> {
    const { folders } = this.#deps

    // The register of a private folder has no name.
    if (name === undefined) {
      const privateFolder = folders.private.all().find((folder) => folder.id === id)
      const maySettleHere = privateFolder?.access === 'write'
      if (!maySettleHere) return true
    } else {
      // If the folder has been converted to a private one, the conversion knows whether it still needs the commits.
      const mustKeep = await folders.conversions.needsStaged(id, name, { signal })
      if (mustKeep !== undefined) return mustKeep
    }

    try {
      const folder = await folders.attach(this.#nameToOpen(id, name), signal)
      // The name may belong to another folder by now.
      if (!folder.ids.includes(id)) return false

      this.#noteStaged(folder)
      return true
    } catch (error) {
      // A private folder of the same name prevents opening this one, so another member has to settle its commits.
      if (codeOf(error) === 'FOLDER_EXISTS') return true
      if (codeOf(error) === 'FOLDER_UNKNOWN') return false
      throw error
    }
  }

  /** Fails the running commits and all later ones. A request's own signal cannot do that, since commits are shared. */
  abortCommits(): void {
    this.#stop.abort(new Error('this peer is stopping'))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.abortCommits()
    for (const folder of this.#deps.folders.all()) await this.#committers.get(folder)?.idle()
  }

  /** A private folder is opened by its ID. So is a plain one whose name a private folder has taken. */
  #nameToOpen(id: string, name: string | undefined): string {
    if (name === undefined) return id
    return this.#deps.folders.get(name)?.isPrivate ? typedIdOf(id) : name
  }

  #noteStaged(folder: OpenFolder): void {
    if (this.#unsettled.has(folder)) return
    this.#unsettled.add(folder)
    this.#wake.settling()
  }

  async #settle(signal: AbortSignal): Promise<StepResult> {
    const { folders, clock, log } = this.#deps
    if (this.#unsettled.size === 0) return { next: 'later', delayMs: idleMs }

    await sleep(clock, commitTimes.settleMs, signal)
    for (const folder of [...this.#unsettled]) {
      this.#unsettled.delete(folder)
      if (!folders.all().includes(folder) || folder.options.isPaused) continue

      // A failure needs no retry here: the members that keep the staged commits will request settling again.
      const giveUp = (error: unknown): false => {
        log.debug(
          `could not confirm that the groups of '${folder.options.name}' have its recent commits: ${sentenceOf(error)}`,
        )
        return false
      }
      const needsAnotherRound = await this.committerOf(folder).settle(signal).catch(giveUp)
      if (needsAnotherRound) this.#unsettled.add(folder)
    }
    return { next: 'now' }
  }

  async #updateIndexes(signal: AbortSignal): Promise<StepResult> {
    const { folders, table, roots, clock } = this.#deps
    const ids = this.#idsWithStoredIndex()
    if (ids.size === 0 && this.indexed().length === 0) return { next: 'later', delayMs: idleMs }

    await sleep(clock, indexMs, signal)
    for (const id of ids) {
      const isOpen = folders.all().some(({ options }) => options.id === id)
      if (!isOpen) await clearIndex(prefixed(table, `${id}/`), roots, id)
    }

    for (const folder of this.indexed()) {
      const index = this.indexOf(folder)
      if (!index.isCurrent) await index.update({ signal })
    }
    return { next: 'later', delayMs: idleMs }
  }

  #idsWithStoredIndex(): Set<string> {
    const names = this.#deps.roots.names(indexRootPrefix)
    return new Set(names.map((name) => name.slice(indexRootPrefix.length, name.lastIndexOf('/'))))
  }
}

/**
 * The wall clock cannot prove that a lock has ended, because it may have jumped forward. So the last `doubtMs` of the
 * lock's period must also have elapsed according to `passed`, which a jump does not advance.
 */
function hasCertainlyPassed(passed: PassedTime, { sinceMs, untilMs }: Span): boolean {
  const doubtMs = Math.max(0, Math.min(untilMs - sinceMs, bucketLimits.clockDoubtMs))
  const lastPartStartMs = untilMs - doubtMs
  return lastPartStartMs <= passed.expiredBeforeMs(doubtMs)
}
