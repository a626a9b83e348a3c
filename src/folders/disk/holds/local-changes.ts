// Tracks local changes in a receive-only folder. Other machines do not get these changes; they are reported, and can be
// reverted. Held files are reverted in the same way.

import { sentenceOf } from '../../../base/errors.ts'
import type { Turns } from '../../../base/turns.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { DiskStatus, FolderMode, LocalChange, Reverted } from '../../types.ts'
import type { AsidePlaces } from '../apply/aside-places.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import { isSameStat } from '../decide.ts'
import { type Inspected, type Inspector, inUse, isInaccessible } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexChange, parentOf } from '../index/file-index.ts'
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

interface Recorded {
  change: LocalChange['change']
  stat: FileStat | undefined
  /** The size of the shared version that this disk now lacks. */
  sizeBytes: number
}

export class LocalChanges {
  readonly #deps: LocalChangesDeps
  readonly found = new ScanFindings<Recorded>()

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

  record({ path, entry, now }: Inspected): void {
    const shared = entry?.tag === undefined ? undefined : entry.item
    const sizeBytes = shared && shared.type !== 'folder' ? shared.sizeBytes : 0
    if (shared || now)
      this.found.set(path, { change: !shared ? 'added' : now ? 'changed' : 'deleted', stat: now, sizeBytes })
    else this.found.delete(path)
  }

  /**
   * True if the path is unchanged since `record`, so that it need not be read again. Its recorded change is then kept
   * when the current scan ends.
   */
  confirms({ path, now }: Inspected): boolean {
    const recorded = this.found.get(path)
    if (!recorded || !isSameStat(recorded.stat, now)) return false
    this.found.set(path, recorded)
    return true
  }

  /**
   * Moves locally changed and held files into a directory called `name`, and queues the shared versions to be written
   * again. `chosen` limits this to the given paths and their contents.
   */
  async revert(name: string, chosen: readonly string[] | undefined): Promise<Reverted> {
    const { index, inspector, turns, held, storage, root } = this.#deps
    const result: Reverted = { files: 0, savedIn: [], skipped: [] }
    // Reverse order puts a directory after its contents.
    const paths = pathsWithin(new Set([...this.found.keys(), ...held.paths]), chosen)
      .sort()
      .reverse()
    while (paths.length > 0)
      await turns.run(async () => {
        const batch = paths.splice(0, folderLimits.editsAtOnce).filter((path) => this.found.has(path) || held.has(path))
        const inspected = (await inspector.at(batch)).flatMap((each) => (isInaccessible(each) ? [] : [each]))
        const used = await inspector.inUse(inspected)
        // Queue the shared versions first, so that a crash after the move cannot turn a held file into a deletion.
        const early = inspected.filter((one) => held.has(one.path) && !used.has(one.path) && this.#isWritable(one))
        if (early.length > 0) await index.write(early.flatMap((one) => this.#wantedAgain(one)))
        const changes: IndexChange[] = []
        for (const one of inspected)
          try {
            if (used.has(one.path)) throw inUse(one.path)
            if (!this.#isWritable(one))
              throw new FoldersError(
                'FOLDER_PAUSED',
                'it cannot be reverted, because a send-only folder writes no files',
              )
            await this.#clear(one, name, result.savedIn)
            changes.push(...this.#wantedAgain(one), { released: one.path })
            result.files++
          } catch (error) {
            if (result.skipped.length < diskLimits.problemsShown)
              result.skipped.push({ path: one.path, why: sentenceOf(error) })
          }
        await storage.record(changes.flatMap((each) => ('forget' in each ? [storedNothing(root.at(each.forget))] : [])))
        await index.write(changes)
      })
    return result
  }

  #wantedAgain({ path, entry }: Inspected): IndexChange[] {
    const isMissed = entry?.tag !== undefined && !this.#deps.index.wanted(path)
    return [{ forget: path }, ...(isMissed ? [{ wanted: { path, item: entry.item, tag: entry.tag } }] : [])]
  }

  #isWritable({ entry }: Inspected): boolean {
    return this.#deps.mode !== 'send' || entry?.tag === undefined
  }

  async #clear({ path, entry, now, parent, journals }: Inspected, name: string, savedIn: string[]): Promise<void> {
    const { files, root, places, readOnly } = this.#deps
    if (!now || (now.kind === 'folder' && entry?.tag !== undefined && entry.item.type === 'folder')) return
    await readOnly.unlock(parentOf(path), parent)
    if (now.kind === 'folder') return void (await files.removeFolder(root.at(path)))
    for (const each of [path, ...journals.paths]) {
      const directory = await places.save(each, name)
      if (!savedIn.includes(directory)) savedIn.push(directory)
    }
  }
}
