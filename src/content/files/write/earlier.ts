// Removes files that an earlier `get` wrote to a directory and that the content no longer has, for `get --delete`. A
// fingerprint of every written file is recorded, and only files that still match theirs are deleted. Files that the
// user has added, changed or renamed are kept and reported. folder-notes.ts has the records, and their terms.
import { basename, dirname } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { keepFirstError } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import type { Random } from '../../../base/random.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader, Table, TableOperation } from '../../../core/ports.ts'
import { fileIoLimits } from '../limits.ts'
import { linksIn } from '../read/list.ts'
import { describe, type Mark, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
import type { FolderModes } from './folder-modes.ts'
import { directoryOfRow, hasNote, type MarkedFile, type MarksByName, marksIn, noteRows } from './folder-notes.ts'
import { foldedName, joinNormalized } from './names.ts'
import type { PlacedFiles } from './placed.ts'
import { isTemporary } from './temporary.ts'

export interface EarlierDeps {
  reader: BlockReader
  /** For each directory, the files that were written to it. */
  table: Table
  random: Random
}

export interface EarlierOptions extends Abortable {
  /** The files that this `get` wrote, excluding those that it found already present or that have changed since. */
  placed: PlacedFiles
  /** Opens the read-only directories of earlier gets. The caller restores their modes. */
  modes?: FolderModes
  /** Remove the files that the content no longer has. If false, only the stored fingerprints are updated. */
  remove: boolean
}

export interface Cleared {
  /** Files and links that were removed. */
  removed: number
  /** Paths that are not in the content but were kept. The length of the list is limited. */
  foreign: string[]
}

/**
 * Call after `get` has written a whole directory. Records a fingerprint of each file. With `options.remove`, also
 * deletes the unmodified files that an earlier `get` wrote and that are not part of `root`.
 */
export async function clearEarlier(
  deps: EarlierDeps,
  root: Block,
  path: string,
  options: EarlierOptions,
): Promise<Cleared> {
  const run = new Clearing(deps, options)
  await run.folder(path, root)
  await run.end()
  const { removed, foreign } = run
  return { removed, foreign }
}

/** Call after `get` has failed. Records the files that it has written, and reads no block, as one may be missing. */
export async function noteUnfinished(deps: EarlierDeps, placed: PlacedFiles): Promise<void> {
  const run = new Clearing(deps, { placed, remove: false })
  // A directory that cannot be read must not keep the others from being recorded.
  for (const folder of placed.folders) await run.noteWritten(folder).catch(keepFirstError)
  await run.save()
}

/** How many directories' marks `Obstacles` keeps decoded. Few directories are written at one time. */
const notesCachedMax = 16

/** Removes what an earlier `get` wrote at a path that now has another type, such as a file that became a directory. */
export class Obstacles {
  /** Files and links that were removed. */
  removed = 0
  readonly #deps: EarlierDeps
  readonly #options: EarlierOptions
  readonly #marksByDirectory = new Lru<string, MarksByName>(notesCachedMax)

  constructor(deps: EarlierDeps, options: Omit<EarlierOptions, 'remove'>) {
    this.#deps = deps
    this.#options = { ...options, remove: true }
  }

  /** Whatever the user has added or changed stays, and with it the directory that contains it. */
  async remove(path: string): Promise<void> {
    const current = markAt(path)
    if (!current) return

    const isOurs = current.isFolder ? hasNote(this.#deps.table, path) : this.#earlierMarkOf(path) === current.mark
    if (!isOurs) return

    const run = new Clearing(this.#deps, this.#options)
    await run.remove(path, current)
    await run.save()
    this.removed += run.removed
  }

  #earlierMarkOf(path: string): string | undefined {
    const directory = dirname(path)
    const marks = this.#marksByDirectory.get(directory) ?? marksIn(this.#deps.table, directory)
    this.#marksByDirectory.set(directory, marks)
    return marks.get(basename(path))
  }
}

/** The entries that the content has in one directory. */
interface ContentEntries {
  /** All their names, as `foldedName` returns them. */
  contentNames: Set<string>
  /** The files that this `get` or an earlier one wrote, and that are unchanged. */
  ownFiles: MarkedFile[]
}

/** `markAt` is synchronous, so an asynchronous call after this many yields to the event loop. */
const marksPerTurn = 64

class Clearing {
  removed = 0
  readonly foreign: string[] = []
  readonly #deps: EarlierDeps
  readonly #options: EarlierOptions
  readonly #unsavedRows: TableOperation[] = []
  #folderCount = 0
  #marksRead = 0

  constructor(deps: EarlierDeps, options: EarlierOptions) {
    this.#deps = deps
    this.#options = options
  }

  /**
   * Updates the fingerprints of a directory tree, and removes its obsolete files if that was requested. `directory` is
   * undefined if the content no longer has this directory. Returns true if the directory itself was removed.
   */
  async folder(path: string, directory: Block | undefined): Promise<boolean> {
    const { table } = this.#deps
    const earlierMarks = marksIn(table, path)
    await this.#options.modes?.lift(path)

    const { contentNames, ownFiles } = await this.#handleContentEntries(path, directory, earlierMarks)

    const needsListing = this.#options.remove || earlierMarks.size > 0
    const remaining = needsListing ? await this.#handleExtraEntries(path, { earlierMarks, contentNames }) : []
    // Obsolete files that were not removed stay in the note, so that a later `get --delete` can still remove them.
    const obsoleteFiles = remaining.filter(({ name, mark }) => earlierMarks.get(name) === mark)

    const isObsolete = !directory && remaining.length === 0 && hasNote(table, path)
    const isGone = isObsolete && (await removeFolder(path))

    await this.#queueRows(noteRows(table, path, isGone ? undefined : [...ownFiles, ...obsoleteFiles]))
    return isGone
  }

  /** Updates the fingerprints of one directory from the disk alone. */
  async noteWritten({ path, fresh }: { path: string; fresh: boolean }): Promise<void> {
    const { table } = this.#deps
    const earlierMarks = marksIn(table, path)

    const ownFiles: MarkedFile[] = []
    for (const { name } of (await readFolder(path)).entries) {
      const current = await this.#markOf(joinNormalized(path, name))
      if (current && this.#options.placed.isOwn(current, earlierMarks.get(name)))
        ownFiles.push({ name, mark: current.mark })
    }

    if (fresh || ownFiles.length > 0) await this.#queueRows(noteRows(table, path, ownFiles))
  }

  /** Reads the marks of the files that the content has in a directory, and descends into its subdirectories. */
  async #handleContentEntries(
    path: string,
    directory: Block | undefined,
    earlierMarks: MarksByName,
  ): Promise<ContentEntries> {
    const { reader } = this.#deps
    const { signal, placed } = this.#options
    const entries: ContentEntries = { contentNames: new Set(), ownFiles: [] }
    if (!directory) return entries

    for await (const { name, cid } of linksIn(reader, directory, { signal })) {
      entries.contentNames.add(foldedName(name))
      const entryPath = joinNormalized(path, name)
      const current = await this.#markOf(entryPath)
      if (!current) continue

      if (current.isFolder) {
        await this.folder(entryPath, await reader.get(cid, { signal }))
      } else if (placed.isOwn(current, earlierMarks.get(name))) {
        entries.ownFiles.push({ name, mark: current.mark })
      }
    }

    return entries
  }

  /**
   * Handles the entries of a directory that are not in the content. If removal was requested, removes the ones that an
   * earlier `get` wrote and that are unchanged. Returns the entries that remain.
   */
  async #handleExtraEntries(
    path: string,
    { earlierMarks, contentNames }: { earlierMarks: MarksByName; contentNames: ReadonlySet<string> },
  ): Promise<MarkedFile[]> {
    const remaining: MarkedFile[] = []
    const { entries } = await readFolder(path)

    for (const { name } of entries) {
      if (contentNames.has(foldedName(name)) || isTemporary(name)) continue
      const entryPath = joinNormalized(path, name)
      const current = await this.#markOf(entryPath)
      if (!current) continue

      const isOurs = current.isFolder ? hasNote(this.#deps.table, entryPath) : earlierMarks.get(name) === current.mark
      if (this.#options.remove) {
        if (!isOurs) this.#reportForeign(entryPath)
        const isRemoved = isOurs && (await this.remove(entryPath, current))
        if (isRemoved) continue
      }
      remaining.push({ name, mark: current.mark })
    }

    return remaining
  }

  #reportForeign(path: string): void {
    if (this.foreign.length < fileIoLimits.foreignFilesReportedMax) this.foreign.push(path)
  }

  /** Returns false for a directory that could not be emptied. */
  async remove(path: string, { isFolder }: Mark): Promise<boolean> {
    if (isFolder) return await this.folder(path, undefined)

    await remove(path)
    this.removed++
    return true
  }

  /** Saves the pending table rows. Also checks a random sample of rows, and deletes those whose directory is gone. */
  async end(): Promise<void> {
    const { table, random } = this.#deps
    const from = Buffer.from(random.bytes(8)).toString('hex')
    // The sample grows with the work of this run, so that the cleanup keeps up with it.
    const sampleSize = 2 * this.#folderCount + 10
    for (const [key, value] of table.range({ from, limit: sampleSize })) {
      const stats = await describe(directoryOfRow(value))
      if (!stats?.isDirectory()) this.#unsavedRows.push({ delete: key })
    }

    await this.save()
  }

  async save(): Promise<void> {
    if (this.#unsavedRows.length > 0) await this.#deps.table.write(this.#unsavedRows.splice(0))
  }

  async #queueRows(operations: TableOperation[]): Promise<void> {
    this.#folderCount++
    for (const operation of operations) this.#unsavedRows.push(operation)
    if (this.#unsavedRows.length >= fileIoLimits.folderNotesTogether) await this.save()
  }

  async #markOf(path: string): Promise<Mark | undefined> {
    this.#marksRead++
    // The result is not needed: this call only lets other work run.
    if (this.#marksRead % marksPerTurn === 0) await describe(path)

    this.#options.signal?.throwIfAborted()
    return markAt(path)
  }
}
