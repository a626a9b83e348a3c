// When another machine moves a directory, this moves the mount's ignored files in it too. A file stays where it is if
// its new path is taken, or if no rule would exclude it there.
import { databaseOf } from '../../folders/disk/sqlite/journals.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import type { EntryCache } from './entry-cache.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import { childOf, parentOf } from './paths.ts'
import type { PeerCalls } from './protocol.ts'
import type { Rules } from './rules.ts'

interface LocalMovesDeps {
  peer: PeerCalls
  entries: EntryCache
  local: LocalFiles
  overlay: Overlay
  rules: Rules
}

export class LocalMoves {
  /** Paths that are in use, and will be moved once they are closed. */
  readonly waiting = new Set<string>()
  readonly #deps: LocalMovesDeps
  /**
   * Local directories that the folder lacks and that `follow` has finished with. They are skipped, because asking the
   * peer again where they went is expensive.
   */
  #settled = new Set<string>()
  /** Paths that could not be moved, because their new paths are taken or cannot be created. */
  readonly #blocked = new Set<string>()
  #changes = 0
  #followedChanges = -1

  constructor(deps: LocalMovesDeps) {
    this.#deps = deps
  }

  /** Call this when the folder has changed. Returns true if `follow` has directories to check. */
  async noteChange(): Promise<boolean> {
    this.#changes++
    return (await this.#missingDirectories()).length > 0
  }

  /** Moves the ignored files of moved directories. Call it between commits, after `Rules.read`. */
  async follow(): Promise<void> {
    const { peer, local, overlay, rules } = this.#deps
    const changes = this.#changes
    if (changes === this.#followedChanges && this.waiting.size === 0) return
    const missing = await this.#missingDirectories()
    const places = new Map(missing.length > 0 ? await peer.locate(missing) : [])
    this.waiting.clear()
    for (const directory of missing) {
      const [to = directory, { size }] = [places.get(directory), this.waiting]
      for (const name of to === directory ? [] : local.namesIn(directory)) {
        const [path, target] = [childOf(directory, name), childOf(to, name)]
        if (!rules.ignores(target, local.entryAt(path)?.type === 'folder')) continue
        if (this.#isBusy(path) || this.#isBusy(target)) this.waiting.add(path)
        else if (!local.entryAt(target) && local.move(path, target)) overlay.noteCommit()
        else this.#blocked.add(path)
      }
      if (this.waiting.size === size) this.#settled.add(directory)
    }
    await local.sync()
    this.#followedChanges = changes
  }

  /**
   * True if the move of this path, or of an ancestor, is waiting or blocked. Such a path must not be shared, even
   * though its ignore rule may now match only the destination.
   */
  keepsLocal(path: string): boolean {
    const isLeft = (one: string): boolean =>
      this.waiting.has(one) || (this.#blocked.has(one) && this.#settled.has(parentOf(one)))
    return this.waiting.size + this.#blocked.size > 0 && withAncestors([path]).values().some(isLeft)
  }

  #isBusy(path: string): boolean {
    const { overlay } = this.#deps
    const isChanged = (above: string): boolean => overlay.changed.has(overlay.placeAt(above)!)
    return (
      [path, databaseOf(path) ?? path].some((one) => overlay.isInUse(one)) ||
      withAncestors([parentOf(path)])
        .values()
        .some(isChanged)
    )
  }

  /** The directories of local files that the folder lacks, except ignored ones and those in `#settled`. */
  async #missingDirectories(): Promise<string[]> {
    const { entries, local, rules } = this.#deps
    const [missing, all] = [new Set<string>(), ['']]
    for (const directory of all)
      for (const path of local.directoriesIn(directory).filter((one) => !rules.ignores(one, true))) {
        all.push(path)
        if ((await entries.lookup(path))?.type !== 'folder') missing.add(path)
      }
    this.#settled = this.#settled.intersection(missing)
    // If the parent has disappeared since the last check, it may have been moved, so check its children again.
    for (const path of missing)
      if (missing.has(parentOf(path)) && !this.#settled.has(parentOf(path))) this.#settled.delete(path)
    return [...missing.difference(this.#settled)]
  }
}
