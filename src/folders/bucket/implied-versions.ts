// Derives S3 versions from a file in the folder's map. Pure.
//
// A change outside S3 stores no version. For example, S3 writes A, and then a user saves B and C on a disk. Only A is
// stored, so the versions B and C are *implied* from the file's *row* in the map, which holds its current (`live`) and
// earlier (`past`) entries.
import { emptyRow, isSuspect } from '../map/entries.ts'
import type { Row, State } from '../map/types.ts'
import { type ObjectInfo, objectIn } from '../objects/rows.ts'
import { isCommit } from '../state/writers.ts'
import { idFor } from './sequence.ts'
import { type FileItem, noContent } from './tree.ts'
import type { KeyVersion } from './version-type.ts'

interface KeyHistory {
  key: string
  state: State
  row: Row | undefined
  /** The key's current file as a version. Undefined if the file was deleted. */
  file: KeyVersion | undefined
  newestStored: KeyVersion | undefined
  /** When the key's stored versions last changed; if it has none, when versioning began. */
  lastStoredMs: number
  versioningBeganMs: number
  /** The number with which the ID of the next version begins. */
  nextNumber: number
}

export interface Implied {
  /** Newest first. */
  versions: KeyVersion[]
  /** The newest stored version, with the time of its replacement, if an implied version has replaced it. */
  displaced?: KeyVersion | undefined
}

/** A version for each content that the file has had since its last stored one, and a delete marker if it is gone. */
export function impliedVersions(history: KeyHistory): Implied {
  const { key, file, newestStored, versioningBeganMs } = history

  // The chain runs from old to new, and begins with the newest stored version, if any.
  const chain = newestStored ? [newestStored] : []
  let { nextNumber } = history
  const append = (version: KeyVersion): void => {
    const previous = chain.pop()
    if (previous) chain.push(replaced(previous, version.writtenMs))

    // The ID with which the version comes only serves to make its final ID unique.
    chain.push({ ...version, id: idFor(nextNumber, version.id) })
    nextNumber++
  }

  const unstored = unstoredPast(history)
  if (file) unstored.push(file)
  for (const version of unstored) {
    if (isSameFile(version, chain.at(-1))) continue

    // The first version is the null version if it was written before versioning began.
    const isNull = chain.length === 0 && version.writtenMs <= versioningBeganMs
    append({ ...version, isNull })
  }

  const last = chain.at(-1)
  const needsDeleteMarker = !file && last && !last.isMarker
  if (needsDeleteMarker)
    append(newVersion({ key, id: last.id, file: undefined, writtenMs: deletedAtMs(history, last) }))

  if (!newestStored) return { versions: chain.reverse() }

  const [displaced, ...implied] = chain
  return implied.length > 0 ? { versions: implied.reverse(), displaced } : { versions: [] }
}

/** The earlier versions of the file since its last change through S3, oldest first. */
function unstoredPast({ key, row, lastStoredMs }: KeyHistory): KeyVersion[] {
  // `past` is newest first. An entry ended at `untilMs`, through the write `by`. A commit is a write through S3.
  const past = row?.past ?? []
  const firstStored = past.findIndex(({ untilMs, by }) => untilMs <= lastStoredMs || (by && isCommit(by)))
  const ended = firstStored < 0 ? past : past.slice(0, firstStored)

  const versions: KeyVersion[] = []
  for (const entry of ended.toReversed()) {
    // A suspect entry is content that changed on a disk without an edit. It was never current.
    if (!entry.by || isSuspect(entry) || entry.item.type !== 'file') continue

    const object = objectIn(key, { ...emptyRow, live: [entry] })
    if (object) versions.push(newVersion({ key, id: object.versionId, file: entry.item, writtenMs: entry.atMs }))
  }
  return versions
}

/** When the file was deleted. If that is no longer known, the latest possible time. */
function deletedAtMs({ row, state }: KeyHistory, lastVersion: KeyVersion): number {
  const lastEntry = row?.past[0]
  if (lastEntry) return lastEntry.untilMs

  // The bound is the map's last change or, if the whole row has expired, the time up to which versions have expired.
  const boundMs = row ? state.top!.latestMs : state.forgottenMs
  return Math.max(lastVersion.writtenMs, boundMs)
}

/** The version for the key's current object. The map's item adds what an object lacks, such as the file's mode. */
export function versionOfFile(
  key: string,
  row: Row | undefined,
  { cid, mtimeMs, versionId, writtenMs, extension }: ObjectInfo,
): KeyVersion {
  const entry = row?.live.find(({ item }) => item.type === 'file' && item.cid.equals(cid))
  const item = entry?.item.type === 'file' ? entry.item : noContent

  const version = newVersion({ key, id: versionId, file: item, writtenMs })
  return { ...version, extension, content: { ...item, cid, mtimeMs } }
}

interface NewVersion {
  key: string
  id: string
  /** Undefined for a delete marker. */
  file: FileItem | undefined
  writtenMs: number
}

/** A version without tags or locks. */
export function newVersion({ key, id, file, writtenMs }: NewVersion): KeyVersion {
  return {
    id,
    key,
    content: file ?? noContent,
    extension: file?.extension,
    isMarker: !file,
    isNull: false,
    writtenMs,
    replacedMs: undefined,
    noncurrentMs: undefined,
    tags: [],
    retention: undefined,
    hold: undefined,
  }
}

export function isSameFile(version: KeyVersion, other: KeyVersion | undefined): boolean {
  return other?.isMarker === false && other.content.cid.equals(version.content.cid)
}

/** Marks a version as replaced. `replacedMs` keeps the first time that this happened, and `noncurrentMs` the last. */
export function replaced(version: KeyVersion, atMs: number): KeyVersion {
  return { ...version, replacedMs: version.replacedMs ?? atMs, noncurrentMs: atMs }
}
