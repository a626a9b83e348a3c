// Held files: paths that are neither shared nor overwritten nor removed until the user accepts or reverts them. A hold
// records the content of the path. It also ends when the user changes that content, or when the folder's current
// version becomes equal to it.
//
// The file index has up to three rows for a path: its `hold`, its `entry` (the path as it was last scanned or written),
// and `wanted` (a change from another machine that is queued for this disk).
import * as syncAdvice from '../../../advice/sync.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Turns } from '../../../base/turns.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { Held, HoldReason, Item, Wanted } from '../../types.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { FileIndex, IndexChange } from '../index/file-index.ts'
import type { Hold, IndexEntry } from '../index/rows.ts'
import { diskLimits } from '../limits.ts'

/** To hold a path, write `{ hold }` to the index under the `turns` lock. */
export class HeldFiles {
  readonly #deps: { index: FileIndex; turns: Turns }
  readonly #reasons = new Map<string, HoldReason>()
  readonly #counts = new Map<HoldReason, number>()

  constructor(deps: { index: FileIndex; turns: Turns }) {
    this.#deps = deps
    for (const hold of deps.index.holds()) this.#updateReason(hold.path, hold)
    deps.index.onWrite((change) => {
      if ('hold' in change) this.#updateReason(change.hold.path, change.hold)
      else if ('released' in change) this.#updateReason(change.released, undefined)
    })
  }

  has(path: string): boolean {
    return this.#reasons.has(path)
  }

  get(path: string): Hold | undefined {
    return this.has(path) ? this.#deps.index.hold(path) : undefined
  }

