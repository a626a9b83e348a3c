// Decides from a path's index entry and its current stat whether it has changed locally, and how a remote change is applied. Pure.

import type { Capabilities } from '../../content/files/system/capabilities.ts'
import { mayBeSameId } from '../../content/files/system/file-id.ts'
import type { Item, Loss, Wanted } from '../types.ts'
import type { FileStat } from './fs/user-files.ts'
import type { IndexEntry } from './index/file-index.ts'
import { diskLimits } from './limits.ts'

/** True if the stat shows no change. False does not imply that the content differs. */
export function isUntouched(before: FileStat, now: FileStat): boolean {
  return (
    hasSameBytes(before, now) &&
    before.mode === now.mode &&
    // Ignore a placeholder's ctime, which changes when the file is evicted to the cloud. The file is read again when
    // its content is back.
    (before.changedMs === now.changedMs || (now.isPlaceholder === true && before.changedMs > 0)) &&
    before.journal === now.journal
  )
}

export function isSameStat(before: FileStat | undefined, now: FileStat | undefined): boolean {
  return now && before ? isUntouched(before, now) : now === before
}

/** True if a write right after this stat could leave the same timestamp, so that the file must be read again. */
export function isRacy({ kind, mtimeMs, journal }: FileStat, { timeStepMs }: Capabilities, statAtMs: number): boolean {
  // With fine-grained timestamps there is no race, since the scanner waits for more than one tick before it reads a
  // file. That wait does not cover a database's write-ahead log, so such a database is still checked.
  if (kind !== 'file' || (timeStepMs < diskLimits.quietMs && journal === undefined)) return false
  return Math.abs(statAtMs - mtimeMs) < timeStepMs + diskLimits.quietMs
}

/** Like `isUntouched`, but allows a rename or `chmod`, which change the ctime. */
export function hasSameBytes(before: FileStat, now: FileStat): boolean {
  const hasLargeId = typeof before.inode === 'bigint' && !before.fingerprint.startsWith('-')
  if (hasLargeId && !mayBeSameId(before.inode, now.inode)) return false
  return before.kind === now.kind && before.sizeBytes === now.sizeBytes && before.fingerprint === now.fingerprint
}

export type Content = Pick<Extract<Item, { type: 'link' }>, 'cid' | 'sizeBytes' | 'dagBytes'>

/** Builds the item for a path. Attributes that the disk cannot store (modes on Windows, exact times on FAT) keep their indexed values. */
export function itemOf(
  entry: IndexEntry | undefined,
  now: FileStat,
  content: Content | undefined,
  volume: Capabilities,
): Item {
  const before = entry && entry.stat.kind === now.kind ? entry : undefined
  const oldMode = before?.item.type === 'link' ? undefined : before?.item.mode
  const isKept = oldMode !== undefined && (!volume.modes || before?.stat.mode === now.mode)
  const mode = isKept ? oldMode : volume.modes ? now.mode : usualMode(now)
  if (!content) return { type: 'folder', mode }
  if (now.kind === 'link') return { type: 'link', ...content }
  const old = before?.item.type === 'file' ? before.item : undefined
  // Keep a database's indexed time if its content is unchanged. A SQLite checkpoint changes the time, but only moves
  // data from the write-ahead log, which was already shared.
  const isLogged = (before?.stat.journal ?? now.journal) !== undefined
  const isRestored = old?.cid.equals(content.cid) && (isLogged || isStoredAs(old.mtimeMs, now.mtimeMs, volume))
  const mtimeMs = old && (before?.stat.mtimeMs === now.mtimeMs || isRestored) ? old.mtimeMs : now.mtimeMs
  return { type: 'file', ...content, mode, mtimeMs }
}

/** The mode of a new entry on a disk without modes. It respects a mount that denies access to other users. */
function usualMode({ kind, mode }: FileStat): number {
  const readers = mode & 0o044
  return kind === 'folder' ? 0o700 | readers | (readers >> 2) : 0o600 | readers
}

