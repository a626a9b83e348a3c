// Prepares the directories that files are about to be written into: it makes missing ones, unlocks read-only ones, and
// never follows a link.
import type { Clock } from '../../base/clock.ts'
import type { Turns } from '../../base/turns.ts'
import { times } from '../../core/times.ts'
import { FilesError } from '../../files/errors.ts'
import { foldedName } from '../../files/write/names.ts'
import { FoldersError } from '../errors.ts'
import { itemOf } from './decide.ts'
import { folderOf, type Memory } from './known.ts'
import { isHidden, type Looking } from './looking.ts'
import { nameTaken } from './placing.ts'
import type { ReadOnlyDirectories } from './read-only.ts'
import type { Root } from './root.ts'
import type { UserFiles } from './user-files.ts'

export interface ParentsDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  readOnly: ReadOnlyDirectories
  turns: Turns
  clock: Clock
}

export class Parents {
  readonly #deps: ParentsDeps
  /** Directories that were ready a moment ago. */
  readonly #ready = new Map<string, Promise<void>>()
  /** Directories that are being looked at or made. */
  readonly #making = new Map<string, Promise<void>>()
  #readySinceMs = Number.NEGATIVE_INFINITY

  constructor(deps: ParentsDeps) {
    this.#deps = deps
  }

  /** Makes a directory and those above it, and makes it writable. A link in the place of one would lead elsewhere. */
  need(folder: string): Promise<void> {
    const { clock } = this.#deps
    if (clock.monotonicMs() - this.#readySinceMs > times.folderQuietMs) {
      this.#ready.clear()
      this.#readySinceMs = clock.monotonicMs()
    }
    const known = this.#ready.get(folder) ?? this.#making.get(folder)
    if (known) return known
    // Each of a chain of new directories would otherwise look at all the missing ones above it.
    const above = this.#making.get(folderOf(folder))
    const make = (): Promise<void> => this.#make(folder)
    const made = (above ? above.then(make, make) : make()).finally(() => this.#making.delete(folder))
    for (const all of [this.#ready, this.#making]) all.set(folder, made)
    return made
  }

  /** A directory that the folder has deleted may have stayed for these files. True if one is now to be removed again. */
  async listLeftBehind(removed: readonly { path: string }[]): Promise<boolean> {
    const { memory, turns } = this.#deps
    const isLeft = (path: string): boolean => {
      const known = memory.get(path)
      return known?.item.type === 'folder' && known.tag === undefined && !memory.wanted(path)
    }
    const gone = removed.filter(({ path }) => !memory.get(path))
    const left = [...new Set(gone.map(({ path }) => folderOf(path)))].filter(isLeft)
    if (left.length === 0) return false
    await turns.run(() =>
      memory.write(left.filter(isLeft).map((path) => ({ wanted: { path, item: undefined, tag: undefined } }))),
    )
    return true
  }

  /** Gives read-only directories their modes back. No file may be on its way. */
  async release(): Promise<void> {
    const { readOnly, looking, turns } = this.#deps
    if (readOnly.paths.length === 0) return
    this.#ready.clear()
    await turns.run(async () => {
      const looked = await looking.at(readOnly.paths)
      await Promise.all(looked.map((each) => (isHidden(each) ? undefined : readOnly.lock(each.path, each.now))))
    })
  }

  async #make(folder: string, isRetry = false): Promise<void> {
    const { files, root, looking, memory, readOnly, clock } = this.#deps
    const [looked] = folder === '' ? [] : await looking.at([folder])
    if (!looked) return
    if (isHidden(looked)) throw new FoldersError('FOLDER_PAUSED', looked.why)
    if (looked.now?.kind === 'folder') return await readOnly.unlock(folder, looked.now)
    if (looked.now) throw new FilesError('TARGET_EXISTS', `'${folder}' is no folder on this machine, and shall be one`)
    await this.need(folderOf(folder))
    if (looked.isTaken) await this.#respell(folder)
    else if (!(await files.makeFolder(root.at(folder)))) {
      // What has come there meanwhile may be a link, or another spelling of the name.
      if (isRetry) throw nameTaken(folder)
      return await this.#make(folder, true)
    }
    const seen = await files.look(root.at(folder))
    if (!seen || memory.get(folder)?.seen.mark === seen.mark) return
    // If it is to go again before its own turn comes, it must be known that it is there.
    const item = itemOf(undefined, seen, undefined, looked.volume)
    const receivedAtMs = clock.nowMs()
    await memory.write([{ known: { path: folder, tag: undefined, item, seen, isMount: false, receivedAtMs } }])
  }

  /** A directory was renamed by case alone, and the old one has stayed for ignored files such as `.DS_Store`. */
  async #respell(folder: string): Promise<void> {
    const { files, root, memory } = this.#deps
    const old = memory.in(folderOf(folder)).find(({ path }) => foldedName(path) === foldedName(folder))
    if (!old || old.tag !== undefined || memory.wanted(old.path)) throw nameTaken(folder)
    await files.rename(root.at(old.path), root.at(folder))
    await memory.write([{ forget: old.path }])
  }
}
