// What was changed on a receive-only disk. Other machines do not get these changes; they are reported, and can be reverted.
// Held files are reverted in the same way.

import { sentenceOf } from '../../../base/errors.ts'
import type { Turns } from '../../../base/turns.ts'
import { limits } from '../../../core/limits.ts'
import { FoldersError } from '../../errors.ts'
import type { DiskStatus, FolderMode, LocalChange, Reverted } from '../../types.ts'
import type { AsidePlaces } from '../apply/aside-places.ts'
import { isSameLook } from '../decide.ts'
import { type HeldFiles, pathsWithin } from './held-files.ts'
import { type Change, folderOf, type Memory } from '../index/file-index.ts'
import { inUse, isHidden, type Looked, type Looking } from '../fs/inspector.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import { ScanFindings } from '../reports.ts'
import type { Root } from '../fs/root.ts'
import { type Storage, storedNothing } from '../storage.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

interface LocalChangesDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  places: AsidePlaces
  readOnly: ReadOnlyDirectories
  held: HeldFiles
  storage: Storage
  mode: FolderMode
  turns: Turns
}

interface Recorded {
  change: LocalChange['change']
  seen: Seen | undefined
  /** Of the shared version that this disk now lacks. */
  sizeBytes: number
}

export class LocalChanges {
  readonly #deps: LocalChangesDeps
  readonly found = new ScanFindings<Recorded>()

  constructor(deps: LocalChangesDeps) {
    this.#deps = deps
    deps.memory.onWrite((change) => {
      if ('known' in change) this.found.delete(change.known.path)
      else if ('forget' in change) this.found.delete(change.forget)
    })
  }

  get shown(): LocalChange[] {
    return Array.from(this.found.entries().take(limits.folderProblemsShown), ([path, { change }]) => ({ path, change }))
  }

  /** What the disk lacks of the shared folder because of them. */
  get missing(): DiskStatus['missing'] {
    const missing = { files: 0, bytes: 0 }
    for (const { change, sizeBytes } of this.found.values()) {
      if (change !== 'added') missing.files++
      missing.bytes += sizeBytes
    }
    return missing
  }

  record({ path, known, now }: Looked): void {
    const shared = known?.tag === undefined ? undefined : known.item
    const sizeBytes = shared && shared.type !== 'folder' ? shared.sizeBytes : 0
    if (shared || now)
      this.found.set(path, { change: !shared ? 'added' : now ? 'changed' : 'deleted', seen: now, sizeBytes })
    else this.found.delete(path)
  }

  /** True if the path is as it was recorded, so that it need not be read again. */
  confirms({ path, now }: Looked): boolean {
    const recorded = this.found.get(path)
    if (!recorded || !isSameLook(recorded.seen, now)) return false
    this.found.set(path, recorded)
    return true
  }

  /** Moves local content into a directory called `name`, and has the shared versions written again. */
  async revert(name: string, chosen: readonly string[] | undefined): Promise<Reverted> {
    const { memory, looking, turns, held, storage, root } = this.#deps
    const result: Reverted = { files: 0, savedIn: [], skipped: [] }
    // A directory comes after what is in it.
    const paths = pathsWithin(new Set([...this.found.keys(), ...held.paths]), chosen)
      .sort()
      .reverse()
    while (paths.length > 0)
      await turns.run(async () => {
        const batch = paths.splice(0, limits.folderEditsAtOnce).filter((path) => this.found.has(path) || held.has(path))
        const looked = (await looking.at(batch)).flatMap((each) => (isHidden(each) ? [] : [each]))
        const used = await looking.inUse(looked)
        // First, so that a crash after the move cannot turn a held file into a deletion.
        const early = looked.filter((one) => held.has(one.path) && !used.has(one.path) && this.#isWritable(one))
        if (early.length > 0) await memory.write(early.flatMap((one) => this.#wantedAgain(one)))
        const changes: Change[] = []
        for (const one of looked)
          try {
            if (used.has(one.path)) throw inUse(one.path)
            if (!this.#isWritable(one)) throw new FoldersError('FOLDER_PAUSED', 'a send-only folder writes no files')
            await this.#clear(one, name, result.savedIn)
            changes.push(...this.#wantedAgain(one), { released: one.path })
            result.files++
          } catch (error) {
            if (result.skipped.length < limits.folderProblemsShown)
              result.skipped.push({ path: one.path, why: sentenceOf(error) })
          }
        await storage.record(changes.flatMap((each) => ('forget' in each ? [storedNothing(root.at(each.forget))] : [])))
        await memory.write(changes)
      })
    return result
  }

  #wantedAgain({ path, known }: Looked): Change[] {
    const isMissed = known?.tag !== undefined && !this.#deps.memory.wanted(path)
    return [{ forget: path }, ...(isMissed ? [{ wanted: { path, item: known.item, tag: known.tag } }] : [])]
  }

  #isWritable({ known }: Looked): boolean {
    return this.#deps.mode !== 'send' || known?.tag === undefined
  }

  async #clear({ path, known, now, parent, journals }: Looked, name: string, savedIn: string[]): Promise<void> {
    const { files, root, places, readOnly } = this.#deps
    if (!now || (now.kind === 'folder' && known?.tag !== undefined && known.item.type === 'folder')) return
    await readOnly.unlock(folderOf(path), parent)
    if (now.kind === 'folder') return void (await files.removeFolder(root.at(path)))
    for (const each of [path, ...journals.paths]) {
      const directory = await places.save(each, name)
      if (!savedIn.includes(directory)) savedIn.push(directory)
    }
  }
}
