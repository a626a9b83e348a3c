// Prepares the directories that files are about to be written into: it makes missing ones, unlocks read-only ones, and
// never follows a link.
import type { Clock } from '../../../base/clock.ts'
import type { Turns } from '../../../base/turns.ts'
import { times } from '../../../core/times.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { foldedName } from '../../../content/files/write/names.ts'
import { FoldersError } from '../../errors.ts'
import { itemOf } from '../decide.ts'
import { type Change, folderOf, type Memory } from '../index/file-index.ts'
import { isDeep, isHidden, type Looking } from '../fs/inspector.ts'
import { nameTaken } from './placer.ts'
import type { ReadOnlyDirectories } from './read-only.ts'
import type { Root } from '../fs/root.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

interface ParentsDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  readOnly: ReadOnlyDirectories
  turns: Turns
  clock: Clock
}

interface Made {
  path: string
  seen: Seen
}

export class Parents {
  readonly #deps: ParentsDeps
  /** Directories that were ready a moment ago. */
  readonly #ready = new Map<string, Promise<void>>()
  /** Directories that are being looked at or made. */
  readonly #making = new Map<string, Promise<void>>()
  /** For one of those, a deep directory in it that waits for it. */
  readonly #below = new Map<string, string>()
  /** Waiting directories that were made and recorded with one above them. */
  readonly #madeAhead = new Set<string>()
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
    const make = async (): Promise<void> => {
      this.#below.delete(folderOf(folder))
      if (!this.#madeAhead.delete(folder)) await this.#make(folder)
    }
    const made = (above ? above.then(make, make) : make()).finally(() => this.#making.delete(folder))
    if (above && isDeep(folder)) this.#below.set(folderOf(folder), folder)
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
    const { files, root, looking, memory, readOnly } = this.#deps
    const [looked] = folder === '' ? [] : await looking.at([folder])
    if (!looked) return
    if (isHidden(looked)) throw new FoldersError('FOLDER_PAUSED', looked.why)
    if (looked.now?.kind === 'folder') return await readOnly.unlock(folder, looked.now)
    if (looked.now)
      throw new FilesError('TARGET_EXISTS', `'${folder}' should be a directory, but is not one on this machine`)
    await this.need(folderOf(folder))
    if (looked.isTaken) await this.#respell(folder)
    else if (!(await files.makeFolder(root.at(folder)))) {
      // What has come there meanwhile may be a link, or another spelling of the name.
      if (isRetry) throw nameTaken(folder)
      return await this.#make(folder, true)
    }
    const seen = await files.look(root.at(folder))
    if (!seen || memory.get(folder)?.seen.mark === seen.mark) return
    const chain = seen.kind === 'folder' && !looked.isTaken ? await this.#makeChainIn(folder) : []
    // If it is to go again before its own turn comes, it must be known that it is there.
    await memory.write([{ path: folder, seen }, ...chain].map((made) => this.#rowOf(made, looked.volume)))
    for (const { path } of chain) this.#madeAhead.add(path)
  }

  /**
   * Makes the chain that waits below a new directory. That is empty, so the levels need no check and no commit of their own. The
   * chain ends at anything unexpected, which `#make` then examines.
   */
  async #makeChainIn(top: string): Promise<Made[]> {
    const { files, root, memory } = this.#deps
    const chain: Made[] = []
    for (let path = this.#below.get(top); path !== undefined && !memory.get(path); path = this.#below.get(path)) {
      const place = root.at(path)
      const seen = await files
        .makeFolder(place)
        .then((isNew) => (isNew ? files.look(place) : undefined))
        .catch(() => undefined)
      if (seen?.kind !== 'folder') break
      chain.push({ path, seen })
    }
    return chain
  }

  #rowOf({ path, seen }: Made, volume: Capabilities): Change {
    const item = itemOf(undefined, seen, undefined, volume)
    return { known: { path, tag: undefined, item, seen, isMount: false, receivedAtMs: this.#deps.clock.nowMs() } }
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
