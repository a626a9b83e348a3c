// Counts the files that were deleted or rewritten between two states. Content that has only moved is no loss.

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
  const ofLarge = Math.min(filesMost, Math.max(filesLeast, Math.ceil(files * share)))
  return Math.min(ofLarge, Math.max(smallFilesLeast, Math.ceil(files / 2)))
}

/** Excludes `.git`, since git packs and deletes its own files in bulk. */
const isWatched = (name: string): boolean => name !== '.git'

export function versionOf({ dot }: FileEntry, row: Row | undefined): Version | undefined {
  return row?.past.find((version) => isSameDot(version.dot, dot))
}

/**
 * The versions of the files that were replaced, deleted or moved between two states. Large directories that were moved
 * as a whole are left out. It costs little if files were only added.
 */
export async function endedBetween(nodes: Nodes, { before, now }: Pair): Promise<Version[]> {
  const ended: Version[] = []
  const mayHaveEnded: Pair['enters'] = (name, before, now) =>
    isWatched(name) && !!before?.files && now?.oldestMs !== undefined
  const collect = async (pair: Pair): Promise<void> => {
    for await (const files of differingFiles(nodes, pair)) {
      if (ended.length >= massLimits.lossesMax) break
      for (const { gone, now } of files) ended.push(...gone.flatMap((entry) => versionOf(entry, now) ?? []))
    }
  }

  // Leave out a moved directory only if it is large enough for a mass change. The files of smaller ones are still
  // reported, since they may be deleted next, a few at a time.
  const filesLeast = massThreshold(before?.files ?? 0)
  const emptied: Pair[] = []
  // Besides steering the walk, this sets the emptied directories aside.
  const enters: Pair['enters'] = (name, before, now) => {
    if (!mayHaveEnded(name, before, now)) return false
    const isEmptied = now!.files === 0 && before!.files >= filesLeast
    if (isEmptied) emptied.push({ before, now, enters: mayHaveEnded })
    return !isEmptied
  }

  if (enters('', before, now)) await collect({ before, now, enters })
  for (const pair of await withoutMoved(nodes, emptied, { before, now })) await collect(pair)
  return ended
}

/**
 * Filters out the emptied directories that were moved: each new directory with the same UnixFS root accounts for one.
 * The roots can be trusted, since this machine has computed both.
 */
async function withoutMoved(nodes: Nodes, emptied: Pair[], whole: Pair): Promise<Pair[]> {
  if (emptied.length === 0) return emptied

  const byContent = Map.groupBy(emptied, ({ before }) => `${before!.unixfsRoot}`)
  const enters: Pair['enters'] = (name, before, now) => {
    if (!isWatched(name) || !now?.files) return false
    // A new directory removes one emptied directory with its content from `byContent`, and is then not entered.
    const source = before?.files ? undefined : byContent.get(`${now.unixfsRoot}`)?.pop()
    return source === undefined
  }

  for await (const _ of differingFiles(nodes, { ...whole, enters })) {
    // The walk is needed only for its calls of `enters`.
  }
  return [...byContent.values()].flat()
}

/** Throws if a node cannot be read. */
export async function measureLoss(deps: LossesDeps, { before, now }: Pair, how: Measuring = {}): Promise<Measured> {
  const { nodes, clock, random } = deps
  const breaks = new Breaks(clock)
  const pair = { before, now, enters: isWatched }
  const gainedCounts = new BlockIndex(random)
  const totals = { deleted: 0, rewritten: 0, added: 0, moved: 0, restored: 0, firstMs: undefined as number | undefined }

  // Count the content that has appeared, by CID. It accounts for files that were moved.
  for await (const files of differingFiles(nodes, pair)) {
    await breaks.due(how)
    for (const { come, before } of files) {
      for (const { item, dot } of come) {
        increment(gainedCounts, item.cid)
        if (filesOf(before).length === 0) totals.added++
        if (isRestore(dot) && before?.past.some((version) => isSameContent(version.item, item))) totals.restored++
      }
    }
  }

  const deletedCounts = new BlockIndex(random)
  let copyCounts: BlockIndex | undefined
  // Count the copies only on first use: that may read the whole map, and a plain move does not need it.
  const isCopied = async ({ item }: FileEntry): Promise<boolean> => {
    copyCounts ??= await countWritten(deps, now, how)
    return deletedCounts.get(item.cid)! <= (copyCounts.get(item.cid) ?? 0)
  }

  const lossesByWriter = new Map<string, number>()
  const noteLoss = (kind: 'deleted' | 'rewritten', version: Version | undefined): void => {
    totals[kind]++
    if (!version?.by) return
    totals.firstMs = Math.min(totals.firstMs ?? version.untilMs, version.untilMs)
    lossesByWriter.set(version.by.writer, (lossesByWriter.get(version.by.writer) ?? 0) + 1)
  }

  // Classify the content that is gone as moved or lost.
  for await (const files of differingFiles(nodes, pair)) {
    await breaks.due(how)
    for (const file of files) {
      for (const entry of file.gone) {
        const version = versionOf(entry, file.now)
        const isDeleted = filesOf(file.now).length === 0
        if (isDeleted) increment(deletedCounts, entry.item.cid)

        const isMoved = decrement(gainedCounts, entry) || (isDeleted && (await isCopied(entry)))
        if (isMoved) totals.moved++
        else if (how.counts?.(version, file) !== false) noteLoss(isDeleted ? 'deleted' : 'rewritten', version)
      }
    }
  }

  const mostLossesFirst = [...lossesByWriter].sort(([, a], [, b]) => b - a)
  const [writer = ''] = mostLossesFirst[0] ?? []
  return { ...totals, added: Math.max(0, totals.added - totals.moved), writer, machine: machineOf({ writer }) }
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
