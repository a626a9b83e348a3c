// Counts the files that were deleted or rewritten between two states. Content that has only moved is no loss.
//
// `differingFiles` walks two states side by side, and asks the callback `enters` whether to descend into a directory.
// For each path it yields the entries that have disappeared (`gone`) and those that have appeared (`come`).

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { BlockIndex } from '../../core/block-index.ts'
import { isSameContent, isSameDot, machineOf } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Loss, Row, Summary, Version } from '../map/types.ts'
import { isRestore } from '../state/writers.ts'
import { type Differing, differingFiles, type FileEntry, filesOf, type Pair } from './compare.ts'
import { massLimits } from './limits.ts'

export interface LossesDeps {
  nodes: Nodes
  clock: Clock
  random: Random
}

export interface Measured extends Loss {
  /** The number of files whose content is under another name now. */
  moved: number
  /** The number of files that a restore has brought back. */
  restored: number
  /** The writer that caused most losses. */
  writer: string
  /** When the first loss happened, by its writer's clock. Undefined if no version records it. */
  firstMs: number | undefined
}

interface Measuring extends Abortable {
  /** Which losses count. `version` is undefined if it has expired or was purged. Default: all. */
  counts?: (version: Version | undefined, file: Differing) => boolean
  /** A deletion is not a loss if a remaining file with the same content was written after this time. */
  copiedSinceMs?: number | undefined
}

export const lostOf = ({ deleted, rewritten }: Loss): number => deleted + rewritten

/** How many lost files make a mass change in a folder of this size. Pure. */
export function massThreshold(files: number): number {
  const { share, filesLeast, filesMost, smallFilesLeast } = massLimits
  const shareOfFiles = Math.ceil(files * share)
  const usualThreshold = Math.min(filesMost, Math.max(filesLeast, shareOfFiles))

  // A small folder may never reach the usual threshold, so losing half of its files counts too.
  const smallFolderThreshold = Math.max(smallFilesLeast, Math.ceil(files / 2))
  return Math.min(usualThreshold, smallFolderThreshold)
}

/** Excludes `.git`, since git packs and deletes its own files in bulk. */
const isWatched = (name: string): boolean => name !== '.git'

export function versionOf({ dot }: FileEntry, row: Row | undefined): Version | undefined {
  return row?.past.find((version) => isSameDot(version.dot, dot))
}

/** False for a directory in which no file can have ended: it had no files before, or keeps no earlier versions now. */
function mayHaveEnded(name: string, before: Directory | undefined, now: Directory | undefined): boolean {
  const hadFiles = Boolean(before?.files)
  const hasEarlierVersions = now?.oldestMs !== undefined
  return isWatched(name) && hadFiles && hasEarlierVersions
}

/**
 * The versions of the files that were replaced, deleted or moved between two states. Large directories that were moved
 * as a whole are left out. It costs little if files were only added.
 */
export async function endedBetween(nodes: Nodes, { before, now }: Pair): Promise<Version[]> {
  const ended: Version[] = []
  const collect = async (pair: Pair): Promise<void> => {
    for await (const files of differingFiles(nodes, pair)) {
      if (ended.length >= massLimits.lossesMax) break
      for (const file of files) ended.push(...file.gone.flatMap((entry) => versionOf(entry, file.now) ?? []))
    }
  }

  // First collect from everything but the large directories that were emptied, which may only have been moved. Smaller
  // ones are collected even if they were moved, since their files may be deleted next, a few at a time.
  const largeFiles = massThreshold(before?.files ?? 0)
  const emptied: Pair[] = []
  const enterOrPostpone: Pair['enters'] = (name, directoryBefore, directoryNow) => {
    if (!mayHaveEnded(name, directoryBefore, directoryNow)) return false

    const isLargeAndEmptied = directoryNow!.files === 0 && directoryBefore!.files >= largeFiles
    if (isLargeAndEmptied) emptied.push({ before: directoryBefore, now: directoryNow, enters: mayHaveEnded })
    return !isLargeAndEmptied
  }
  if (enterOrPostpone('', before, now)) await collect({ before, now, enters: enterOrPostpone })

  // Then collect from those of the postponed directories that were not moved.
  for (const pair of await withoutMoved(nodes, emptied, { before, now })) await collect(pair)
  return ended
}

/**
 * Filters out the emptied directories that were moved: each new directory with the same UnixFS root accounts for one.
 * The roots can be trusted, since this machine has computed both.
 */
async function withoutMoved(nodes: Nodes, emptied: Pair[], whole: Pair): Promise<Pair[]> {
  if (emptied.length === 0) return emptied

  const unmatched = Map.groupBy(emptied, ({ before }) => `${before!.unixfsRoot}`)
  const matchOrEnter: Pair['enters'] = (name, before, now) => {
    if (!isWatched(name) || !now?.files) return false

    const isNew = !before?.files
    if (!isNew) return true

    const movedFrom = unmatched.get(`${now.unixfsRoot}`)?.pop()
    return movedFrom === undefined
  }

  for await (const _ of differingFiles(nodes, { ...whole, enters: matchOrEnter })) {
    // The walk only serves to call `matchOrEnter` for each changed directory.
  }
  return [...unmatched.values()].flat()
}

