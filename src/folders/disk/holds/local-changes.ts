// Tracks local changes in a receive-only folder. Other machines do not get these changes; they are reported, and can be
// reverted. Held files, which are neither shared nor overwritten until the user decides, are reverted in the same way,
// also in other kinds of folder.

import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Turns } from '../../../base/turns.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { DiskStatus, FolderMode, LocalChange, Reverted } from '../../types.ts'
import type { AsidePlaces } from '../apply/aside-places.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import { isSameStat } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { type Inspector, inUse } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { ScanFindings } from '../reports.ts'
import { type Storage, storedNothing } from '../storage.ts'
import { type HeldFiles, pathsWithin } from './held-files.ts'

interface LocalChangesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  places: AsidePlaces
  readOnly: ReadOnlyDirectories
  held: HeldFiles
  storage: Storage
  mode: FolderMode
  turns: Turns
}

interface RecordedChange {
  change: LocalChange['change']
  stat: FileStat | undefined
  /** The size of the shared version that this disk now lacks. */
  sizeBytes: number
}

export class LocalChanges {
  readonly #deps: LocalChangesDeps
  /** The local changes, by path. A full scan drops those that it does not set again. */
  readonly found = new ScanFindings<RecordedChange>()

  constructor(deps: LocalChangesDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('entry' in change) this.found.delete(change.entry.path)
      else if ('forget' in change) this.found.delete(change.forget)
    })
  }

  get shown(): LocalChange[] {
    return Array.from(this.found.entries().take(diskLimits.problemsShown), ([path, { change }]) => ({ path, change }))
  }

  /** The shared files that this disk lacks because of local changes. */
  get missing(): DiskStatus['missing'] {
    const missing = { files: 0, bytes: 0 }
    for (const { change, sizeBytes } of this.found.values()) {
      if (change !== 'added') missing.files++
      missing.bytes += sizeBytes
    }
    return missing
  }

  record({ path, entry, diskStat }: Inspected): void {
    const sharedItem = isShared(entry) ? entry.item : undefined
    if (sharedItem) {
      const sizeBytes = sharedItem.type === 'folder' ? 0 : sharedItem.sizeBytes
      this.found.set(path, { change: diskStat ? 'changed' : 'deleted', stat: diskStat, sizeBytes })
    } else if (diskStat) {
      this.found.set(path, { change: 'added', stat: diskStat, sizeBytes: 0 })
    } else {
      this.found.delete(path)
    }
  }

  /**
   * True if the path is unchanged since `record`, so that it need not be read again. Its recorded change is then kept
   * when the current scan ends.
   */
  confirms({ path, diskStat }: Inspected): boolean {
    const recorded = this.found.get(path)
    if (!recorded || !isSameStat(recorded.stat, diskStat)) return false

    // Setting the change again keeps it beyond the end of the scan.
    this.found.set(path, recorded)
    return true
  }

  /**
   * Moves locally changed and held files into a directory called `directoryName`, and queues the shared versions to be
   * written again. `chosen` limits this to the given paths and their contents.
   */
  async revert(directoryName: string, chosen: readonly string[] | undefined): Promise<Reverted> {
    const { turns, held } = this.#deps
    const result: Reverted = { files: 0, savedIn: [], skipped: [] }

    const changed = new Set([...this.found.keys(), ...held.paths])
    // Reverse order puts a directory after its contents.
    const paths = pathsWithin(changed, chosen).sort().reverse()
    for (const batch of chunksOf(paths, folderLimits.editsAtOnce)) {
      await turns.run(() => this.#revertBatch(batch, directoryName, result))
    }

    return result
  }

  /** Reverts those paths that are still changed or held, and adds the outcome to `result`. */
  async #revertBatch(paths: readonly string[], directoryName: string, result: Reverted): Promise<void> {
    const { index, inspector, held, storage, root } = this.#deps
    const stillChanged = paths.filter((path) => this.found.has(path) || held.has(path))
    const inspected = await inspector.at(stillChanged)
    const accessible = inspected.filter((each): each is Inspected => !isInaccessible(each))
    const pathsInUse = await inspector.inUse(accessible)

    // Queue the shared versions first, so that a crash after the move cannot turn a held file into a deletion.
    const heldFiles = accessible.filter(
      (file) => held.has(file.path) && !pathsInUse.has(file.path) && this.#canRevert(file),
    )
    if (heldFiles.length > 0) await index.write(heldFiles.flatMap((file) => this.#changesToRequeue(file)))

    // Move the local files away. This queues every reverted path, whether or not it was queued above.
    const changes: IndexChange[] = []
    for (const file of accessible) {
      const { path } = file
      try {
        if (pathsInUse.has(path)) throw inUse(path)
        if (!this.#canRevert(file))
          throw new FoldersError('FOLDER_PAUSED', 'it cannot be reverted, because a send-only folder writes no files')

        await this.#moveAway(file, directoryName, result.savedIn)
        changes.push(...this.#changesToRequeue(file), { released: path })
        result.files++
      } catch (error) {
        if (result.skipped.length < diskLimits.problemsShown) result.skipped.push({ path, why: sentenceOf(error) })
      }
    }

    // The store must no longer read blocks from the files that were moved away.
    const forgotten = changes.filter((change) => 'forget' in change)
    await storage.record(forgotten.map(({ forget }) => storedNothing(root.at(forget))))
    await index.write(changes)
  }

  /** Drops a path from the index, and queues its shared version to be written again. */
  #changesToRequeue({ path, entry }: Inspected): IndexChange[] {
    const changes: IndexChange[] = [{ forget: path }]
    if (isShared(entry) && !this.#deps.index.wanted(path))
      changes.push({ wanted: { path, item: entry.item, tag: entry.tag } })
    return changes
  }

  /** A send-only folder writes no files, so it cannot bring a shared version back. */
  #canRevert({ entry }: Inspected): boolean {
    return this.#deps.mode !== 'send' || !isShared(entry)
  }

  /** Saves a local file and its journals, and adds their directory to `savedIn`. Removes an empty local directory. */
  async #moveAway(
    { path, entry, diskStat, parent, journals }: Inspected,
    directoryName: string,
    savedIn: string[],
  ): Promise<void> {
    const { files, root, places, readOnly } = this.#deps
    const isSharedDirectory = diskStat?.kind === 'folder' && isShared(entry) && entry.item.type === 'folder'
    if (!diskStat || isSharedDirectory) return

    await readOnly.unlock(parentOf(path), parent)
    if (diskStat.kind === 'folder') {
      await files.removeFolder(root.at(path))
      return
    }

    for (const each of [path, ...journals.paths]) {
      const directory = await places.save(each, directoryName)
      if (!savedIn.includes(directory)) savedIn.push(directory)
    }
  }
}

/** True if an index entry describes a version from the shared folder. Only those have a version tag. */
function isShared(entry: IndexEntry | undefined): entry is IndexEntry & { tag: string } {
  return entry?.tag !== undefined
}
