// Applies a remote rename of a directory with one `rename` call, so that its files never leave the folder and programs
// keep their working directories. An inexact match is harmless: the puller afterwards corrects whatever differs.
//
// The rename arrives in the index's queue as removals at the old paths and writes at the new ones. `follow` matches
// sample files of the two, checks that a rename is safe, records its intent, renames, and updates the index.
// A queued change is a `Wanted`: the item that a path should have. One without an `item` is a removal.

import { Breaks } from '../../../../base/breaks.ts'
import { logged } from '../../../../base/failures.ts'
import type { Parents } from '../../apply/parents.ts'
import { parentOf } from '../../index/file-index.ts'
import type { DirectoryMove } from '../../index/rows.ts'
import { diskLimits } from '../../limits.ts'
import type { DiskParts } from '../../parts.ts'
import { storedNothing } from '../../storage.ts'
import { DirectoryMoveFinder } from './directory-move-finder.ts'
import { DirectoryMoveSafety, type IsBusy } from './directory-move-safety.ts'
import {
  arrivalChanges,
  departureChanges,
  entriesBelow,
  entriesOf,
  isRemoval,
  type MovedEntry,
} from './moved-entries.ts'

export interface DirectoryMovesDeps extends DiskParts {
  /**
   * Called when a directory may have been moved without an update of the index. Nothing may be scanned before `finish`
   * succeeds.
   */
  onUnrecorded: () => void
  /** Called for a locally changed path, which must be scanned before it can be written. */
  onChanged: (path: string) => void
}

export class DirectoryMoves {
  readonly #deps: DirectoryMovesDeps
  readonly #finder: DirectoryMoveFinder
  readonly #safety: DirectoryMoveSafety
  #hasNewRemovals = true

  constructor(deps: DirectoryMovesDeps) {
    this.#deps = deps
    this.#finder = new DirectoryMoveFinder(deps)
    this.#safety = new DirectoryMoveSafety(deps)

    deps.index.onWrite((change) => {
      if ('wanted' in change && isRemoval(change.wanted)) this.#hasNewRemovals = true
    })
  }

  /**
   * Finds renamed directories among the queued changes, and renames them on disk where that is safe. Does nothing
   * unless removals were queued since the last call. Throws if a directory was moved but the index was not updated.
   */
  async follow(parents: Pick<Parents, 'need'>, isBusy: IsBusy): Promise<void> {
    if (!this.#hasNewRemovals) return
    this.#hasNewRemovals = false

    const guessedMoves = await this.#finder.find()
    const moves = await this.#finder.withRecordedTargets(guessedMoves)

    // A move that must be divided appends the moves of its subdirectories, which this loop then visits.
    for (const move of moves) {
      if (await this.#mustDivide(move)) {
        for (const inner of this.#subdirectories(move)) moves.push(inner)
        continue
      }
      if (isBusy(move.to)) continue

      // Without the parent the move fails, and the files are written one by one instead.
      await parents.need(parentOf(move.to)).catch(() => {})

      const isMoved = await this.#carryOut(move, isBusy).catch((error: unknown) => {
        this.#deps.onUnrecorded()
        throw error
      })

      // Entries that were left behind at the old paths have moved too, so shared files may use those paths again.
      if (isMoved) await this.#deps.exclusions.releaseBelow(move.from)
    }
  }

  /**
   * True if the subdirectories must be moved separately: the target is indexed, as after the first part of a large
   * rename, or there are too many entries for one index write (`diskLimits.originsKept`).
   */
  async #mustDivide({ from, to }: DirectoryMove): Promise<boolean> {
    const { index, clock } = this.#deps
    if (index.get(to)) return true
    // Each entry of a moved directory is queued for removal, so a short queue rules out a large directory.
    const queuedRemovalsAndDirectories = index.missing.others
    if (queuedRemovalsAndDirectories <= diskLimits.originsKept) return false

    const breaks = new Breaks(clock)
    let count = 0
    for (const _ of entriesBelow(index, from)) {
      count++
      if (count >= diskLimits.originsKept) return true
      await breaks.due()
    }
    return false
  }

  /** The moves of those subdirectories that the target has or will get. */
  *#subdirectories({ from, to }: DirectoryMove): Generator<DirectoryMove> {
    const { index } = this.#deps

    for (const { path } of index.in(from).filter(({ item }) => item.type === 'folder')) {
      const target = to + path.slice(from.length)
      const latest = index.wanted(target) ?? index.get(target)
      if (latest?.item?.type === 'folder') yield { from: path, to: target }
    }
  }

  /** True if the directory was renamed. */
  #carryOut(move: DirectoryMove, isBusy: IsBusy): Promise<boolean> {
    const { files, index, root, turns } = this.#deps

    return turns.run(async () => {
      const breaks = new Breaks(this.#deps.clock)
      const entries: MovedEntry[] = []
      for (const entry of entriesOf(index, move).take(diskLimits.originsKept + 1)) {
        entries.push(entry)
        await breaks.due()
      }

      // An error counts as unsafe, and the files are then moved one by one.
      const isSafe = await this.#safety.isSafe(move, entries, isBusy).catch(() => false)
      if (!isSafe) return false

      // Record the intent first, or a crash would make the move look like the user's own.
      await index.write([{ moving: move }])
      await files.rename(root.at(move.from), root.at(move.to)).catch(logged(this.#deps.log, 'move a directory'))

      // Files that the user has deleted are still indexed while the sharing of their deletion is delayed.
      const deleted = entries.filter(({ entry }) => this.#deps.deletions.delayed.has(entry.path))
      await this.finish(entries)
      // Have those files scanned at their new paths. They are missing there, but no watcher event says so.
      for (const { newPath } of deleted) this.#deps.onChanged(newPath)

      // `finish` has removed the old entry if the rename happened.
      return !index.get(move.from)
    })
  }

  /**
   * Updates the index for the move recorded in `index.moving` if it happened on disk, and clears that record in either
   * case. Call it under the `turns` lock: after each move, and at startup before any scan.
   */
  async finish(knownEntries?: readonly MovedEntry[]): Promise<void> {
    const { files, index, root, storage, damage } = this.#deps
    const { from, to } = index.moving ?? {}
    if (from === undefined || to === undefined) return

    const topEntry = index.get(from)
    // If the target cannot be examined, a later scan finds the move as it would find the user's own.
    const stat = await files.stat(root.at(to)).catch(() => undefined)
    const hasMoved = topEntry !== undefined && stat?.kind === 'folder' && stat.fingerprint === topEntry.stat.fingerprint
    if (!hasMoved) return await index.write([{ moving: undefined }])

    for (const parent of new Set([from, to].map(parentOf))) await files.sync(root.at(parent))

    const entries = knownEntries ?? [...entriesOf(index, { from, to })]

    // Record that the files' content is now stored at the new paths, and no longer at the old ones.
    await storage.record([
      ...entries.map(({ entry }) => storedNothing(root.at(entry.path))),
      ...entries.map(({ newPath, entry }) => storage.at(newPath, entry.item, entry.stat)),
    ])

    const changedDirectories = new Set(entries.map(({ newPath }) => parentOf(newPath)))
    await index.write([
      ...entries.flatMap(departureChanges),
      ...entries.flatMap(arrivalChanges),
      // These directories count as recently written, in case of a crash.
      damage.written(changedDirectories),
      { moving: undefined },
    ])
  }
}
