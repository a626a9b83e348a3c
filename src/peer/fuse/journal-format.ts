// Encodes the lines of a mount's journal and replays them after a crash. The journal records the paths whose changes
// are not in the folder yet. Each line is a checksum, a space and JSON. See docs/internals/formats.md. Pure.
import { crc32 } from 'node:zlib'
import { type Content, type Inode, isUnfinished, type Place } from './inode.ts'
import type { Attributes } from './protocol.ts'

export const journalVersion = 1

/**
 * The complete state of a path. It supersedes earlier records for that path.
 * - `before` identifies the folder's version on which the changes are based.
 * - `sent` is the CID of the content in an unconfirmed commit. After a crash, it shows whether that commit succeeded.
 * - `isPinned` has nothing to do with pins. It marks an SQLite database that is held back, and not shared until its own
 *   journals are merged or removed.
 */
export interface PathRecord extends Pick<Place, 'path' | 'before' | 'sent' | 'isPinned'> {
  /** Set if `now` was written only in part, such as a copy that was flushed halfway. */
  fragment?: Fragment | undefined
  /** Absent for a deletion. */
  now?: (Attributes & Pick<Inode, 'origin' | 'copyOfMs'> & { content: Content }) | undefined
}

interface Fragment {
  /** The file's last complete content, if the folder does not have it yet. */
  whole?: Content | undefined
}

export type Line =
  /** The first line. `boot` is the kernel's boot ID, which changes when the machine restarts. */
  | { version: number; boot: string | undefined }
  | { records: PathRecord[] }
  /** The number of leading lines that are durable, together with the staged bytes that they refer to. */
  | { synced: number }

const checksumOf = (json: string): string => crc32(json).toString(16).padStart(8, '0')

export function encodeLine(line: Line): string {
  const json = JSON.stringify(line)
  return `${checksumOf(json)} ${json}\n`
}

/** The journal records for these paths. A new file is recorded as absent until it is flushed. */
export function recordsOf(places: Iterable<Place>): PathRecord[] {
  return [...places].map(recordOf)
}

function recordOf(place: Place): PathRecord {
  const { path, before, sent, isPinned, inode } = place
  // `saved` is the content at the last flush.
  if (!inode?.saved) return { path, before, sent }

  const fragment = fragmentOf(place, inode)
  const { type, mode, mtimeMs, origin, copyOfMs, saved: content } = inode
  return { path, before, sent, isPinned, fragment, now: { type, mode, mtimeMs, origin, copyOfMs, content } }
}

/** Undefined if the flushed content counts as a complete file. */
function fragmentOf(place: Place, inode: Inode): Fragment | undefined {
  // `closed` is the content when the last writer closed the file.
  const isFlushedSinceClose = inode.saved !== inode.closed
  if (!isFlushedSinceClose || place.isPinned) return undefined

  const hasFailedWrites = inode.failed !== undefined
  if (!hasFailedWrites && !isUnfinished(inode)) return undefined

  const hasUncommittedChanges = place.changes > 0
  return { whole: hasUncommittedChanges ? inode.closed : undefined }
}

/**
 * Returns the latest record of each path. After a reboot (`boot` differs or is unknown) only synced lines count,
 * because the others may refer to bytes that never reached the disk.
 */
export function replay(text: string, boot: string | undefined): { records: PathRecord[]; isDamaged: boolean } {
  const lines = text.split('\n').map(decodeLine)
  const head = lines[0] && 'version' in lines[0] ? lines[0] : undefined
  if (head && head.version > journalVersion)
    throw new Error("the mount's staged changes were written by a newer potluck")

  const isSameBoot = boot !== undefined && head?.boot === boot
  // The last element never counts: it is empty, or a line that was cut off.
  const trustedCount = isSameBoot ? lines.length - 1 : syncedCount(lines)
  const trusted = lines.slice(0, trustedCount)

  const latest = new Map<string, PathRecord>()
  for (const line of trusted) {
    if (!line || !('records' in line)) continue
    for (const record of line.records) latest.set(record.path, record)
  }

  return { records: [...latest.values()], isDamaged: trusted.includes(undefined) }
}

function syncedCount(lines: readonly (Line | undefined)[]): number {
  return lines.findLast((line) => line !== undefined && 'synced' in line)?.synced ?? 0
}

/** Undefined for a line that is empty or damaged. */
function decodeLine(text: string): Line | undefined {
  // Skip the eight digits of the checksum and the space.
  const json = text.slice(9)
  return json !== '' && text.startsWith(checksumOf(json)) ? JSON.parse(json) : undefined
}
