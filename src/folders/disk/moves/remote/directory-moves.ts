// Applies a remote rename of a directory with one `rename` call, so that its files never leave the folder and programs
// keep their working directories. An inexact match is harmless: the puller afterwards corrects whatever differs.
//
// The rename arrives in the index's queue as removals at the old paths and writes at the new ones. `follow` matches
// sample files of the two, checks that a rename is safe, records its intent, renames, and updates the index.
// A queued change is a `Wanted`: the item that a path should have. One without an `item` is a removal.

import { Breaks } from '../../../../base/breaks.ts'
import { logged } from '../../../../base/failures.ts'
import { platform } from '../../../../base/platform.ts'
import { requirePath } from '../../../../content/files/write/names.ts'
import { keyOfBlock } from '../../../../core/block.ts'
import type { Wanted } from '../../../types.ts'
import type { Parents } from '../../apply/parents.ts'
import { isSameItem } from '../../decide.ts'
import { isInaccessible } from '../../fs/inspector.ts'
import { type FileIndex, type IndexChange, type IndexEntry, nameOf, parentOf } from '../../index/file-index.ts'
import type { DirectoryMove } from '../../index/rows.ts'
import { diskLimits } from '../../limits.ts'
import type { DiskParts } from '../../parts.ts'
import { storedNothing } from '../../storage.ts'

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

/** A file in a directory that is queued for removal. `end` is the rest of its path, with the leading slash. */
interface Sample {
  from: string
  end: string
}

/** Samples, by the key of their content. */
type Samples = Map<string, Sample[]>

