// What is kept between two directories of a folder, or between closing and opening it: the last index, the fact that a baseline is
// due, and how far a move has come. baseline.ts uses them up.
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { message, row, type TypeOf, text, word } from '../../../core/shapes.ts'
import { invalid } from '../../errors.ts'
import { type Change, Memory } from './file-index.ts'
import { groupsOf } from '../scan/walk.ts'

/** Its value is 1 if the directory had entries, and 2 if it had none. */
export const pendingKey = (diskId: string): string => `baseline/${diskId}`

/** The index that a folder had on this machine when it was closed. */
export function closedIndex(table: Table, folderId: string): Memory {
  return new Memory(table, `closed.${folderId}`)
}

/** Keeps the index of a disk for the next baseline. One whose own baseline is unfinished leaves the earlier index in place. */
export async function saveIndex(
  { table, memory }: { table: Table; memory: Memory },
  diskId: string,
  folderId: string,
): Promise<void> {
  if (table.get(pendingKey(diskId)) || !memory.opening) return
  const closed = closedIndex(table, folderId)
  await closed.clear()
  const knowns = memory.all().map((known): Change => ({ known }))
  const holds = memory.holds().map((hold): Change => ({ hold }))
  for (const rows of [knowns, holds])
    for (const some of groupsOf(rows, limits.folderSmallEditsAtOnce)) await closed.write(some)
  await closed.write([{ opening: memory.opening }])
}

const anyPath = text('path', Number.POSITIVE_INFINITY)
const relocation = row('move of a folder', {
  from: anyPath,
  to: anyPath,
  /** `rename` and `copy`: potluck moves the files. `find`: the user has. */
  way: word<'rename' | 'copy' | 'find'>('way', ['rename', 'copy', 'find']),
  /** The next step. `compare`: the baseline. */
  step: word<'save' | 'clear' | 'move' | 'compare'>('step', ['save', 'clear', 'move', 'compare']),
})
export type Relocation = TypeOf<typeof relocation>
const relocations = message(relocation, { refuse: invalid })

export function relocationOf(table: Table, diskId: string): Relocation | undefined {
  const value = table.get(`relocation/${diskId}`)
  return value && relocations.decode(value)
}

export function setRelocation(diskId: string, next: Relocation | undefined): TableOperation {
  const key = `relocation/${diskId}`
  return next ? { put: key, value: relocations.encode(next) } : { delete: key }
}

/** Written when a baseline has ended, or its disk has been given up. */
export function baselineOver(diskId: string): TableOperation[] {
  return [{ delete: pendingKey(diskId) }, setRelocation(diskId, undefined)]
}
