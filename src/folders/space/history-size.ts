// Measures the space that a folder's earlier versions take beyond its current files, in total and by file.
//
// The folder's map has a *row* for each name, with its current entries (`live`) and its earlier versions (`past`). The
// bucket tree has such rows for the versions that S3 clients keep. Only these rows and the inner nodes of files are
// read, so every machine gets the same result, whether it has the content or not.
import type { Abortable } from '../../base/abort.ts'
import { leavesOf } from '../../content/files/read/read.ts'
import { codecs, keyOfBlock } from '../../core/block.ts'
import type { BlockReader } from '../../core/ports.ts'
import { pathOfVersion } from '../bucket/past.ts'
import { keyOfDot } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry, Row, State } from '../map/types.ts'

export interface FileHistory {
  path: string
  bytes: number
  /**
   * The file's earlier versions, newest first. `key` identifies the write that made a version, and `bytes` counts only
   * content that nothing newer has.
   */
  versions: { key: string; bytes: number }[]
}

export interface HistorySize {
  bytes: number
  /** Largest first. */
  files: FileHistory[]
}

/** The part of an open folder that is needed here. */
interface MeasuredFolder {
  readonly state: { nodes: Nodes; reader: BlockReader; state: State }
}

const sizeCache = new WeakMap<State, HistorySize>()

export async function historyOfFolder(folder: MeasuredFolder, options: Abortable): Promise<HistorySize> {
  const { nodes, reader, state } = folder.state
  if (sizeCache.has(state)) return sizeCache.get(state)!

  // `oldestMs` is when the oldest kept version ended. A row that has not changed since then has no versions.
  const sinceMs = state.top?.oldestMs ?? Number.POSITIVE_INFINITY
  const rows = await Array.fromAsync(rowsSince(nodes, state.top, sinceMs))

  // Each content is counted once: `versionsOf` adds to this set what it counts. It starts with the current contents,
  // because a rename or a restore leaves a version whose content is current under another name, or in a later entry.
  const countedContents = new Set(rows.flatMap(([, { live }]) => live.flatMap(contentOf)))

  // Also count the S3 versions that clients have deleted, which are still kept as history.
  const bucketSinceMs = state.bucket?.oldestMs ?? Number.POSITIVE_INFINITY
  for await (const [, row] of rowsSince(nodes, state.bucket, bucketSinceMs)) {
    const isDeleted = row.live.length === 0
    if (!isDeleted) continue

    const path = pathOfVersion(row.past[0]!)
    if (path) rows.push([path, row])
  }

  const files: FileHistory[] = []
  for (const [path, row] of rows) {
    options.signal?.throwIfAborted()
    const hasOnlyCountedContent = row.past.flatMap(contentOf).every((key) => countedContents.has(key))
    if (hasOnlyCountedContent) continue

    const versions = await versionsOf(reader, row, countedContents, options)
    files.push({ path, bytes: versions.reduce((sum, { bytes }) => sum + bytes, 0), versions })
  }
  files.sort((a, b) => b.bytes - a.bytes || (a.path < b.path ? -1 : 1))

  const size = { bytes: files.reduce((sum, { bytes }) => sum + bytes, 0), files }
  sizeCache.set(state, size)
  return size
}

/**
 * The versions to drop so that the rest fits. It repeatedly takes the oldest version of the file whose history is
 * largest. Pure.
 */
export function overBudget({ bytes, files }: HistorySize, budgetBytes: number): Set<string> {
  const keysToDrop = new Set<string>()
  const largestFirst = files.map((file) => ({
    bytes: file.bytes,
    versions: file.versions.filter(({ bytes }) => bytes > 0),
  }))

  let totalBytes = bytes
  while (totalBytes > budgetBytes) {
    const largest = largestFirst.shift()!
    const oldest = largest.versions.pop()!
    keysToDrop.add(oldest.key)
    totalBytes -= oldest.bytes
    largest.bytes -= oldest.bytes

    // Put the file back, so that the largest history stays first.
    const at = largestFirst.findIndex((other) => other.bytes <= largest.bytes)
    largestFirst.splice(at < 0 ? largestFirst.length : at, 0, largest)
  }
  return keysToDrop
}

/** A list with the key of a file's content. It is empty for a link or a directory. */
const contentOf = ({ item }: Entry): string[] => (item.type === 'file' ? [keyOfBlock(item.cid)] : [])

/** The rows in which anything has happened since a time. */
async function* rowsSince(
  nodes: Nodes,
  directory: Directory | undefined,
  sinceMs: number,
  above = '',
): AsyncGenerator<[path: string, row: Row]> {
  if (!directory || directory.latestMs < sinceMs) return
  for await (const rows of nodes.groupsWhere(directory.names, ({ latestMs }) => latestMs >= sinceMs)) {
    for (const [name, row] of rows) {
      if (row.past.length > 0 || row.live.some(({ atMs }) => atMs >= sinceMs)) yield [above + name, row]
      yield* rowsSince(nodes, row.below, sinceMs, `${above}${name}/`)
    }
  }
}

/** Adds a key to a set. False if the set had it already. */
function addNew(keys: Set<string>, key: string): boolean {
  const before = keys.size
  keys.add(key)
  return keys.size > before
}

/** The size that each earlier version of a row adds. It records their contents in `countedContents`. */
async function versionsOf(
  reader: BlockReader,
  { live, past }: Row,
  countedContents: Set<string>,
  options: Abortable,
): Promise<FileHistory['versions']> {
  const seenLeaves = new Set<string>()

  // Mark the leaves of the current content as seen, so that versions are not charged for them.
  for (const entry of live) await countUnseenBytes(reader, entry, seenLeaves, options)

  const versions: FileHistory['versions'] = []
  for (const version of past) {
    const [content] = contentOf(version)
    const isNewContent = content !== undefined && addNew(countedContents, content)
    const bytes = isNewContent ? await countUnseenBytes(reader, version, seenLeaves, options) : 0
    versions.push({ key: keyOfDot(version.dot), bytes })
  }
  return versions
}

/** The size of a file's leaves (its blocks of data) that are not in `seenLeaves`. It adds them to that set. */
async function countUnseenBytes(
  reader: BlockReader,
  { item }: Entry,
  seenLeaves: Set<string>,
  options: Abortable,
): Promise<number> {
  if (item.type !== 'file') return 0

  const whole = [{ cid: item.cid, length: item.sizeBytes }]
  const leaves = item.cid.code === codecs.raw ? whole : leavesOf(reader, item.cid, { ...options, skipRaw: true })

  let bytes = 0
  for await (const { cid, length } of leaves) {
    if (addNew(seenLeaves, keyOfBlock(cid))) bytes += length
  }
  return bytes
}