  get paths(): string[] {
    return [...this.#reasons.keys()]
  }

  /** A summary for the folder's status. Undefined if nothing is held. */
  get shown(): Held | undefined {
    if (this.#reasons.size === 0) return undefined
    const first = this.#reasons.entries().take(diskLimits.problemsShown)
    return {
      files: this.#reasons.size,
      reasons: Array.from(this.#counts, ([reason, files]) => ({ reason, files })),
      paths: Array.from(first, ([path, reason]) => ({ path, reason })),
    }
  }

  /** Ends a hold if the remote change matches the held content. Throws FOLDER_PAUSED if the path stays held. */
  async admit(wanted: Wanted): Promise<void> {
    const { index, turns } = this.#deps
    await turns.run(async () => {
      const { path, item } = wanted
      const hold = this.get(path)
      if (!hold) return
      if (!isHeldContent(hold, item)) throw heldHere(path)

      const changes: IndexChange[] = [{ released: path }]
      const entry = entryAfterHold(hold, wanted)
      if (entry) changes.push({ entry })
      await index.write(changes)
    })
  }

  /** Ends holds, so that the next scan makes the local files the folder's current versions. */
  async accept(paths: readonly string[]): Promise<void> {
    const { index, turns } = this.#deps
    for (const group of chunksOf(paths, folderLimits.editsAtOnce)) {
      await turns.run(() => index.write(group.flatMap((path) => this.#changesToAccept(path))))
    }
  }

  #changesToAccept(path: string): IndexChange[] {
    const { index } = this.#deps
    const hold = this.get(path)
    const entry = index.get(path)
    const wanted = index.wanted(path)
    if (!hold) return []

    const endHold: IndexChange = { released: path }
    const dropQueuedChange: IndexChange = { done: path }

    // If the folder has nothing at this path, remove its entry too. The next scan then finds a local file as new.
    const folderVersion = wanted ?? entry
    if (!folderVersion?.item) return [endHold, dropQueuedChange, { forget: path }]

    // Index the folder's version with a stat that makes the next scan read the local file, and share it as an edit.
    const { item, tag } = folderVersion
    const stat = statToRescan(entry?.stat ?? hold.stat, item, { isQueued: Boolean(wanted) })
    return [endHold, dropQueuedChange, { entry: { path, tag, item, stat, isMount: entry?.isMount ?? false } }]
  }

  #updateReason(path: string, hold: Hold | undefined): void {
    const previousReason = this.#reasons.get(path)
    if (previousReason !== undefined) this.#addToCount(previousReason, -1)

    if (hold) {
      this.#addToCount(hold.reason, 1)
      this.#reasons.set(path, hold.reason)
    } else {
      this.#reasons.delete(path)
    }
  }

  #addToCount(reason: HoldReason, by: number): void {
    const count = (this.#counts.get(reason) ?? 0) + by
    if (count === 0) this.#counts.delete(reason)
    else this.#counts.set(reason, count)
  }
}

/** A stat that matches no real file, so that the next scan reads the path. */
export const unmatchedStat = { sizeBytes: 0, mode: 0, mtimeMs: 0, fingerprint: '', changedMs: 0, device: 0 }

/** A stat for the index that differs from the file on disk. `changedMs` is the file's ctime. */
function statToRescan(lastStat: FileStat | undefined, item: Item, { isQueued }: { isQueued: boolean }): FileStat {
  // If the item was once on this disk, a different ctime is enough.
  if (lastStat && !isQueued) return { ...lastStat, changedMs: 0 }

  // Otherwise nothing of the stat may match. A queued item, for example, was never written here.
  return { ...lastStat, ...unmatchedStat, kind: item.type }
}

/** The index entry for a held path whose content the folder now has too. Undefined if none has to be written. */
function entryAfterHold(hold: Hold, { path, item, tag }: Wanted): IndexEntry | undefined {
  if (!item) return undefined

  if (item.type !== 'folder') {
    // `changedMs: 0` makes the next scan read the file again, because its blocks may be in no store.
    const stat = { ...hold.stat!, changedMs: 0 }
    return { path, tag, item, stat, isMount: false }
  }

  // An implied directory exists in the folder only through its contents. A tag lists the entries of a path before an
  // `@` (map/tags.ts), so that of an implied directory begins with it.
  const isImpliedDirectory = tag?.startsWith('@')
  if (!isImpliedDirectory) return undefined

  // Index it with the folder's mode, so that the next scan shares a different local mode as a change.
  const stat = { ...hold.stat!, mode: item.mode }
  return { path, tag, item, stat, isMount: false }
}

/** True if an item, or its absence, is known to be what was held. Pure. */
function isHeldContent({ stat, cid }: Hold, item: Item | undefined): boolean {
  // A hold without a stat means that nothing was at the path.
  if (!stat) return !item
  if (!item) return false

  return item.type === stat.kind && (item.type === 'folder' || item.cid.equals(cid))
}

/** True if a path that has been read again still has what was held, as after a remount or `chmod`. Pure. */
export function isStillHeld(hold: Hold, diskStat: FileStat | undefined, item: Item | undefined): boolean {
  const { stat, cid } = hold

  // A file that was held without being read has no CID, so only its stat can be compared.
  const wasHeldUnread = !cid && stat && stat.kind !== 'folder'
  if (wasHeldUnread && diskStat)
    return stat.kind === diskStat.kind && stat.sizeBytes === diskStat.sizeBytes && stat.mtimeMs === diskStat.mtimeMs

  return isHeldContent(hold, item)
}

/** Returns the paths that are in `chosen` or below one that is. Returns all paths if `chosen` is undefined. Pure. */
export function pathsWithin(paths: Iterable<string>, chosen: readonly string[] | undefined): string[] {
  const chosenPaths = new Set(chosen?.map((path) => path.normalize()))
  const isChosen = (path: string): boolean => {
    // Try the path itself, and then each of its ancestors.
    for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) {
      if (chosenPaths.has(path.slice(0, end))) return true
    }
    return false
  }

  return Array.from(paths).filter((path) => !chosen || isChosen(path.normalize()))
}

export function heldHere(path: string): FoldersError {
  return new FoldersError('FOLDER_PAUSED', advise`'${path}' is held ${syncAdvice.untilHolderDecides}`)
}
