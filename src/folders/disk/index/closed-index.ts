// The data that survives moving or closing a folder: its last file index, the progress of a move, and whether a
// baseline is due. The baseline (holds/baseline.ts) compares a directory's existing files with the folder.

import { chunksOf } from '../../../base/parallel.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { message, row, type TypeOf, text, word } from '../../../core/shapes.ts'
import { invalid } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import { closedIndex, type FileIndex, type IndexChange } from './file-index.ts'

/** The key that marks a pending baseline. Its value is 1 if the directory had entries, and 2 if it had none. */
export const pendingKey = (diskId: string): string => `baseline/${diskId}`

/** Saves a directory's index for the next baseline. While a baseline is pending, the previously saved index stays. */
export async function saveIndex(
  { table, index }: { table: Table; index: FileIndex },
  diskId: string,
  folderId: string,
): Promise<void> {
  if (table.get(pendingKey(diskId)) || !index.rootIdentity) return

  const closed = closedIndex(table, folderId)
  await closed.clear()

  const entries = index.all().map((entry): IndexChange => ({ entry }))
  const holds = index.holds().map((hold): IndexChange => ({ hold }))
  for (const rows of [entries, holds]) {
    for (const group of chunksOf(rows, folderLimits.smallEditsAtOnce)) await closed.write(group)
  }

  if (index.hasIgnoreRecords) await closed.write([{ hasIgnoreRecords: true }])
  await closed.write([{ rootIdentity: index.rootIdentity }])
}

const anyPath = text('path', Number.POSITIVE_INFINITY)
const relocation = row('move of a folder', {
  from: anyPath,
  to: anyPath,
  /** `rename` and `copy`: potluck moves the files. `find`: the user has already moved them. */
  way: word<'rename' | 'copy' | 'find'>('way', ['rename', 'copy', 'find']),
  /** The next step: save the index, clear it, move the files, and then compare them with the folder (the baseline). */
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

/** The table operations that clear a pending baseline and move, when the baseline ends or the folder is closed. */
export function baselineOver(diskId: string): TableOperation[] {
  return [{ delete: pendingKey(diskId) }, setRelocation(diskId, undefined)]
}
