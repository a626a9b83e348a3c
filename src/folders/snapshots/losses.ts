// Counts the files that were deleted or rewritten between two states. Content that has only moved is no loss.
//
// `differingFiles` walks two states side by side, and asks the callback `enters` whether to descend into a directory.
// For each path it yields the entries that have disappeared (`gone`) and those that have appeared (`come`). A file
// has *ended* if it was replaced, deleted or moved. Its path then keeps it as an earlier version.

import { Breaks } from '../../base/breaks.ts'
import { BlockIndex } from '../../core/block-index.ts'
import { isSameDot } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Loss, Row, Version } from '../map/types.ts'
import { type Differing, differingFiles, type FileEntry, filesOf, type Pair } from './compare.ts'
import { type CopyOptions, DeletedCopies, decrement, increment, type LossesDeps } from './content-counts.ts'
import { massLimits } from './limits.ts'
import { LossTally } from './loss-tally.ts'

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

interface Measuring extends CopyOptions {
  /** Which losses count. `version` is undefined if it has expired or was purged. Default: all. */
  counts?: (version: Version | undefined, file: Differing) => boolean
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
  const largeDirectoryFilesMin = massThreshold(before?.files ?? 0)
  const emptied: Pair[] = []
  const enterOrPostpone: Pair['enters'] = (name, directoryBefore, directoryNow) => {
    if (!mayHaveEnded(name, directoryBefore, directoryNow)) return false

    const isLargeAndEmptied = directoryNow!.files === 0 && directoryBefore!.files >= largeDirectoryFilesMin
    if (!isLargeAndEmptied) return true

    emptied.push({ before: directoryBefore, now: directoryNow, enters: mayHaveEnded })
    return false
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

        // Each file that has appeared accounts for one that is gone with the same content. So does each recent copy.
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
