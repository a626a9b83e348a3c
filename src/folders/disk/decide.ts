// Decides from a path's index entry and its current stat whether it has changed locally, and how a remote change is
// applied. Pure.
//
// An index entry is the last known state of a path on disk. An item is what the shared folder stores for a path, and a
// tag identifies its version. In a stat, `changedMs` is the ctime, `fingerprint` combines the inode with a time, and
// `journal` identifies the state of a database's write-ahead log.

import type { Capabilities } from '../../content/files/system/capabilities.ts'
import { mayBeSameId } from '../../content/files/system/file-id.ts'
import type { Item, Loss, Wanted } from '../types.ts'
import type { FileStat } from './fs/user-files.ts'
import type { IndexEntry } from './index/file-index.ts'
import { diskLimits } from './limits.ts'

/** True if the stat shows no change. False does not imply that the content differs. */
export function isUntouched(before: FileStat, after: FileStat): boolean {
  if (!hasSameBytes(before, after)) return false

  return isCtimeUnchanged(before, after) && before.mode === after.mode && before.journal === after.journal
}

function isCtimeUnchanged(before: FileStat, after: FileStat): boolean {
  if (before.changedMs === after.changedMs) return true

  // The index stores a ctime of 0 or less for a file that must be read again.
  const isMarkedForReading = before.changedMs <= 0
  if (isMarkedForReading) return false

  // Evicting a file to the cloud changes its ctime, and leaves a placeholder. It is read when its content is back.
  return after.isPlaceholder === true
}

export function isSameStat(before: FileStat | undefined, after: FileStat | undefined): boolean {
  if (!before || !after) return before === after
  return isUntouched(before, after)
}

/** True if a write right after this stat could leave the same timestamp, so that the file must be read again. */
export function isRacy({ kind, mtimeMs, journal }: FileStat, { timeStepMs }: Capabilities, statAtMs: number): boolean {
  if (kind !== 'file') return false

  // With fine-grained timestamps there is no race, since the scanner waits for more than one tick before it reads a
  // file. That wait does not cover a database's write-ahead log, so such a database is still checked.
  const hasFineTimes = timeStepMs < diskLimits.racyMarginMs
  if (hasFineTimes && journal === undefined) return false

  return Math.abs(statAtMs - mtimeMs) < timeStepMs + diskLimits.racyMarginMs
}

/** Like `isUntouched`, but allows a rename or `chmod`, which change the ctime. */
export function hasSameBytes(before: FileStat, after: FileStat): boolean {
  // The fingerprint has the inode, but rounded if it is above 2^53 (a bigint). So compare such inodes separately.
  const needsInodeCheck = typeof before.inode === 'bigint' && hasStableInode(before)
  if (needsInodeCheck && !mayBeSameId(before.inode, after.inode)) return false

  return before.kind === after.kind && before.sizeBytes === after.sizeBytes && before.fingerprint === after.fingerprint
}

/** On a disk whose inodes are not stable, a fingerprint begins with `-` in place of the inode. */
function hasStableInode({ fingerprint }: FileStat): boolean {
  return !fingerprint.startsWith('-')
}

/** The CID and sizes of a file's or link's content. */
export type Content = Pick<Extract<Item, { type: 'link' }>, 'cid' | 'sizeBytes' | 'dagBytes'>

/**
 * Builds the item for a path. `content` is undefined for a directory. Attributes that the disk cannot store (modes on
 * Windows, exact times on FAT) keep their indexed values.
 */
export function itemOf(
  entry: IndexEntry | undefined,
  stat: FileStat,
  content: Content | undefined,
  volume: Capabilities,
): Item {
  const before = entry?.stat.kind === stat.kind ? entry : undefined
  const mode = modeOf(before, stat, volume)

  if (!content) return { type: 'folder', mode }
  if (stat.kind === 'link') return { type: 'link', ...content }
  return { type: 'file', ...content, mode, mtimeMs: mtimeOf(before, stat, content, volume) }
}

function modeOf(before: IndexEntry | undefined, stat: FileStat, volume: Capabilities): number {
  if (before && before.item.type !== 'link') {
    const isChangedHere = volume.modes && before.stat.mode !== stat.mode
    if (!isChangedHere) return before.item.mode
  }
  return volume.modes ? stat.mode : usualMode(stat)
}

/** The modification time to share: the disk's if the user has changed it, and otherwise the one already shared. */
function mtimeOf(before: IndexEntry | undefined, stat: FileStat, content: Content, volume: Capabilities): number {
  const diskMs = stat.mtimeMs
  if (before?.item.type !== 'file') return diskMs

  const sharedMs = before.item.mtimeMs
  const hasDiskTimeChanged = before.stat.mtimeMs !== diskMs
  if (!hasDiskTimeChanged) return sharedMs

  const hasContentChanged = !before.item.cid.equals(content.cid)
  if (hasContentChanged) return diskMs

  // A SQLite checkpoint changes the time, but only moves data from the write-ahead log, which was already shared.
  const hasWriteAheadLog = (before.stat.journal ?? stat.journal) !== undefined
  if (hasWriteAheadLog) return sharedMs

  return isStoredAs(sharedMs, diskMs, volume) ? sharedMs : diskMs
}

/** The mode of a new entry on a disk without modes. It respects a mount that denies access to other users. */
function usualMode({ kind, mode }: FileStat): number {
  const othersReadBits = mode & 0o044
  const othersSearchBits = othersReadBits >> 2
  return kind === 'folder' ? 0o700 | othersReadBits | othersSearchBits : 0o600 | othersReadBits
}

