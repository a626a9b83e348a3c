// Derives the additions, changes and deletions at one path from its row in the folder's map. A row has the current
// entries (`live`) and the earlier versions (`past`) of one name, and a dot identifies the write of each. Pure.
import type { CID } from 'multiformats/cid'
import { machineOfCopy } from './conflict-names.ts'
import { compareTexts, isSuspect, keyOfDot, machineOf } from './entries.ts'
import { successorOf } from './renames.ts'
import type { Dot, Entry, Row } from './types.ts'

export interface Change {
  path: string
  what: 'added' | 'changed' | 'deleted'
  atMs: number
  /** The machine that made the change. */
  machine: string
  /** The new content; undefined for a deletion. */
  cid: CID | undefined
  sizeBytes: number
  renamedFrom?: string
  /** For a deletion since a snapshot: where the file is now, unchanged. */
  movedTo?: string
  suspect?: true
  /** The entry that was written. In the list of deleted files, the one that was deleted. */
  entry?: Entry
  /** In the list of deleted files: the path after the renames of its directories, if that is another one. */
  presentPath?: string
  /** In the history of a file: the change is of another file, which had one of its names before. */
  otherFile?: true
}

/** The changes in a row, unsorted. `origins` maps the key of an entry's dot to the path it was renamed from. */
export function changesOf(path: string, row: Row, origins?: ReadonlyMap<string, string>): Change[] {
  const { live, past } = row
  const fileEntries = [...live, ...past].filter(({ item }) => item.type !== 'folder')
  // For each earlier version, the entry that replaced it, if any.
  const successors = past.map((version) => successorOf(row, version))
  const isReplacement = (dot: Dot) => successors.some((entry) => entry?.dot === dot)

  const written = fileEntries.map((entry) => {
    const what = isReplacement(entry.dot) ? 'changed' : 'added'
    return writeOf(path, entry, what, origins?.get(keyOfDot(entry.dot)))
  })

  const deleted: Change[] = []
  for (const [at, { by, untilMs, item }] of past.entries()) {
    const successor = successors[at]
    const isReplaced = successor !== undefined && successor.item.type !== 'folder'
    if (isReplaced || !by || item.type === 'folder') continue
    deleted.push({ path, what: 'deleted', atMs: untilMs, machine: machineOf(by), cid: undefined, sizeBytes: 0 })
  }

  return [...written, ...deleted]
}

/** The change that wrote an entry. */
function writeOf(path: string, entry: Entry, what: Change['what'], renamedFrom: string | undefined): Change {
  const { dot, atMs, item, isCopy } = entry
  const { cid, sizeBytes } = item.type === 'folder' ? { cid: undefined, sizeBytes: 0 } : item
  // A conflict copy is named after the machine that wrote its content. Another one may have written its entry.
  const machineInName = isCopy ? machineOfCopy(path) : undefined

  const change: Change = { path, what, atMs, machine: machineInName || machineOf(dot), cid, sizeBytes, entry }
  if (renamedFrom) change.renamedFrom = renamedFrom
  if (isSuspect(entry)) change.suspect = true
  return change
}

export function newestFirst(changes: readonly Change[]): Change[] {
  return changes.toSorted(compareChanges)
}

export function compareChanges(a: Change, b: Change): number {
  return b.atMs - a.atMs || compareTexts(a.path, b.path)
}
