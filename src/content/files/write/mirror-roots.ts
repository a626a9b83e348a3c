// Finds the records of a mirror, whose root may have moved. They are stored under its *anchor*, which is the path where
// it began, and stay there. *Aliases* lead from the root's identity and from its present path to the anchor.
import { stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { useFallback } from '../../../base/failures.ts'
import type { Random } from '../../../base/random.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { futurePath, markAt, readFolder } from '../system/disk.ts'
import { claimsIn, decodeRow, type MirrorRoot, pathsWithLastGet, putRow, readRow } from './folder-notes.ts'
import { joinNormalized } from './names.ts'

/** A mirror that is not where it was may have moved. Its records stay until this many others have been written. */
const recentMax = 64

/** Stays the same when a directory is renamed. Undefined without a birth time, because inode numbers are reused. */
export async function identityOf(path: string): Promise<string | undefined> {
  const stats = await stat(path, { bigint: true }).catch(useFallback)
  return stats?.isDirectory() && stats.birthtimeNs > 0n ? `${stats.ino}-${stats.birthtimeNs}` : undefined
}

/** A directory's modification time, which survives a move to another disk. Undefined if it is too coarse to be rare. */
export async function stampOf(path: string): Promise<string | undefined> {
  const stats = await stat(path, { bigint: true }).catch(useFallback)
  return stats && stats.mtimeNs % 1_000_000n !== 0n ? `${stats.mtimeNs}` : undefined
}

export function rootAt(table: Table, anchor: string): MirrorRoot | undefined {
  return readRow(table, anchor, 'mirror')?.mirror
}

/** The anchor of the mirror at the absolute path `top`, or one for a new mirror. */
export async function anchorOf(table: Table, top: string, random: Random): Promise<string> {
  const location = await futurePath(top)
  const identity = await identityOf(top)

  const byIdentity = identity && readRow(table, identity, 'alias')?.path
  if (byIdentity && rootAt(table, byIdentity)?.identity === identity) return byIdentity

  // An empty directory has nothing of an earlier mirror, whose records may still be needed elsewhere.
  const listing = await readFolder(top).catch(useFallback)
  const names = listing?.entries.map(({ name }) => name) ?? []
  const found = names.length > 0 ? await findByContents(table, { top, location, names }) : undefined
  if (found) return found

  const isTaken = rootAt(table, location) !== undefined
  return isTaken ? `${location}#${Buffer.from(random.bytes(8)).toString('hex')}` : location
}

/** For a directory with an unknown identity: it was restored, moved to another disk, or written by 0.7.0 or earlier. */
async function findByContents(
  table: Table,
  { top, location, names }: { top: string; location: string; names: string[] },
): Promise<string | undefined> {
  const byLocation = readRow(table, location, 'alias')?.path
  if (byLocation && rootAt(table, byLocation)?.location === location) return byLocation

  const stamp = await stampOf(top)
  for (const anchor of recentAnchors(table)) {
    const root = rootAt(table, anchor)
    if (root?.stamp && root.stamp === stamp && !(await isDirectory(root.location))) return anchor
  }

  // Earlier releases used the path as it was typed. A mark that still matches proves that their mirror was moved here.
  const isEarlier = (path: string): boolean => !rootAt(table, path) && readRow(table, path, 'last') !== undefined
  const hasFileOf = (anchor: string): boolean => {
    const claims = claimsIn(table, anchor)
    return names.some((name) => claims.get(name)?.some(({ mark }) => mark === markAt(joinNormalized(top, name))?.mark))
  }
  return [top, location].find(isEarlier) ?? pathsWithLastGet(table).filter(isEarlier).find(hasFileOf)
}

/** The rows by which `anchorOf` finds a mirror again. */
export function rootRows(table: Table, anchor: string, mirror: MirrorRoot): TableOperation[] {
  const aliases = mirror.identity ? [mirror.location, mirror.identity] : [mirror.location]
  const recent = [anchor, ...recentAnchors(table).filter((other) => other !== anchor)].slice(0, recentMax)

  return [
    putRow(anchor, 'mirror', { mirror }),
    ...aliases.map((alias) => putRow(alias, 'alias', { path: anchor })),
    putRow('', 'recent', { path: anchor, anchors: recent }),
  ]
}

function recentAnchors(table: Table): readonly string[] {
  return readRow(table, '', 'recent')?.anchors ?? []
}

/** Checks a random sample of rows, and returns the deletions of those whose directory is gone. */
export async function obsoleteRows(table: Table, random: Random, sampleSize: number): Promise<TableOperation[]> {
  const from = Buffer.from(random.bytes(8)).toString('hex')
  const recent = new Set(recentAnchors(table))
  const deletions: TableOperation[] = []

  for (const [key, value] of table.range({ from, limit: sampleSize })) {
    if (!(await isNeeded(table, decodeRow(value).path, recent))) deletions.push({ delete: key })
  }
  return deletions
}

async function isNeeded(table: Table, path: string, recent: ReadonlySet<string>): Promise<boolean> {
  for (let anchor = path; anchor !== dirname(anchor); anchor = dirname(anchor)) {
    const root = rootAt(table, anchor)
    if (!root) continue

    const isInPlace = (await isDirectory(root.location)) && (await identityOf(root.location)) === root.identity
    if (isInPlace) return await isDirectory(root.location + path.slice(anchor.length))
    return recent.has(anchor) || (await isCurrentCopy(table, anchor, root))
  }
  return await isDirectory(path)
}

/** True if another directory has taken the mirror's place, as after a restore, and no new mirror has begun there. */
async function isCurrentCopy(table: Table, anchor: string, { location }: MirrorRoot): Promise<boolean> {
  return readRow(table, location, 'alias')?.path === anchor && (await isDirectory(location))
}

async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(useFallback))?.isDirectory() === true
}
