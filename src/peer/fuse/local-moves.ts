// When another machine moves a directory, this moves the mount's ignored files in it too. A file waits while it is in
// use or no rule would exclude it at its new path, and stays for good if that path is taken. Each step is a rename to a
// free path, so after a crash a move is done exactly if its source is gone.
import type { Clock } from '../../base/clock.ts'
import { databaseOf } from '../../folders/disk/sqlite/journals.ts'
import { conflictName } from '../../folders/map/conflict-names.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import type { BatchEntry } from './batch.ts'
import type { DueMoves } from './due-moves.ts'
import type { MountJournal } from './journal.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import type { Rules } from './rules.ts'

interface LocalMovesDeps {
  clock: Clock
  due: DueMoves
  journal: MountJournal
  local: LocalFiles
  overlay: Overlay
  rules: Rules
}

export class LocalMoves {
  /** True if some paths are in use, and will be moved once they are closed. */
  isWaiting = false
  readonly #deps: LocalMovesDeps

  constructor(deps: LocalMovesDeps) {
    this.#deps = deps
  }

  /** True if `follow` has something to check. */
  async hasWork(): Promise<boolean> {
    const { due } = this.#deps
    return due.targets.size > 0 || (await due.isOutdated())
  }

  /** Finishes the moves that a crash has interrupted. Call it before programs can use the mount. */
  async resume(): Promise<void> {
    const { due, rules } = this.#deps
    if (due.targets.size > 0 && (await rules.read()) === undefined) await this.follow()
  }

  /** Moves the ignored files of moved directories. Call it between commits, after `Rules.read`. */
  async follow(): Promise<void> {
    const { due, journal, overlay, rules } = this.#deps
    await due.update()
    await this.#saveProgress()
    await rules.keepLeftBehind(due.targets)
    if (this.#movable().size > 0) {
      // After a crash, an obsolete journal record would overwrite the file that has moved to its path.
      await journal.compact()
      const movable = this.#movable()
      await overlay.whileMoving(new Set(movable.values()), () => this.#carryOut(movable))
    }
    await due.save()
  }

  /**
   * Call it before a batch changes local files. Where the batch itself moves a directory, it moves the local files too,
   * and they must not follow a second time.
   */
  async noteBatch(batch: readonly BatchEntry[]): Promise<void> {
    const { due, journal } = this.#deps
    const isKnown = due.forget(batch.flatMap(({ path, origin }) => (origin?.path === path ? [] : path)))
    // A swap overwrites local files whose bytes then exist only in staged files.
    if (isKnown && batch.some(({ local }) => local)) await journal.sync()
    await due.save()
  }

  /** Returns the moves that can be made now, and gives up those whose targets are taken. */
  #movable(): Map<string, string> {
    const { due, local, rules } = this.#deps
    this.#dropBlocked(due.targets)
    const allowed = [...due.targets].filter(([path, to]) => rules.matches(to, local.entryAt(path)?.type === 'folder'))
    const movable = new Map(allowed.filter((paths) => !paths.some((path) => this.#isBusy(path))))
    this.isWaiting = movable.size < allowed.length
    this.#dropBlocked(movable)
    return movable
  }

  /** Drops the move of a journal whose database stays, and any whose target stays taken or is in a moving directory. */
  #dropBlocked(moves: Map<string, string>): void {
    const { due, local } = this.#deps
    const wasDue = new Set(due.targets.keys())
    const isBlocked = (path: string, target: string): boolean => {
      const database = databaseOf(path) ?? ''
      if (wasDue.has(database) && !moves.has(database)) return true
      if (local.entryAt(target) && !moves.has(target)) return true
      return !withAncestors([parentOf(target)]).isDisjointFrom(wasDue)
    }
    for (let size = -1; size !== moves.size; ) {
      size = moves.size
      for (const [path, target] of moves) if (isBlocked(path, target)) moves.delete(path)
    }
  }

  /** Works in rounds, because a path may be filled only once its own move is no longer on record. */
  async #carryOut(moves: Map<string, string>): Promise<void> {
    const { due, local } = this.#deps
    while (moves.size > 0) {
      const free = [...moves].filter(([, target]) => !moves.has(target))
      if (free.length === 0) await this.#breakCycles(moves)
      for (const [path, target] of free) {
        if (!local.move(path, target)) due.targets.delete(path)
        moves.delete(path)
      }
      await this.#saveProgress()
    }
  }

  /** Renames one entry of each cycle to a conflict copy of its target, which the target's rule excludes too. */
  async #breakCycles(moves: Map<string, string>): Promise<void> {
    const { clock, due, local, rules } = this.#deps
    const unseen = new Map(moves)
    const asides = new Map<string, string>()
    for (const [path, target] of unseen) {
      for (let at = path; unseen.has(at); at = moves.get(at)!) unseen.delete(at)
      moves.delete(path)
      const aside = childOf(parentOf(target), conflictName(nameOf(target), 'a move', clock.nowMs()))
      if (local.entryAt(aside) || !rules.matches(aside, local.entryAt(path)?.type === 'folder')) continue
      asides.set(path, aside)
      due.targets.set(aside, target)
    }
    await due.save()
    for (const [path, aside] of asides) if (local.move(path, aside)) moves.set(aside, due.targets.get(aside)!)
  }

  /** Durably drops the moves whose sources are gone. */
  async #saveProgress(): Promise<void> {
    const { due, local, overlay, rules } = this.#deps
    const gone = [...due.targets.keys()].filter((path) => !local.entryAt(path))
    await local.sync()
    await rules.releaseVacated(new Set(gone.filter((path) => !overlay.isInUse(path))))
    for (const path of gone) due.targets.delete(path)
    await due.save()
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
}