/** True if the disk may have stored `timeMs` as `nowMs`. */
function isStoredAs(timeMs: number, nowMs: number, volume: Capabilities): boolean {
  if (!isInRange(timeMs, volume) || isRounded(timeMs, nowMs) || Math.abs(timeMs - nowMs) < volume.timeStepMs)
    return true
  return volume.timeStepMs > 1 && !volume.modes && isShifted(timeMs, nowMs)
}

function isInRange(timeMs: number, { earliestMs, latestMs }: Capabilities): boolean {
  return timeMs >= earliestMs && timeMs <= latestMs
}

/** True if two times differ by a time zone offset. FAT stores local time, so a new zone or DST shifts all its times. */
export function isShifted(beforeMs: number, nowMs: number): boolean {
  const quarters = Math.round((nowMs - beforeMs) / 900_000)
  return (
    nowMs % 10 === 0 &&
    quarters !== 0 &&
    Math.abs(quarters) <= 104 &&
    Math.abs(nowMs - beforeMs - quarters * 900_000) < 2_000
  )
}

/** The attributes that could not be set on a received file. A disk without modes is reported once, not with each file. */
export function unappliedOf(item: Item, now: FileStat, volume: Capabilities): Loss[] {
  if (item.type !== 'file') return []
  const losses: Loss[] = []
  if (!isInRange(item.mtimeMs, volume)) losses.push('date')
  if (volume.modes && now.mode !== ownersMode(item)) losses.push('mode')
  return losses
}

/**
 * The mode to set locally. The file's owner always gets read access, which syncing needs. Special bits are dropped, so
 * that no other machine can create a setuid program here.
 */
export function ownersMode(item: Exclude<Item, { type: 'link' }>): number {
  return (item.mode & 0o777) | (item.type === 'folder' ? 0o500 : 0o400)
}

/**
 * True if `nowMs` may be `beforeMs` rounded to one or two seconds, as archives do. A file restored from an archive must
 * not count as edited, or it would return even if another machine has deleted it since.
 */
function isRounded(beforeMs: number, nowMs: number): boolean {
  return nowMs % 1_000 === 0 && Math.abs(beforeMs - nowMs) < 2_000
}

export function isSameItem(a: Item, b: Item): boolean {
  if (a.type === 'folder' || b.type === 'folder')
    return a.type === b.type && 'mode' in a && 'mode' in b && a.mode === b.mode
  if (a.type !== b.type || !a.cid.equals(b.cid)) return false
  return a.type === 'link' || b.type === 'link' || (a.mode === b.mode && a.mtimeMs === b.mtimeMs)
}

/** The action that brings a path to its wanted state. */
export type Step =
  /** The path is up to date, or has no indexed file to remove. */
  | 'none'
  /** The content matches; only the mode and time must be set. */
  | 'adjust'
  /** The path is vacant. */
  | 'put'
  /** The path has the indexed version, unchanged. */
  | 'replace'
  | 'remove'
  /** The path has a local change, which must be scanned first. */
  | 'scan'

export function stepTo({ item, tag }: Wanted, entry: IndexEntry | undefined, now: FileStat | undefined): Step {
  // Ignore the mode of a directory without a version tag. Scans do not index it, so 'scan' would repeat forever.
  const isAsIndexed = entry?.item.type === 'folder' && entry.tag === undefined ? hasSameBytes : isUntouched
  if (!item) {
    if (!now || !entry) return 'none'
    return isAsIndexed(entry.stat, now) ? 'remove' : 'scan'
  }
  if (entry && entry.tag === tag) return 'none'
  if (!now) return entry ? 'scan' : 'put'
  if (now.kind === 'folder' && item.type === 'folder') return 'adjust'
  if (!entry || !isAsIndexed(entry.stat, now)) return 'scan'
  return isSameContent(entry.item, item) ? 'adjust' : 'replace'
}

export function isSameContent(a: Item, b: Item): boolean {
  return a.type !== 'folder' && b.type !== 'folder' && a.type === b.type && a.cid.equals(b.cid)
}
