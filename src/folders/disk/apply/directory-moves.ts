// Applies a remote rename of a directory with one `rename` call, so that its files never leave the folder and programs keep their
// working directories. An inexact match is harmless: the puller afterwards corrects whatever differs.

import { Breaks } from '../../../base/breaks.ts'
import { logged } from '../../../base/failures.ts'
import { platform } from '../../../base/platform.ts'
import { requirePath } from '../../../content/files/write/names.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { Wanted } from '../../types.ts'
import { isSameItem } from '../decide.ts'
import { isInaccessible } from '../fs/inspector.ts'
import { type IndexChange, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import type { DirectoryMove } from '../index/rows.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { storedNothing } from '../storage.ts'
import type { Parents } from './parents.ts'

export interface DirectoryMovesDeps extends DiskParts {
  /**
   * Called when a directory may have been moved without an update of the index. Nothing may be scanned before `finish`
   * succeeds.
   */
  onUnrecorded: () => void
  /** Called for a locally changed path, which must be scanned before it can be written. */
  onChanged: (path: string) => void
}

/** An index entry in a moved directory, with the queued changes for its old and new paths. */
interface MovedEntry {
  entry: IndexEntry
  newPath: string
  atSource: Wanted | undefined
  atTarget: Wanted | undefined
}

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`)

export class DirectoryMoves {
  readonly #deps: DirectoryMovesDeps
  #hasNewRemovals = true

  constructor(deps: DirectoryMovesDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#hasNewRemovals ||= !change.wanted.item
    })
  }

  /**
   * Finds renamed directories among the queued changes, and renames them on disk where that is safe. Does nothing
   * unless removals were queued since the last call. Throws if a directory was moved but the index was not updated.
   */
  async follow(parents: Pick<Parents, 'need'>, isBusy: (path: string) => boolean): Promise<void> {
    if (!this.#hasNewRemovals) return
    this.#hasNewRemovals = false
    const moves = await this.#corrected(await this.#find())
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
      if (isMoved) await this.#deps.exclusions.releaseBelow(move.from)
    }
  }

  /** Finds directories queued for removal whose files are queued at the same relative paths below another directory. */
  async #find(): Promise<DirectoryMove[]> {
    const { index, mode, clock } = this.#deps
    const breaks = new Breaks(clock)
    const isRemoved = (path: string): boolean =>
      path !== '' && index.wanted(path) !== undefined && !index.wanted(path)!.item
    const samples = new Map<string, { from: string; end: string }[]>()
    let parent = { path: '', isRemoved: false }
    for (const { path: from } of mode === 'both' ? index.queuedRemovals() : []) {
      await breaks.due()
      if (parent.path !== parentOf(from)) parent = { path: parentOf(from), isRemoved: isRemoved(parentOf(from)) }
      if (parent.isRemoved || index.get(from)?.item.type !== 'folder') continue
      for (const { path, item } of this.#below(from)
        .filter(({ item }) => item.type !== 'folder')
        .take(diskLimits.moveSamples)) {
        const key = item.type === 'folder' ? '' : keyOfBlock(item.cid)
        samples.set(key, [...(samples.get(key) ?? []), { from, end: path.slice(from.length) }])
      }
    }
    const found = new Map<string, string>()
    const merged = new Map<string, string>()
    const targets = new Set<string>()
    const sources = new Set(samples.values().flatMap((some) => some.map(({ from }) => from)))
    for (const { path, item } of samples.size > 0 ? index.queuedWrites() : []) {
      if (found.size === sources.size) break
      await breaks.due()
      const fitting = ((item && item.type !== 'folder' && samples.get(keyOfBlock(item.cid))) || [])
        .filter(({ from, end }) => path.endsWith(end) && !found.has(from))
        .map(({ from, end }) => ({ from, to: path.slice(0, -end.length) }))
        .filter(({ to }) => !targets.has(to))
      // Of several directories with the same files, prefer the one that keeps its name.
      const move = fitting.find(({ from, to }) => nameOf(from) === nameOf(to)) ?? fitting[0]
      if (move && index.get(move.to)) merged.set(move.from, move.to)
      else if (move) {
        found.set(move.from, move.to)
        targets.add(move.to)
      }
    }
    return Array.from(new Map([...merged, ...found]), ([from, to]) => ({ from, to }))
  }

  /**
   * For a move that changes the directory's name, prefers the target that the map has recorded. `#find` guesses from
   * one equal file, which may be in an unrelated directory.
   */
  async #corrected(moves: DirectoryMove[]): Promise<DirectoryMove[]> {
    const doubtful = moves.filter(({ from, to }) => nameOf(from) !== nameOf(to)).map(({ from }) => from)
    const places = doubtful.length > 0 ? await this.#deps.state.locateDirectories?.(doubtful) : undefined
    return moves.map(({ from, to }) => ({ from, to: places?.get(from) ?? to })).filter(({ from, to }) => from !== to)
  }

  /**
   * True if the subdirectories must be moved separately: the target is indexed, as after the first part of a large
   * rename, or there are too many entries for one index write.
   */
  async #mustDivide({ from, to }: DirectoryMove): Promise<boolean> {
    const { index, clock } = this.#deps
    if (index.get(to)) return true
    if (index.missing.others <= diskLimits.originsKept) return false
    const breaks = new Breaks(clock)
    let count = 0
    for (const _ of this.#below(from)) {
      if (++count >= diskLimits.originsKept) return true
      await breaks.due()
    }
    return false
  }

  /** The moves of those subdirectories that the target has or will get. */
  *#subdirectories({ from, to }: DirectoryMove): Generator<DirectoryMove> {
    const { index } = this.#deps
    for (const { path } of index.in(from).filter(({ item }) => item.type === 'folder')) {
      const target = to + path.slice(from.length)
      if ((index.wanted(target) ?? index.get(target))?.item?.type === 'folder') yield { from: path, to: target }
    }
  }

  /** True if the directory was renamed. */
  #carryOut(move: DirectoryMove, isBusy: (path: string) => boolean): Promise<boolean> {
    const { files, index, root, turns } = this.#deps
    return turns.run(async () => {
      const breaks = new Breaks(this.#deps.clock)
      const entries: MovedEntry[] = []
      for (const entry of this.#entriesOf(move).take(diskLimits.originsKept + 1)) {
        entries.push(entry)
        await breaks.due()
      }
      if (!(await this.#isSafe(move, entries, isBusy).catch(() => false))) return false
      // Record the intent first, or a crash would make the move look like the user's own.
      await index.write([{ moving: move }])
      await files.rename(root.at(move.from), root.at(move.to)).catch(logged(this.#deps.log, 'move a directory'))
      const deleted = entries.filter(({ entry }) => this.#deps.deletions.delayed.has(entry.path))
      await this.finish(entries)
      // Have locally deleted files scanned at their new paths. They are missing there, but no watcher event says so.
      for (const { newPath } of deleted) this.#deps.onChanged(newPath)
      return !index.get(move.from)
    })
  }

  /**
   * Updates the index for the move recorded in `index.moving` if it happened on disk, and clears that record in either
   * case. Call it under the `turns` lock: after each move, and at startup before any scan.
   */
  async finish(read?: readonly MovedEntry[]): Promise<void> {
    const { files, index, root, storage, damage } = this.#deps
    const { from, to } = index.moving ?? {}
    if (from === undefined || to === undefined) return
    // If the target cannot be examined, a later scan finds the move as it would find the user's own.
    const top = index.get(from)
    const now = await files.stat(root.at(to)).catch(() => undefined)
    if (!top || now?.kind !== 'folder' || now.fingerprint !== top.stat.fingerprint)
      return await index.write([{ moving: undefined }])
    for (const parent of new Set([from, to].map(parentOf))) await files.sync(root.at(parent))
    const entries = read ?? [...this.#entriesOf({ from, to })]
    await storage.record([
      ...entries.map(({ entry }) => storedNothing(root.at(entry.path))),
      ...entries.map(({ newPath, entry }) => storage.at(newPath, entry.item, entry.stat)),
    ])
    await index.write([
      ...entries.flatMap(({ entry: { path }, atSource }) => [
        { forget: path },
        { done: path, ...(atSource && { was: atSource }) },
      ]),
      ...entries.flatMap(arrived),
      damage.written(new Set(entries.map(({ newPath }) => parentOf(newPath)))),
      { moving: undefined },
    ])
  }

  /** The moved directory's entry and all entries below it. They are valid only while the `turns` lock is held. */
  *#entriesOf({ from, to }: DirectoryMove): Generator<MovedEntry> {
    const { index } = this.#deps
    const entryOf = (entry: IndexEntry): MovedEntry => {
      const newPath = to + entry.path.slice(from.length)
      const atSource = index.wanted(entry.path)
      const atTarget = index.wanted(newPath)
      // Equal items share one object, since their CIDs take most of the memory of a large move.
      const item = atTarget?.item && isSameItem(entry.item, atTarget.item) ? atTarget.item : entry.item
      return { entry: { ...entry, item }, newPath, atSource, atTarget }
    }
    const top = index.get(from)
    if (top) yield entryOf(top)
    yield* this.#below(from).map(entryOf)
  }

  async #isSafe(
    { from, to }: DirectoryMove,
    entries: readonly MovedEntry[],
    isBusy: (path: string) => boolean,
  ): Promise<boolean> {
    const { files, root, inspector, held, readOnly, exclusions } = this.#deps
    requirePath(to, platform.name)
    const isWhole = (path: string): boolean => exclusions.selected.relation(path) === 'selected'
    const isSpecial = [...held.paths, ...readOnly.paths].some((path) => isWithin(path, from) || isWithin(path, to))
    if (isSpecial || !isWhole(from) || !isWhole(to) || isWithin(to, from)) return false
    const [source, target] = await inspector.at([from, to])
    if (
      isInaccessible(source!) ||
      isInaccessible(target!) ||
      target!.now ||
      target!.entry ||
      target!.isTaken ||
      !target!.parent
    )
      return false
    const { entry, now, volume, isMount } = source!
    // Require a reliable fingerprint, because `finish` uses it to determine whether the move happened.
    if (!entry || now?.fingerprint !== entry.stat.fingerprint || now.isFingerprintWeak || isMount || volume.remote)
      return false
    const all = entries.map(({ entry }) => entry)
    let alike = 0
    for (const { entry, newPath, atSource, atTarget } of entries) {
      const { path, item, isMount, tag, losses } = entry
      const isRemoved = atSource ? !atSource.item : tag === undefined
      if (!isRemoved || isMount || losses?.includes('journal') || isBusy(path) || isBusy(newPath)) return false
      if (atTarget?.item && isSameItem(item, atTarget.item)) alike++
    }
    if (all.length > diskLimits.originsKept || 2 * alike < all.length) return false
    // Do not move a directory whose files are in use: SQLite would keep creating its journals at the old path.
    const used = await files.inUse(all.flatMap(({ path, item }) => (item.type === 'file' ? root.at(path) : [])))
    return used.size === 0 && (await this.#keepsRules(all, { from, to }))
  }

  /** False if an ignore rule applies under only one of the two names, so that the move would share or hide a file. */
  async #keepsRules(all: readonly IndexEntry[], { from, to }: DirectoryMove): Promise<boolean> {
    const { files, root, exclusions } = this.#deps
    const byPath = new Map(all.map((entry) => [entry.path, entry]))
    const directories = all.filter(({ item }) => item.type === 'folder').map(({ path }) => path)
    const mounts = await files.mountPoints()
    for (const directory of directories) {
      const { names, misnamed } = await files.list(root.at(directory))
      if (misnamed.length > 0) return false
      for (const path of names.map((name) => `${directory}/${name}`)) {
        const entry = byPath.get(path)
        const isFolder = (entry?.stat ?? (await files.stat(root.at(path))))?.kind === 'folder'
        const isLeftOut = exclusions.has(path, isFolder)
        if (isLeftOut !== exclusions.has(to + path.slice(from.length), isFolder) || mounts.has(root.at(path)))
          return false
        if (isFolder && !entry && !isLeftOut) directories.push(path)
      }
    }
    return true
  }

  *#below(directory: string): Generator<IndexEntry> {
    const waiting = [directory]
    for (const path of waiting)
      for (const entry of this.#deps.index.in(path)) {
        yield entry
        if (entry.item.type === 'folder') waiting.push(entry.path)
      }
  }
}

/**
 * Indexes an entry at its new path. If it differs from the item queued there, it keeps its old version tag. It is then
 * replaced or removed later, and a local edit becomes a conflict.
 */
function arrived({ entry: before, newPath: path, atTarget }: MovedEntry): IndexChange[] {
  const entry = { ...before, path }
  if (!atTarget?.item) return [{ entry }, { wanted: { path, item: undefined, tag: undefined } }]
  if (!isSameItem(entry.item, atTarget.item)) return [{ entry }]
  return [{ entry: { ...entry, tag: atTarget.tag, item: atTarget.item } }, { done: path, was: atTarget }]
}
