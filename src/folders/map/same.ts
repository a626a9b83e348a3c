// Compares two rows field by field. The result equals a comparison of their encodings, without encoding them. Pure.
import type { Item } from '../types.ts'
import { isSameDot } from './entries.ts'
import type { Directory, Dot, Entry, Purged, Row, Version } from './types.ts'

export function isSameRow(a: Row, b: Row): boolean {
  if (a === b) return true
  return (
    isSameList(a.live, b.live, isSameEntry) &&
    isSameList(a.past, b.past, isSameVersion) &&
    isSameList(a.purged, b.purged, isSamePurged) &&
    isSameOptional(a.below, b.below, isSameDirectory)
  )
}

type Same<T> = (a: T, b: T) => boolean

function isSameList<T>(a: readonly T[], b: readonly T[], isSame: Same<T>): boolean {
  return a.length === b.length && a.every((value, at) => isSame(value, b[at]!))
}

function isSameOptional<T>(a: T | undefined, b: T | undefined, isSame: Same<T>): boolean {
  return a === b || (a !== undefined && b !== undefined && isSame(a, b))
}

function isSamePurged(a: Purged, b: Purged): boolean {
  return isSameDot(a, b) && a.andEarlier === b.andEarlier
}

function isSameEntry(a: Entry, b: Entry): boolean {
  if (!isSameOptional(a.item.extension, b.item.extension, (one, other) => Buffer.compare(one, other) === 0))
    return false
  return isSameDot(a.dot, b.dot) && a.atMs === b.atMs && a.isCopy === b.isCopy && isSameItem(a.item, b.item)
}

function isSameVersion(a: Version, b: Version): boolean {
  return isSameEntry(a, b) && a.untilMs === b.untilMs && isSameOptional<Dot>(a.by, b.by, isSameDot)
}

function isSameItem(a: Item, b: Item): boolean {
  if (a.type === 'folder' || b.type === 'folder') return a.type === b.type && hasSameAttributes(a, b)
  const isContent = a.cid.equals(b.cid) && a.sizeBytes === b.sizeBytes && a.dagBytes === b.dagBytes
  return isContent && a.type === b.type && hasSameAttributes(a, b)
}

/** Compares the modes, and the times of files. Links have neither. */
function hasSameAttributes(a: Item, b: Item): boolean {
  if (a.type === 'link' || b.type === 'link') return true
  if (a.mode !== b.mode) return false
  return a.type === 'folder' || b.type === 'folder' || a.mtimeMs === b.mtimeMs
}

function isSameDirectory(a: Directory, b: Directory): boolean {
  return a.names.equals(b.names) && a.unixfsRoot.equals(b.unixfsRoot) && totalFields.every((sum) => a[sum] === b[sum])
}

const totalFields = ['unixfsBytes', 'items', 'files', 'bytes', 'copies', 'odd', 'oldestMs', 'latestMs'] as const
