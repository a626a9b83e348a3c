// Reads files that look unchanged and compares their hashes. This finds what `stat` cannot show: bit rot and writes
// through a memory map. A pass over all files works in slices with long pauses, so that disks can sleep, and continues
// after a restart where it stopped.
//
// The index marks a file `mayChangeUnseen` if a program may still write to it without changing its times. A pass
// removes that mark once the file is closed and its content is as recorded.
import { relative, sep } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { batchAt } from '../../../core/activities.ts'
import { limits } from '../../../core/limits.ts'
import { isSameStat, isUntouched } from '../decide.ts'
import { type Inaccessible, type Inspected, isInaccessible } from '../fs/inspected.ts'
import { mayChangeUnseen, unverified } from '../holds/bit-rot.ts'
import type { IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'

interface RehashDeps extends DiskParts {
  /** Called for each file that must be scanned again. */
  onChanged: (path: string) => void
}

interface GroupResult {
  /** The files whose content differs from the index, or cannot be read. */
  changed: IndexEntry[]
  /** The unchanged files that no longer need their `mayChangeUnseen` mark. */
  toUnmark: IndexEntry[]
  /** The last path that was hashed, if the time ran out. */
  stoppedAt: string | undefined
}

/** An inspected file that has an entry in the index. */
type IndexedFile = Inspected & { entry: IndexEntry }

const filesAtOnce = 200

export class Rehash {
  readonly #deps: RehashDeps
  /**
   * True from startup until the first slice, if there are files and no pass has ended in the current period. That slice
   * runs even on an idle peer, so that a machine which is always off at the scheduled times rehashes too.
   */
  isOverdue: boolean
  /** The end of the last pass, if not stored yet. Storing every short pass would cost each folder a periodic write. */
  #unsavedDoneAtMs: number | undefined

  constructor(deps: RehashDeps) {
    this.#deps = deps
    const { index } = deps
    const isEmpty = index.all().take(1).toArray().length === 0
    this.isOverdue = !isEmpty && !this.isDoneForBatch
  }

  /** When the last pass ended. After a crash it may be an earlier one. */
  get doneAtMs(): number | undefined {
    return this.#unsavedDoneAtMs ?? this.#deps.index.rehash.doneAtMs
  }

  /** True if a pass has ended in the current batch: the period of `times.batchEveryMs` that includes this moment. */
  get isDoneForBatch(): boolean {
    return batchAt(this.doneAtMs ?? 0) === batchAt(this.#deps.clock.nowMs())
  }

  async close(): Promise<void> {
    const { index } = this.#deps
    if (this.#unsavedDoneAtMs === undefined) return

    // The position of the pass stays as it is. This write only adds the end of the last pass.
    const hasIndex = Boolean(index.rootIdentity)
    if (hasIndex) await this.#saveProgress(index.rehash.after)
  }

  async #saveProgress(after: string | undefined): Promise<void> {
    await this.#deps.index.write([{ rehash: { after, doneAtMs: this.doneAtMs } }])
    this.#unsavedDoneAtMs = undefined
  }

  /** Rehashes the next slice of the current pass. */
  async slice(options: Abortable): Promise<void> {
    const { index, clock } = this.#deps
    await this.#rehashFiles(index.rehash.after, clock.monotonicMs() + diskLimits.rehashSliceMs, options)
    this.isOverdue = false
  }

  /** Rehashes the whole folder from the start. */
  async all(options: Abortable): Promise<void> {
    await this.#rehashFiles(undefined, Number.POSITIVE_INFINITY, options)
  }

  /**
   * Marks the files at these absolute paths to be read again, if they look unchanged. Called after the store has lost
   * one of their blocks, since a file that shares its bytes with the store may be damaged too.
   */
  async checkFilesAt(places: readonly string[]): Promise<void> {
    const { index, root } = this.#deps
    const paths = places.map((place) => relative(root.path, place).replaceAll(sep, '/'))
    const verified = paths.flatMap((path) => index.get(path) ?? []).filter(isVerified)
    await this.#markForReading(verified)
  }

  /** Rehashes the files that follow `afterPath`, or all without it. Stops at `untilMs`, and records how far it got. */
  async #rehashFiles(afterPath: string | undefined, untilMs: number, { signal }: Abortable): Promise<void> {
    const { index, clock } = this.#deps
    const rows = index.all(afterPath).filter(({ item }) => item.type === 'file')

    for (const group of chunksOf(rows, filesAtOnce)) {
      const { changed, toUnmark, stoppedAt } = await this.#hashGroup(group, untilMs, { signal })
      await this.#update(toUnmark, (entry) => ({ ...entry, mayChangeUnseen: undefined }))
      await this.#markForReading(changed)
      if (stoppedAt !== undefined) return await this.#saveProgress(stoppedAt)
    }

    // The pass is complete. Use the occasion to delete index rows that deleted files have left behind.
    await index.sweepUnstored()
    this.#unsavedDoneAtMs = clock.nowMs()

    // If this pass stored a position, clear it, so that the next pass begins with the first file.
    const hasStoredPosition = index.rehash.after !== undefined
    if (hasStoredPosition) await this.#saveProgress(undefined)
  }

  /** Hashes those files of a group that look unchanged, until `untilMs`. */
  async #hashGroup(group: readonly IndexEntry[], untilMs: number, { signal }: Abortable): Promise<GroupResult> {
    const { files, root, inspector, databases, clock } = this.#deps
    const run = new AddRun(discardingWriter, { profile: defaultProfile, signal })
    const onDisk = await inspector.at(group.map(({ path }) => path))
    const candidates = onDisk.filter(shouldRehash)
    const entries = candidates.map(({ entry }) => entry)
    const closedPaths = await this.#closedAmong(candidates)

    // Small files are hashed together, and the others one by one below.
    const small = entries.filter(isSmallWithoutJournal)
    const results = await files.addAll(
      run,
      small.map(({ path }) => root.at(path)),
    )
    const hashesOfSmall = new Map(small.map((entry, at) => [entry, results[at]]))

    const changed: IndexEntry[] = []
    const toUnmark: IndexEntry[] = []
    for (const entry of entries) {
      const { path, item, stat } = entry
      // `databases.add` hashes any file, and includes the write-ahead log if it is an SQLite database. An unreadable
      // file counts as changed, so that a scan reports the reason.
      const hashed = hashesOfSmall.get(entry) ?? (await databases.add(run, path, stat).catch(() => undefined))
      signal?.throwIfAborted()

      const hasChanged = item.type === 'file' && !hashed?.cid.equals(item.cid)
      if (hasChanged) changed.push(entry)
      else if (closedPaths.has(path)) toUnmark.push(entry)

      if (clock.monotonicMs() >= untilMs) return { changed, toUnmark, stoppedAt: path }
    }
    return { changed, toUnmark, stoppedAt: undefined }
  }

  /** The paths that are marked `mayChangeUnseen`, but whose files are no longer open for writing or freshly changed. */
  async #closedAmong(inspected: readonly IndexedFile[]): Promise<Set<string>> {
    const { inspector, clock } = this.#deps
    const marked = inspected.filter(({ entry }) => entry.mayChangeUnseen)
    const stillOpen = await mayChangeUnseen(inspector, marked, clock.nowMs())
    return new Set(marked.map(({ path }) => path)).difference(stillOpen)
  }

  /**
   * Has files read again. It uses one write, so that the scanner recognizes two files that were swapped. A file whose
   * stat has changed meanwhile is not marked, since the mark would erase the ctime that shows the edit.
   */
  async #markForReading(changed: readonly IndexEntry[]): Promise<void> {
    const inspected = changed.length > 0 ? await this.#deps.inspector.at(changed.map(({ path }) => path)) : []
    const isAsBefore = (each: Inspected | Inaccessible, { stat }: IndexEntry): boolean =>
      !isInaccessible(each) && isSameStat(stat, each.diskStat)

    const untouched = changed.filter((entry, at) => isAsBefore(inspected[at]!, entry))
    await this.#update(untouched, (entry) => ({ ...entry, stat: unverified(entry.stat) }))
    for (const { path } of changed) this.#deps.onChanged(path)
  }

  /** Applies `change` to index entries, except those that have been scanned again meanwhile. */
  async #update(all: readonly IndexEntry[], change: (entry: IndexEntry) => IndexEntry): Promise<void> {
    const { index, turns } = this.#deps
    if (all.length === 0) return

    await turns.run(async () => {
      const changes: { entry: IndexEntry }[] = []
      for (const { path, tag, stat } of all) {
        const entry = index.get(path)
        if (entry && entry.tag === tag && isUntouched(entry.stat, stat)) changes.push({ entry: change(entry) })
      }
      await index.write(changes)
    })
  }
}

/** False if the entry is already marked to be read again. Such a mark replaces its ctime by 0 or -1. */
function isVerified({ stat }: IndexEntry): boolean {
  return stat.changedMs > 0
}

function isSmallWithoutJournal({ stat }: IndexEntry): boolean {
  return stat.sizeBytes <= limits.inlineBytesMax && stat.journal === undefined
}

/** True for a file that looks unchanged, except journals, and cloud placeholders, which a read would download. */
function shouldRehash(file: Inspected | Inaccessible): file is IndexedFile {
  if (isInaccessible(file)) return false

  const { entry, diskStat, isJournal } = file
  if (!entry || !diskStat) return false
  return !isJournal && !diskStat.isPlaceholder && isUntouched(entry.stat, diskStat)
}
