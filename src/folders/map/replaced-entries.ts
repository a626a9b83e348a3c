// Finds the live entries of a row that an edit replaces, and decides whether the edit needs a new entry at all.
// A *dot* identifies one write. An edit's *tag* has the dots and the row of the version that the disk had.

import { sameBytes } from '../../base/bytes.ts'
import type { Edit } from '../types.ts'
import { isSameContent, isSameDot, keyOfDot } from './entries.ts'
import type { Tag } from './tags.ts'
import type { Dot, Entry, Row, StoredItem, Version } from './types.ts'

export interface WriterIdentity {
  writer: string
  /** Recognizes this disk's own writes, also under earlier writer IDs. Default: all writes by `writer`. */
  disk?: { isFromDisk(dot: Dot): boolean } | undefined
}

/** The live entries that an edit replaces. */
export interface Replaced {
  tag: Tag | undefined
  /** The name of their row. It differs from the edit's name if they were shown as a conflict copy. */
  rowName: string
  dots: Set<string>
}

/**
 * Decides whether an edit that leaves an item writes a new entry, reuses the `existing` live entries that have the same
 * content, or is dropped.
 */
export function actionFor(edit: Edit, existing: readonly Entry[], replaced: Replaced): 'write' | 'reuse' | 'drop' {
  const { now, isLate, isDistinct, isRecreated } = edit
  const isUnchanged = existing.some(({ dot, item }) => replaced.dots.has(keyOfDot(dot)) && isSameItem(item, now!))

  // A late edit writes a file again only to record where it was renamed from. That is void if the file has changed.
  if (isLate) return isUnchanged ? 'write' : 'drop'

  // The row has this content in an entry that the edit does not replace, as when another machine has added it.
  const isAlreadyAdded = existing.length > 0 && replaced.dots.size === 0

  // A distinct item is a different file that has taken over the path, so it is written even if it equals the old one.
  if (isDistinct || (isRecreated && now!.type === 'folder')) {
    const hadVersion = replaced.tag !== undefined
    return hadVersion && isAlreadyAdded ? 'reuse' : 'write'
  }

  return isAlreadyAdded || isUnchanged ? 'reuse' : 'write'
}

export function isOwnWrite({ writer, disk }: WriterIdentity, dot: Dot): boolean {
  return disk?.isFromDisk(dot) ?? dot.writer === writer
}

/** The write that has ended a version. If that was the deletion of a recreated item, it is the addition after it. */
function continuationOf({ by, untilMs }: Version, entries: readonly Entry[]): Dot | undefined {
  if (!by || entries.some(({ dot }) => isSameDot(dot, by))) return by

  const next = { writer: by.writer, count: by.count + 1 }
  return entries.some(({ dot, atMs }) => isSameDot(dot, next) && atMs === untilMs) ? next : by
}

/**
 * The live dots that an edit replaces, given the `dots` of the version that the disk has. One of those may have ended
 * and still live on under a later dot:
 * - This disk has replaced it itself, and a crash kept it from recording the new tag.
 * - It is a conflict copy that has moved from `originalRow` to its own `row`. `originalRow` is given only for a copy.
 */
export function liveDotsFor(
  dots: ReadonlySet<string>,
  author: WriterIdentity,
  row: Row,
  originalRow?: Row,
): Set<string> {
  const rows = originalRow ? [row, originalRow] : [row]
  const live = rows.flatMap(({ live }) => live)
  const past = rows.flatMap(({ past }) => past)

  const liveDots = new Set<string>()
  const waiting = [...dots]
  const seen = new Set(waiting)

  // Follow each dot to the write that ended it, for as long as those writes continue the disk's version.
  while (waiting.length > 0) {
    const key = waiting.pop()!
    if (live.some(({ dot }) => keyOfDot(dot) === key)) liveDots.add(key)

    const version = past.find(({ dot }) => keyOfDot(dot) === key)
    const endedBy = version && continuationOf(version, [...live, ...past])
    if (!endedBy || seen.has(keyOfDot(endedBy))) continue

    const isMovedCopy = (entry: Entry): boolean =>
      entry.isCopy && isSameDot(entry.dot, endedBy) && isSameContent(entry.item, version.item)
    const livesOn = isOwnWrite(author, endedBy) || (originalRow !== undefined && live.some(isMovedCopy))
    if (!livesOn) continue

    seen.add(keyOfDot(endedBy))
    waiting.push(keyOfDot(endedBy))
  }
  return liveDots
}

/** Compares content and attributes. A disk does not store `extension`, so it is compared only if `b` has one. */
export function isSameItem(a: StoredItem, b: StoredItem): boolean {
  if (b.extension && !(a.extension && sameBytes(a.extension, b.extension))) return false
  if (a.type === 'file' && b.type === 'file') return a.mode === b.mode && a.mtimeMs === b.mtimeMs && isSameContent(a, b)
  if (a.type === 'folder' && b.type === 'folder') return a.mode === b.mode
  return isSameContent(a, b)
}