/** Throws if a node cannot be read. */
export async function measureLoss(deps: LossesDeps, { before, now }: Pair, how: Measuring = {}): Promise<Measured> {
  const breaks = new Breaks(deps.clock)
  const pair = { before, now, enters: isWatched }
  const tally = new LossTally()

  // First count the content that has appeared, by CID. It accounts for files that were moved.
  const gainedCounts = new BlockIndex(deps.random)
  for await (const files of differingFiles(deps.nodes, pair)) {
    await breaks.due(how)
    for (const file of files) {
      for (const entry of file.come) {
        increment(gainedCounts, entry.item.cid)
        tally.noteGain(entry, file.before)
      }
    }
  }

  // Then classify the content that is gone as moved or lost.
  const deletions = new DeletedCopies(deps, now, how)
  for await (const files of differingFiles(deps.nodes, pair)) {
    await breaks.due(how)
    for (const file of files) {
      for (const entry of file.gone) {
        const version = versionOf(entry, file.now)
        const isDeleted = filesOf(file.now).length === 0
        if (isDeleted) deletions.add(entry)

        const hasReappeared = decrement(gainedCounts, entry)
        const isMoved = hasReappeared || (isDeleted && (await deletions.hasCopy(entry)))
        if (isMoved) {
          tally.noteMove()
          continue
        }

        const isExempt = how.counts?.(version, file) === false
        if (!isExempt) tally.noteLoss(isDeleted ? 'deleted' : 'rewritten', version)
      }
    }
  }

  return tally.result()
}

/** Adds up a measurement. */
class LossTally {
  readonly #totals = { deleted: 0, rewritten: 0, added: 0, moved: 0, restored: 0 }
  readonly #lossesByWriter = new Map<string, number>()
  #firstMs: number | undefined

  /** `before` is the earlier row of the path at which the entry has appeared. */
  noteGain({ item, dot }: FileEntry, before: Row | undefined): void {
    if (filesOf(before).length === 0) this.#totals.added++
    if (isRestore(dot) && before?.past.some((version) => isSameContent(version.item, item))) this.#totals.restored++
  }

  noteMove(): void {
    this.#totals.moved++
  }

  noteLoss(kind: 'deleted' | 'rewritten', version: Version | undefined): void {
    this.#totals[kind]++
    if (!version?.by) return

    const { writer } = version.by
    this.#firstMs = Math.min(this.#firstMs ?? version.untilMs, version.untilMs)
    this.#lossesByWriter.set(writer, (this.#lossesByWriter.get(writer) ?? 0) + 1)
  }

  result(): Measured {
    const mostLossesFirst = [...this.#lossesByWriter].sort(([, a], [, b]) => b - a)
    const [writer = ''] = mostLossesFirst[0] ?? []
    // A moved file was also counted as added at its new path.
    const added = Math.max(0, this.#totals.added - this.#totals.moved)
    return { ...this.#totals, added, firstMs: this.#firstMs, writer, machine: machineOf({ writer }) }
  }
}

/** Matches deleted files with recent copies of them. Each copy accounts for one deletion. */
class DeletedCopies {
  readonly #deletedCounts: BlockIndex
  readonly #countCopies: () => Promise<BlockIndex>
  /** Counted only on first use: that may read the whole map, and a plain move does not need it. */
  #copyCounts: BlockIndex | undefined

  constructor(deps: LossesDeps, top: Directory | undefined, how: Measuring) {
    this.#deletedCounts = new BlockIndex(deps.random)
    this.#countCopies = () => countWritten(deps, top, how)
  }

  add({ item }: FileEntry): void {
    increment(this.#deletedCounts, item.cid)
  }

  /** True if the file's content has at least as many recent copies as deletions so far. Call `add` for it first. */
  async hasCopy({ item }: FileEntry): Promise<boolean> {
    this.#copyCounts ??= await this.#countCopies()
    return this.#deletedCounts.get(item.cid)! <= (this.#copyCounts.get(item.cid) ?? 0)
  }
}

function increment(counts: BlockIndex, cid: CID): void {
  counts.set(cid, (counts.get(cid) ?? 0) + 1)
}

/** Decrements the count of an entry's content. False if none was left. */
function decrement(counts: BlockIndex, { item }: FileEntry): boolean {
  const left = counts.get(item.cid) ?? 0
  if (left > 0) counts.set(item.cid, left - 1)
  return left > 0
}

/** How many files with each content were written since `copiedSinceMs`. */
async function countWritten(
  { nodes, clock, random }: LossesDeps,
  top: Directory | undefined,
  { copiedSinceMs: sinceMs = Number.POSITIVE_INFINITY, signal }: Measuring,
): Promise<BlockIndex> {
  const counts = new BlockIndex(random)
  const breaks = new Breaks(clock)
  const isRecent = ({ latestMs }: Summary): boolean => latestMs >= sinceMs

  const visit = async (directory: Directory | undefined): Promise<void> => {
    if (!directory?.files || !isRecent(directory)) return
    for await (const rows of nodes.groupsWhere(directory.names, isRecent)) {
      await breaks.due({ signal })
      for (const [, row] of rows) {
        for (const { item, atMs } of filesOf(row)) {
          if (atMs >= sinceMs) increment(counts, item.cid)
        }
        await visit(row.below)
      }
    }
  }

  await visit(top)
  return counts
}