/** True if the disk may have stored `timeMs` as `storedMs`. */
function isStoredAs(timeMs: number, storedMs: number, volume: Capabilities): boolean {
  // A time that the disk cannot represent may have become any other.
  if (!isInRange(timeMs, volume)) return true
  if (isRounded(timeMs, storedMs)) return true

  const isWithinResolution = Math.abs(timeMs - storedMs) < volume.timeStepMs
  if (isWithinResolution) return true

  const isLikeFat = volume.timeStepMs > 1 && !volume.modes
  return isLikeFat && isShifted(timeMs, storedMs)
}

function isInRange(timeMs: number, { earliestMs, latestMs }: Capabilities): boolean {
  return timeMs >= earliestMs && timeMs <= latestMs
}

/** Time zones differ by whole quarters of an hour, and by at most 26 hours. */
const zones = { stepMs: 900_000, stepsMax: 104 }
/** The resolution of times is 10 ms on exFAT, and two seconds on FAT. */
const fatSteps = { finestMs: 10, coarsestMs: 2_000 }

/** True if two times differ by a time zone offset. FAT stores local time, so a new zone or DST shifts all its times. */
export function isShifted(beforeMs: number, afterMs: number): boolean {
  if (afterMs % fatSteps.finestMs !== 0) return false

  const shiftMs = afterMs - beforeMs
  const steps = Math.round(shiftMs / zones.stepMs)
  if (steps === 0 || Math.abs(steps) > zones.stepsMax) return false

  return Math.abs(shiftMs - steps * zones.stepMs) < fatSteps.coarsestMs
}

/** False for a file whose stat is not that of `item` as the puller writes it. */
export function hasSizeAndTimeOf(item: Item, stat: FileStat, { timeStepMs }: Capabilities): boolean {
  if (item.type !== 'file') return true
  return stat.sizeBytes === item.sizeBytes && Math.abs(stat.mtimeMs - item.mtimeMs) < timeStepMs
}

/**
 * The attributes that could not be set on a received file. A disk without modes is reported once, not with each file.
 */
export function unappliedOf(item: Item, stat: FileStat, volume: Capabilities): Loss[] {
  if (item.type !== 'file') return []

  const losses: Loss[] = []
  if (!isInRange(item.mtimeMs, volume)) losses.push('date')
  if (volume.modes && stat.mode !== ownersMode(item)) losses.push('mode')
  return losses
}

/**
 * The mode to set locally. The file's owner always gets read access, which syncing needs. Special bits are dropped, so
 * that no other machine can create a setuid program here.
 */
export function ownersMode(item: Exclude<Item, { type: 'link' }>): number {
  const ownerAccess = item.type === 'folder' ? 0o500 : 0o400
  return (item.mode & 0o777) | ownerAccess
}

/**
 * True if `afterMs` may be `beforeMs` rounded to one or two seconds, as archives do. A file restored from an archive
 * must not count as edited, or it would return even if another machine has deleted it since.
 */
function isRounded(beforeMs: number, afterMs: number): boolean {
  return afterMs % 1_000 === 0 && Math.abs(beforeMs - afterMs) < 2_000
}

export function isSameItem(a: Item, b: Item): boolean {
  switch (a.type) {
    case 'folder':
      return b.type === 'folder' && a.mode === b.mode
    case 'link':
      return b.type === 'link' && a.cid.equals(b.cid)
    case 'file':
      return b.type === 'file' && a.cid.equals(b.cid) && a.mode === b.mode && a.mtimeMs === b.mtimeMs
  }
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

/** Chooses the step for a remote change. `stat` is undefined if nothing is at the path. */
export function stepTo({ item, tag }: Wanted, entry: IndexEntry | undefined, stat: FileStat | undefined): Step {
  if (!item) return stepToRemove(entry, stat)

  const isUpToDate = entry !== undefined && entry.tag === tag
  return isUpToDate ? 'none' : stepToWrite(item, entry, stat)
}

function stepToRemove(entry: IndexEntry | undefined, stat: FileStat | undefined): Step {
  if (!stat || !entry) return 'none'
  return isAsIndexed(entry, stat) ? 'remove' : 'scan'
}

function stepToWrite(item: Item, entry: IndexEntry | undefined, stat: FileStat | undefined): Step {
  // An indexed path that is vacant has been deleted here, which is a local change.
  if (!stat) return entry ? 'scan' : 'put'
  if (stat.kind === 'folder' && item.type === 'folder') return 'adjust'

  const hasLocalChange = !entry || !isAsIndexed(entry, stat)
  if (hasLocalChange) return 'scan'
  return isSameContent(entry.item, item) ? 'adjust' : 'replace'
}

function isAsIndexed(entry: IndexEntry, stat: FileStat): boolean {
  // Ignore the mode of a directory without a version tag. Scans do not index it, so 'scan' would repeat forever.
  const isUntaggedDirectory = entry.item.type === 'folder' && entry.tag === undefined
  return isUntaggedDirectory ? hasSameBytes(entry.stat, stat) : isUntouched(entry.stat, stat)
}

export function isSameContent(a: Item, b: Item): boolean {
  if (a.type === 'folder' || b.type === 'folder') return false
  return a.type === b.type && a.cid.equals(b.cid)
}
