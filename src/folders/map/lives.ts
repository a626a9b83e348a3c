// Tells apart the files that have had one name, one after the other. They share a row, and renames.ts explains how that
// records edits, renames and deletions. A file *leaves* a name if the name is free afterwards. Pure.
import { entriesAt, isSameContent, keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Stay } from './lineage.ts'
import { departureOf } from './renames.ts'
import type { Entry, Row, Version } from './types.ts'

export const isFile = ({ item }: Entry): boolean => item.type !== 'folder'

/** The versions with which a file has left this name, the most recently ended first. */
export function leaversOf(row: Row): Version[] {
  const hasLeft = (version: Version): boolean =>
    departureOf(row, version) !== undefined && !entriesAt(row, version.untilMs).some(isFile)

  // Thinning may have dropped the successor of an older version, which would then seem to have left.
  return row.past.slice(0, mapLimits.versionsLast).filter(isFile).filter(hasLeft)
}

/** Undoing a deletion records no link. It shows as a later entry with the same content. */
export function isReturnOf(leaver: Version, entry: Entry): boolean {
  return entry !== leaver && entry.atMs >= leaver.untilMs && isSameContent(entry.item, leaver.item)
}

const endMsOf = (entry: Entry | Version): number => ('untilMs' in entry ? entry.untilMs : Number.POSITIVE_INFINITY)

/** The version with which the file of `entry` has left the name; undefined if it still has the name. */
export function leaverOf(row: Row, entry: Entry): Version | undefined {
  const leavers = leaversOf(row)
  const leaver =
    leavers.find((version) => version === entry) ?? leavers.findLast(({ untilMs }) => untilMs >= endMsOf(entry))
  return leaver ?? (row.live.some(isFile) ? undefined : row.past.find(isFile))
}

/** The entries of a row that belong to the same file as `last`, and have not ended after it. */
function lifeUpTo(row: Row, leavers: readonly Version[], last: Entry): Entry[] {
  const endMs = endMsOf(last)
  const startMs = leavers.find(({ untilMs }) => untilMs < endMs)?.untilMs ?? -1
  return [...row.live, ...row.past].filter((entry) => startMs < endMsOf(entry) && endMsOf(entry) <= endMs)
}

/** The dots (by `keyOfDot`) of the file that has the path of the first stay, or had it last, under all its names. */
export function ownDotsOf(stays: readonly Stay[]): Set<string> {
  const own = new Set<string>()
  const { row } = stays[0]!
  const last = row.live.find(isFile) ?? row.past.find(isFile)

  // By the write that has renamed it, each version that has become an entry at another path.
  const origins = new Map<string, { row: Row; last: Entry }>()
  const renames = new Set(stays.flatMap(({ renamedFrom }) => [...renamedFrom.keys()]))
  for (const stay of stays) {
    for (const version of stay.row.past) {
      const by = departureOf(stay.row, version)?.by
      if (by && renames.has(keyOfDot(by))) origins.set(keyOfDot(by), { row: stay.row, last: version })
    }
  }

  // The loop also visits the stays that it adds.
  const waiting = last ? [{ row, last }] : []
  for (const stay of waiting) {
    const leavers = leaversOf(stay.row)

    for (const entry of lifeUpTo(stay.row, leavers, stay.last)) {
      const key = keyOfDot(entry.dot)
      if (own.has(key)) continue
      own.add(key)

      const deleted = leavers.find((leaver) => isReturnOf(leaver, entry))
      const origin = origins.get(key) ?? (deleted && { row: stay.row, last: deleted })
      if (origin) waiting.push(origin)
    }
  }
  return own
}
