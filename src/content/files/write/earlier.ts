// Removes files that an earlier `get` wrote to a directory and that the content no longer has, for `get --delete`. A
// fingerprint of every written file is recorded, and only files that still match theirs are deleted. Files that the
// user has added, changed or renamed are kept and reported. A fingerprint is called a *mark*, and the table row with
// the marks of one directory is its *note*.
import type { Abortable } from '../../../base/abort.ts'
import type { Random } from '../../../base/random.ts'
import { type Block, sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, Table, TableOperation } from '../../../core/ports.ts'
import { flat, message, row, text } from '../../../core/shapes.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { linksIn } from '../read/list.ts'
import { describe, type Mark, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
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
  /** Remove the files that the content no longer has. If false, only the stored fingerprints are updated. */
  remove: boolean
}

export interface Cleared {
  /** Files and links that were removed. */
  removed: number
  /** Paths that are not in the content but were kept. The length of the list is limited. */
  foreign: string[]
}

const { encode, decode } = message(
  row('note of a folder', {
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** The name of each file, and its fingerprint right after it was written. */
    files: flat('list of files', { name: text('name', limits.nameUnitsMax), mark: text('mark', 64) }, 2 ** 32 - 1),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the saved list of files written to a directory has ${what}`) },
)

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

/** A file's name and fingerprint. */
interface MarkedFile {
  name: string
  mark: string
}

/** The marks in a directory's note, by file name. */
type MarksByName = ReadonlyMap<string, string>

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
  #unsavedRows: TableOperation[] = []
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
    const key = keyOf(path)
    const note = this.#deps.table.get(key)
    const earlierMarks = marksIn(note)

    const { contentNames, ownFiles } = await this.#handleContentEntries(path, directory, earlierMarks)

    const needsListing = this.#options.remove || earlierMarks.size > 0
    const remaining = needsListing ? await this.#handleExtraEntries(path, { earlierMarks, contentNames }) : []
    // Obsolete files that were not removed stay in the note, so that a later `get --delete` can still remove them.
    const obsoleteFiles = remaining.filter(({ name, mark }) => earlierMarks.get(name) === mark)

    const isObsolete = !directory && remaining.length === 0 && note !== undefined
    const isGone = isObsolete && (await removeFolder(path))

    if (isGone) await this.#queueRow({ delete: key })
    else await this.#queueRow({ put: key, value: encode({ path, files: [...ownFiles, ...obsoleteFiles] }) })
    return isGone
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
      } else if (earlierMarks.get(name) === current.mark || placed.has(current)) {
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

      const isOurs = current.isFolder ? this.#hasNote(entryPath) : earlierMarks.get(name) === current.mark
      if (this.#options.remove) {
        if (!isOurs) this.#reportForeign(entryPath)
        const isRemoved = isOurs && (await this.#remove(entryPath, current))
        if (isRemoved) continue
      }
      remaining.push({ name, mark: current.mark })
    }

    return remaining
  }

  #hasNote(path: string): boolean {
    return this.#deps.table.get(keyOf(path)) !== undefined
  }

  #reportForeign(path: string): void {
    if (this.foreign.length < fileIoLimits.foreignFilesReportedMax) this.foreign.push(path)
  }

  /** Returns false for a directory that could not be emptied. */
  async #remove(path: string, { isFolder }: Mark): Promise<boolean> {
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
      const stats = await describe(decode(value).path)
      if (!stats?.isDirectory()) this.#unsavedRows.push({ delete: key })
    }

    await table.write(this.#unsavedRows)
  }

  async #queueRow(operation: TableOperation): Promise<void> {
    this.#folderCount++
    this.#unsavedRows.push(operation)
    if (this.#unsavedRows.length < fileIoLimits.folderNotesTogether) return

    await this.#deps.table.write(this.#unsavedRows)
    this.#unsavedRows = []
  }

  async #markOf(path: string): Promise<Mark | undefined> {
    this.#marksRead++
    // The result is not needed: this call only lets other work run.
    if (this.#marksRead % marksPerTurn === 0) await describe(path)

    this.#options.signal?.throwIfAborted()
    return markAt(path)
  }
}

function marksIn(note: Uint8Array | undefined): MarksByName {
  const files = note ? decode(note).files : []
  return new Map(files.map(({ name, mark }) => [name, mark]))
}

function keyOf(path: string): string {
  return sha256Text(path, 'hex')
}
