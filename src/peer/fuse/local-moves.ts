// When another machine moves a directory, this moves the mount's *local* files in it too. Those are the ignored files,
// which exist only on this machine. A file whose new path is taken is not moved; one that is in use is moved later.
//
// `due.targets` is the durable list of the moves that remain. Each step is a rename to a free path, so after a crash a
// move is done exactly if its source is gone. folders/moves/plan.ts orders the moves into rounds, whose targets are
// free, and cycles, whose entries want each other's paths.
import type { Clock } from '../../base/clock.ts'
import { conflictName } from '../../folders/map/conflict-names.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import {
  companionsOf,
  type Follower,
  type FollowerMove,
  type MoveOrder,
  orderMoves,
  planMoves,
} from '../../folders/moves/plan.ts'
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
    if (due.targets.size === 0) return

    const whyUnreadable = await rules.read()
    if (whyUnreadable === undefined) await this.follow()
  }

  /** Moves the ignored files of moved directories. Call it between commits, after `Rules.read`. */
  async follow(): Promise<void> {
    const { due, journal, overlay, rules } = this.#deps

    // Find the new moves, and drop those that are done.
    await due.update()
    await this.#saveProgress()

    // An ignore rule may match only a file's new path. Keep the file ignored at its old path until it has moved.
    await rules.keepLeftBehind(due.targets)

    const firstPlan = this.#planAndDropBlocked()
    if (targetsOf(firstPlan).size > 0) {
      // After a crash, an obsolete journal record would overwrite the file that has moved to its path.
      await journal.compact()

      // Plan again, since a program may have opened a file meanwhile.
      const plan = this.#planAndDropBlocked()
      await overlay.whileMoving(targetsOf(plan), () => this.#carryOut(plan))
    }

    await due.save()
  }

  /**
   * Call it before a batch (the changes that programs have made in the mount) is committed. If a program has moved a
   * directory, the batch moves its local files too, and they must not follow a second time.
   */
  async noteBatch(batch: readonly BatchEntry[]): Promise<void> {
    const { due, journal } = this.#deps

    // Forget the moves out of each directory that a program has created, deleted or replaced by a move.
    const replaced = batch.filter((entry) => !isEditInPlace(entry))
    const hasReplacedDirectory = due.forget(replaced.map(({ path }) => path))

    // The batch may then overwrite local files that it also moves, as when two directories swap paths. Their bytes would
    // exist only in the journal's copies, so make those durable first.
    const mayOverwriteLocalFiles = hasReplacedDirectory && batch.some(({ local }) => local)
    if (mayOverwriteLocalFiles) await journal.sync()

    await due.save()
  }

  /** Returns the moves that can be made now. Gives up those whose targets are taken, and updates `isWaiting`. */
  #planAndDropBlocked(): MoveOrder {
    const { due } = this.#deps
    const plan = planMoves(Array.from(due.targets, ([path, target]) => this.#observe({ path, target })))

    for (const [path, obstacle] of plan.staying) {
      if (obstacle === 'taken') due.targets.delete(path)
    }
    this.isWaiting = plan.staying.values().some((obstacle) => obstacle === 'in use')

    return plan
  }

  #observe({ path, target }: FollowerMove): Follower {
    const { local, overlay, rules } = this.#deps
    const type = local.entryAt(path)?.type
    // A companion is a file that SQLite would pair with this one: a journal, or a journal's database.
    const companions = companionsOf({ path, target })

    return {
      path,
      target,
      isFile: type === 'file',
      isTargetIgnored: rules.matches(target, type === 'folder'),
      isTargetOccupied: local.entryAt(target) !== undefined,
      isImmovable: false,
      isInUse: this.#isBusy(path) || this.#isBusy(target) || companions.some((other) => overlay.isInUse(other)),
      hasCompanion: companions.some((other) => local.entryAt(other)),
    }
  }

  async #carryOut({ rounds, cycles }: MoveOrder): Promise<void> {
    await this.#moveInRounds(rounds)
    if (cycles.length === 0) return

    const chains = await this.#breakCycles(cycles)
    await this.#saveProgress()
    await this.#moveInRounds(orderMoves(chains).rounds)
  }

  /** Saves after each round, because a path may be filled only once its own move is no longer on record. */
  async #moveInRounds(rounds: MoveOrder['rounds']): Promise<void> {
    const { due, local } = this.#deps

    for (const round of rounds) {
      for (const { path, target } of round) {
        const isMoved = local.move(path, target)
        if (!isMoved) due.targets.delete(path)
      }
      await this.#saveProgress()
    }
  }

  /**
   * Turns each cycle into a chain, and returns the moves that remain. To swap `a` and `b`, it renames `a` to a
   * temporary path. Then `b` can move to `a`, and the temporary path to `b`. That path has the name of a conflict copy
   * of `b`, so that the rule that ignores `b` ignores it too.
   */
  async #breakCycles(cycles: MoveOrder['cycles']): Promise<FollowerMove[]> {
    const { clock, due, local, rules } = this.#deps

    // Save the move out of each temporary path before anything is moved there, so that it is finished after a crash.
    const temporaryPaths = new Map<FollowerMove, string>()
    for (const cycle of cycles) {
      const first = cycle[0]!
      const temporaryPath = childOf(parentOf(first.target), conflictName(nameOf(first.target), 'a move', clock.nowMs()))
      const isFolder = local.entryAt(first.path)?.type === 'folder'
      // The temporary path must be free and ignored. Otherwise this cycle is not broken.
      const isUsable = !local.entryAt(temporaryPath) && rules.matches(temporaryPath, isFolder)
      if (!isUsable) continue

      temporaryPaths.set(first, temporaryPath)
      due.targets.set(temporaryPath, first.target)
    }
    await due.save()

    const remaining = cycles.flatMap((cycle) => cycle.slice(1))
    for (const [{ path, target }, temporaryPath] of temporaryPaths) {
      const isMoved = local.move(path, temporaryPath)
      if (isMoved) remaining.push({ path: temporaryPath, target })
    }
    return remaining
  }

  /** Durably drops the moves whose sources are gone. */
  async #saveProgress(): Promise<void> {
    const { due, local, overlay, rules } = this.#deps
    const gone = [...due.targets.keys()].filter((path) => !local.entryAt(path))

    await local.sync()
    // The old paths need not stay ignored any longer, so shared files can use them again.
    await rules.releaseVacated(new Set(gone.filter((path) => !overlay.isInUse(path))))

    for (const path of gone) due.targets.delete(path)
    await due.save()
  }

  /** True if a path is in use, or if a directory above it has a change that is not committed yet. */
  #isBusy(path: string): boolean {
    const { overlay } = this.#deps
    if (overlay.isInUse(path)) return true

    const ancestors = withAncestors([parentOf(path)])
    const hasUncommittedChange = (directory: string): boolean => overlay.changed.has(overlay.placeAt(directory)!)
    return ancestors.values().some(hasUncommittedChange)
  }
}

/** True if the entry changes an item that the folder already has at the same path. */
function isEditInPlace({ path, origin }: BatchEntry): boolean {
  return origin?.path === path
}

function targetsOf({ rounds, cycles }: MoveOrder): Set<string> {
  const moves = [...rounds, ...cycles].flat()
  return new Set(moves.map(({ target }) => target))
}
