// Lists the current and earlier versions of a name, from the rows of its directory (see lookup.ts). Pure.
// A conflict copy is shown under a name of its own, but stays in its original's row until one of the two is edited.

import { originalOf } from '../map/conflict-names.ts'
import { machineOf } from '../map/entries.ts'
import type { Shown } from '../map/shown.ts'
import { tagOf } from '../map/tags.ts'
import type { Entry, Row, Version } from '../map/types.ts'
import type { PathVersion } from '../types.ts'

/** The rows that may have versions of a name: its own and, for a conflict copy, that of its original. */
export function rowNamesOf(name: string): string[] {
  return [...new Set([name, originalOf(name) ?? name])]
}

/** `conflictCopy` is the item that is shown under the name, if the name has the form of a conflict copy's. */
export function versionsOfName(
  name: string,
  rows: ReadonlyMap<string, Row>,
  conflictCopy: Shown | undefined,
): PathVersion[] {
  const shown = conflictCopy ? [{ item: conflictCopy.item, tag: tagOf(conflictCopy), isCurrent: true }] : []
  const inRows = rowNamesOf(name).flatMap((rowName) =>
    versionsInRow(rowName, rows.get(rowName), { isOwnRow: rowName === name }),
  )
  return [...shown, ...inRows]
}

/** `isOwnRow` is false for the row of a conflict copy's original, whose entries are not current for the copy. */
function versionsInRow(rowName: string, row: Row | undefined, { isOwnRow }: { isOwnRow: boolean }): PathVersion[] {
  if (!row) return []

  const describe = (entry: Entry | Version, { isCurrent }: { isCurrent: boolean }): PathVersion => ({
    item: entry.item,
    tag: tagOf({ entries: [entry], row: rowName }),
    isCurrent,
    ended: 'by' in entry && entry.by ? { machine: machineOf(entry.by), atMs: entry.untilMs } : undefined,
  })
  const live = row.live.map((entry) => describe(entry, { isCurrent: isOwnRow }))
  const past = row.past.map((version) => describe(version, { isCurrent: false }))
  const versions = [...live, ...past]
  if (!row.below) return versions

  // Add a version for the directory, which can exist through its contents alone, without an entry of its own.
  const tag = tagOf({ entries: [], row: rowName })
  return [...versions, { item: { type: 'folder', mode: 0o755 }, tag, isCurrent: row.below.items > 0 }]
}