type IsBusy = (path: string) => boolean

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`)

export class DirectoryMoves {
  readonly #deps: DirectoryMovesDeps
  #hasNewRemovals = true

  constructor(deps: DirectoryMovesDeps) {
    this.#deps = deps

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

    const moves = await this.#withRecordedTargets(await this.#find())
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
      if (isMoved) await this.#deps.exclusions.releaseBelow(move.from)
    }
  }

  /** Finds directories queued for removal whose files are queued at the same relative paths below another directory. */
  async #find(): Promise<DirectoryMove[]> {
    const { mode, clock } = this.#deps
    if (mode !== 'both') return []

    const breaks = new Breaks(clock)
    const samples = await this.#sampleRemovedDirectories(breaks)
    if (samples.size === 0) return []

    return await this.#matchWithWrites(samples, breaks)
  }

  /** Takes samples from each topmost directory that is queued for removal. */
  async #sampleRemovedDirectories(breaks: Breaks): Promise<Samples> {
    const { index } = this.#deps
    const samples: Samples = new Map()

    // Siblings are adjacent in the queue, so the lookup of their parent is reused.
    let parent = { path: '', isRemoved: false }
    for (const { path } of index.queuedRemovals()) {
      await breaks.due()
      const parentPath = parentOf(path)
      if (parent.path !== parentPath) parent = { path: parentPath, isRemoved: isQueuedForRemoval(index, parentPath) }

      if (!parent.isRemoved && index.get(path)?.item.type === 'folder') this.#addSamples(path, samples)
    }
    return samples
  }

  /** Looks for the samples among the queued writes. A target that is not indexed yet wins over one that is. */
  async #matchWithWrites(samples: Samples, breaks: Breaks): Promise<DirectoryMove[]> {
    const { index } = this.#deps
    const sources = new Set(samples.values().flatMap((alike) => alike.map(({ from }) => from)))
    // Both map a source directory to its target. `newTargets` has the values of the first, so that none is used twice.
    const toNewTarget = new Map<string, string>()
    const toIndexedTarget = new Map<string, string>()
    const newTargets = new Set<string>()

    for (const wanted of index.queuedWrites()) {
      if (toNewTarget.size === sources.size) break
      await breaks.due()

      const fitting = movesTo(wanted, samples).filter(({ from, to }) => !toNewTarget.has(from) && !newTargets.has(to))
      // Of several directories with the same files, prefer the one that keeps its name.
      const move = fitting.find(keepsName) ?? fitting[0]
      if (!move) continue

      if (index.get(move.to)) {
        toIndexedTarget.set(move.from, move.to)
      } else {
        toNewTarget.set(move.from, move.to)
        newTargets.add(move.to)
      }
    }

    const targets = new Map(toIndexedTarget)
    for (const [from, to] of toNewTarget) targets.set(from, to)
    return Array.from(targets, ([from, to]) => ({ from, to }))
  }

  #addSamples(from: string, samples: Samples): void {
    let count = 0

    for (const { path, item } of this.#entriesBelow(from)) {
      if (item.type === 'folder') continue

      const key = keyOfBlock(item.cid)
      const alike = samples.get(key) ?? []
      alike.push({ from, end: path.slice(from.length) })
      samples.set(key, alike)

      count++
      if (count >= diskLimits.moveSamples) return
    }
  }

  /**
   * For a move that changes the directory's name, prefers the target that the folder has recorded. `#find` guesses from
   * one equal file, which may be in an unrelated directory.
   */
  async #withRecordedTargets(moves: DirectoryMove[]): Promise<DirectoryMove[]> {
    const renamedSources = moves.filter((move) => !keepsName(move)).map(({ from }) => from)
    const recordedTargets = renamedSources.length > 0 ? await this.#deps.destinations.locate(renamedSources) : undefined

    const corrected = moves.map(({ from, to }) => ({ from, to: recordedTargets?.get(from) ?? to }))
    return corrected.filter(({ from, to }) => from !== to)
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
    for (const _ of this.#entriesBelow(from)) {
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
      for (const entry of this.#entriesOf(move).take(diskLimits.originsKept + 1)) {
        entries.push(entry)
        await breaks.due()
      }

      // An error counts as unsafe, and the files are then moved one by one.
      const isSafe = await this.#isSafe(move, entries, isBusy).catch(() => false)
      if (!isSafe) return false

      // Record the intent first, or a crash would make the move look like the user's own.
      await index.write([{ moving: move }])
      await files.rename(root.at(move.from), root.at(move.to)).catch(logged(this.#deps.log, 'move a directory'))

      const deleted = entries.filter(({ entry }) => this.#deps.deletions.delayed.has(entry.path))
      await this.finish(entries)
      // Have locally deleted files scanned at their new paths. They are missing there, but no watcher event says so.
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

    const entries = knownEntries ?? [...this.#entriesOf({ from, to })]
    await storage.record([
      ...entries.map(({ entry }) => storedNothing(root.at(entry.path))),
      ...entries.map(({ newPath, entry }) => storage.at(newPath, entry.item, entry.stat)),
    ])

    const changedDirectories = new Set(entries.map(({ newPath }) => parentOf(newPath)))
    await index.write([
      ...entries.flatMap(departureChanges),
      ...entries.flatMap(arrivalChanges),
      damage.written(changedDirectories),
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

    const topEntry = index.get(from)
    if (topEntry) yield entryOf(topEntry)
    yield* this.#entriesBelow(from).map(entryOf)
  }

  async #isSafe(move: DirectoryMove, entries: readonly MovedEntry[], isBusy: IsBusy): Promise<boolean> {
    const { files, root, inspector } = this.#deps
    requirePath(move.to, platform.name)
    if (!this.#areOrdinaryPaths(move)) return false

    const inspected = await inspector.at([move.from, move.to])
    const source = inspected[0]!
    const target = inspected[1]!
    if (isInaccessible(source) || isInaccessible(target)) return false

    // `isTaken`: the disk has another name that it treats as equal, such as one in different case.
    const isTargetFree = !target.diskStat && !target.entry && !target.isTaken
    const hasParentDirectory = target.parent !== undefined
    if (!isTargetFree || !hasParentDirectory) return false

    // Require a reliable fingerprint, because `finish` uses it to determine whether the move happened.
    const { entry, diskStat, volume, isMount } = source
    const isRecognizable =
      entry !== undefined && diskStat?.fingerprint === entry.stat.fingerprint && !diskStat.isFingerprintWeak
    if (!isRecognizable || isMount || volume.remote) return false

    if (!entries.every((moved) => mayLeave(moved, isBusy))) return false

    const isMostlyUnchanged = 2 * entries.filter(isUnchanged).length >= entries.length
    if (entries.length > diskLimits.originsKept || !isMostlyUnchanged) return false

    // Do not move a directory whose files are in use: SQLite would keep creating its journals at the old path.
    const indexed = entries.map(({ entry }) => entry)
    const filePaths = indexed.filter(({ item }) => item.type === 'file').map(({ path }) => root.at(path))
    const used = await files.inUse(filePaths)

    return used.size === 0 && (await this.#keepsRules(indexed, move))
  }

  /**
   * True if both directories are wholly selected, and the target is outside the source. Neither may contain a file that
   * is held for the user's decision, or a read-only directory that potluck has made writable for the moment.
   */
  #areOrdinaryPaths({ from, to }: DirectoryMove): boolean {
    const { held, readOnly, exclusions } = this.#deps
    const isWhole = (path: string): boolean => exclusions.selected.relation(path) === 'selected'
    const hasSpecialPath = [...held.paths, ...readOnly.paths].some((path) => isWithin(path, from) || isWithin(path, to))

    return !hasSpecialPath && isWhole(from) && isWhole(to) && !isWithin(to, from)
  }

  /** False if an ignore rule applies under only one of the two names, so that the move would share or hide a file. */
  async #keepsRules(indexed: readonly IndexEntry[], { from, to }: DirectoryMove): Promise<boolean> {
    const { files, root, exclusions } = this.#deps
    const byPath = new Map(indexed.map((entry) => [entry.path, entry]))
    const directories = indexed.filter(({ item }) => item.type === 'folder').map(({ path }) => path)
    const mounts = await files.mountPoints()

    for (const directory of directories) {
      const { names, misnamed } = await files.list(root.at(directory))
      if (misnamed.length > 0) return false

      for (const name of names) {
        const path = `${directory}/${name}`
        const entry = byPath.get(path)
        const stat = entry?.stat ?? (await files.stat(root.at(path)))
        const isFolder = stat?.kind === 'folder'

        const isExcluded = exclusions.has(path, isFolder)
        const isTargetExcluded = exclusions.has(to + path.slice(from.length), isFolder)
        if (isExcluded !== isTargetExcluded || mounts.has(root.at(path))) return false

        if (isFolder && !entry && !isExcluded) directories.push(path)
      }
    }
    return true
  }

  *#entriesBelow(directory: string): Generator<IndexEntry> {
    const waiting = [directory]

    for (const path of waiting) {
      for (const entry of this.#deps.index.in(path)) {
        yield entry
        if (entry.item.type === 'folder') waiting.push(entry.path)
      }
    }
  }
}

function isRemoval({ item }: Wanted): boolean {
  return !item
}

function isQueuedForRemoval(index: FileIndex, path: string): boolean {
  const wanted = path === '' ? undefined : index.wanted(path)
  return wanted !== undefined && isRemoval(wanted)
}

function keepsName({ from, to }: DirectoryMove): boolean {
  return nameOf(from) === nameOf(to)
}

/** The moves that would explain a queued file, by a sample with its content and the end of its path. */
function movesTo({ path, item }: Wanted, samples: Samples): DirectoryMove[] {
  if (!item || item.type === 'folder') return []

  const alike = samples.get(keyOfBlock(item.cid)) ?? []
  return alike
    .filter(({ end }) => path.endsWith(end))
    .map(({ from, end }) => ({ from, to: path.slice(0, -end.length) }))
}

/** True if the folder no longer has an entry at its old path, and nothing ties the entry to that path. */
function mayLeave({ entry, newPath, atSource }: MovedEntry, isBusy: IsBusy): boolean {
  // An entry without a tag is a directory that exists only on this disk, so no removal is queued for it.
  const isRemoved = atSource ? isRemoval(atSource) : entry.tag === undefined
  // A mount point cannot move. `journal` marks a database's journal that is indexed but was never written to the disk.
  const isTied = entry.isMount || entry.losses?.includes('journal')

  return isRemoved && !isTied && !isBusy(entry.path) && !isBusy(newPath)
}

function isUnchanged({ entry, atTarget }: MovedEntry): boolean {
  return atTarget?.item !== undefined && isSameItem(entry.item, atTarget.item)
}

/** Removes an entry's old path from the index and from the queue. */
function departureChanges({ entry: { path }, atSource }: MovedEntry): IndexChange[] {
  return [{ forget: path }, atSource ? { done: path, was: atSource } : { done: path }]
}

/**
 * Indexes an entry at its new path. If it differs from the item queued there, it keeps its old version tag. It is then
 * replaced or removed later, and a local edit becomes a conflict.
 */
function arrivalChanges({ entry: before, newPath: path, atTarget }: MovedEntry): IndexChange[] {
  const entry = { ...before, path }

  // The folder has nothing at the new path: queue the entry's removal.
  if (!atTarget?.item) return [{ entry }, { wanted: { path, item: undefined, tag: undefined } }]

  // The folder has something else there: that write stays queued.
  if (!isSameItem(entry.item, atTarget.item)) return [{ entry }]

  // The move has done the queued write: take its version, and remove it from the queue.
  const upToDate = { ...entry, tag: atTarget.tag, item: atTarget.item }
  return [{ entry: upToDate }, { done: path, was: atTarget }]
}
