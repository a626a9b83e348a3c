// Derives the additions, changes and deletions at one path from its row in the folder's map. A row has the current
// entries (`live`) and the earlier versions (`past`) of one name, and a dot identifies the write of each. Pure.
import type { CID } from 'multiformats/cid'
import { machineOfCopy } from './conflict-names.ts'
import { compareTexts, isSuspect, keyOfDot, machineOf } from './entries.ts'
import { successorOf } from './renames.ts'
import type { Dot, Row } from './types.ts'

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
  suspect?: true
}

/** The changes in a row, unsorted. `origins` maps the key of an entry's dot to the path it was renamed from. */
export function changesOf(path: string, row: Row, origins?: ReadonlyMap<string, string>): Change[] {
  const { live, past } = row
  const fileEntries = [...live, ...past].filter(({ item }) => item.type !== 'folder')
  // For each earlier version, the entry that replaced it, if any.
  const successors = past.map((version) => successorOf(row, version))
  const isReplacement = (dot: Dot) => successors.some((entry) => entry?.dot === dot)

  const written = fileEntries.map((entry): Change => {
    const { dot, atMs, item, isCopy } = entry
    const what = isReplacement(dot) ? 'changed' : 'added'
    const content = item.type === 'folder' ? { cid: undefined, sizeBytes: 0 } : item
    const machine = (isCopy && machineOfCopy(path)) || machineOf(dot)
    const renamedFrom = origins?.get(keyOfDot(dot))

    return {
      path,
      what,
      atMs,
      machine,
      cid: content.cid,
      sizeBytes: content.sizeBytes,
      ...(renamedFrom && { renamedFrom }),
      ...(isSuspect(entry) && { suspect: true as const }),
    }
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

export function newestFirst(changes: readonly Change[]): Change[] {
  return changes.toSorted(compareChanges)
}

export function compareChanges(a: Change, b: Change): number {
  return b.atMs - a.atMs || compareTexts(a.path, b.path)
}
