// Removes files that an earlier `get` wrote to a directory and that the content no longer has, for `get --delete`, and
// brings the directory's records up to date. Files that are the user's (ownership.ts) are kept and reported.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader, TableOperation } from '../../../core/ports.ts'
import { fileIoLimits } from '../limits.ts'
import { linksIn } from '../read/list.ts'
import { describe, type Mark, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
import type { FolderModes } from './folder-modes.ts'
import type { ClaimsByName } from './folder-notes.ts'
import type { Mirror } from './mirror.ts'
import { foldedName, joinNormalized } from './names.ts'
import type { PlacedFiles } from './placed.ts'
import { isTemporary, removeLeftovers } from './temporary.ts'

export interface EarlierDeps {
  reader: BlockReader
  mirror: Mirror
}

export interface EarlierOptions extends Abortable {
  /** The files that this `get` wrote, excluding those that it found already present or that have changed since. */
  placed: PlacedFiles
  /** Opens the read-only directories of earlier gets. The caller restores their modes. */
  modes?: FolderModes
  /** Remove the files that the content no longer has. If false, only the records are updated. */
  remove: boolean
  /** The paths of the content that could not be written. */
  skipped?: ReadonlySet<string>
}

export interface Cleared {
  /** Files and links that were removed. */
  removed: number
  /** Paths that are not in the content but were kept. The length of the list is limited. */
  foreign: string[]
}

/**
 * Call after `get` has written the whole directory `root`. Records each file. With `options.remove`, also deletes the
 * files of potluck's that are not part of `root`.
 */
export async function clearEarlier(deps: EarlierDeps, root: Block, options: EarlierOptions): Promise<Cleared> {
  const run = new Clearing(deps, options)
  await run.folder(deps.mirror.top, root)
  await run.end()
  const { removed, foreign } = run
  return { removed, foreign }
}

/** Removes one entry as far as it is potluck's. Whatever is the user's stays, and with it the directory around it. */
export async function clearEntry(
  deps: EarlierDeps,
  path: string,
  options: Omit<EarlierOptions, 'remove'>,
): Promise<Cleared> {
  const run = new Clearing(deps, { ...options, remove: true })
  await run.removeIfOwn(path)
  await run.save()
  const { removed, foreign } = run
  return { removed, foreign }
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
   * Updates the records of a directory tree, and removes its obsolete files if that was requested. `directory` is
   * undefined if the content no longer has this directory. Returns true if the directory itself was removed.
   */
  async folder(path: string, directory: Block | undefined): Promise<boolean> {
    const { reader, mirror } = this.#deps
    const { signal, modes, skipped } = this.#options
    await modes?.lift(path)
    if (!directory) await removeLeftovers(path)

    const earlier = mirror.claimsIn(path)
    const claims: ClaimsByName = new Map()
    const contentNames = new Set<string>()
    const subdirectories: { path: string; cid: CID }[] = []

    for await (const { name, cid } of directory ? linksIn(reader, directory, { signal }) : []) {
      // Earlier releases wrote a name that is not UTF-8 with replacement characters.
      contentNames.add(name.toWellFormed())
      const entryPath = joinNormalized(path, name)
      const current = skipped?.has(entryPath) ? undefined : await this.#markOf(entryPath)

      if (current?.isFolder) subdirectories.push({ path: entryPath, cid })
      else if (current) {
        const earlierClaims = await mirror.completed(entryPath, earlier.get(name) ?? [], { signal })
        claims.set(name, this.#options.placed.claimsAfterRun(current, cid, earlierClaims))
      }
    }

    // Obsolete files that were not removed stay in the note, so that a later `get --delete` can still remove them.
    const needsListing = this.#options.remove || earlier.keys().some((name) => !claims.has(name))
    for (const name of needsListing ? await this.#clearExtraEntries(path, contentNames) : []) {
      if (!claims.has(name)) claims.set(name, earlier.get(name) ?? [])
    }

    for (const { path, cid } of subdirectories) await this.folder(path, await reader.get(cid, { signal }))

    const isGone = !directory && (await removeFolder(path))
    await this.#queueRows(mirror.noteRows(path, isGone ? undefined : claims))
    return isGone
  }

  /** If removal was requested, removes the entries that are not in the content. Returns the remaining names. */
  async #clearExtraEntries(path: string, contentNames: ReadonlySet<string>): Promise<string[]> {
    const remaining: string[] = []
    const { entries, misnamed } = await readFolder(path)
    if (this.#options.remove) for (const name of misnamed) this.#reportForeign(joinNormalized(path, name))

    // A disk may list an entry of the content in another case or Unicode form.
    const unlisted = contentNames.difference(new Set(entries.map(({ name }) => name)))
    const respelled = new Set(unlisted.values().map(foldedName))

    for (const { name } of entries) {
      const isExtra = !contentNames.has(name) && !respelled.has(foldedName(name)) && !isTemporary(name)
      const isRemoved = isExtra && this.#options.remove && (await this.removeIfOwn(joinNormalized(path, name)))
      if (!isRemoved) remaining.push(name)
    }

    return remaining
  }

  /** Returns true if the path is free afterwards. */
  async removeIfOwn(path: string): Promise<boolean> {
    const { mirror } = this.#deps
    const { signal } = this.#options
    const current = await this.#markOf(path)
    if (!current) return true
    if (current.isFolder && (await mirror.hasWrittenTo(path, { signal }))) return await this.folder(path, undefined)

    if ((await mirror.ownMarkAt(path, { signal })) === undefined) {
      this.#reportForeign(path)
      return false
    }

    await remove(path)
    this.removed++
    return true
  }

  #reportForeign(path: string): void {
    if (this.foreign.length < fileIoLimits.foreignFilesReportedMax) this.foreign.push(path)
  }

  /** Saves the pending table rows, and deletes some whose directory is gone. */
  async end(): Promise<void> {
    // The sample grows with the work of this run, so that the cleanup keeps up with it.
    const sampleSize = 2 * this.#folderCount + 10
    for (const row of await this.#deps.mirror.obsoleteRows(sampleSize)) this.#unsavedRows.push(row)

    await this.save()
  }

  async save(): Promise<void> {
    if (this.#unsavedRows.length > 0) await this.#deps.mirror.write(this.#unsavedRows.splice(0))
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
