// Before a machine joins another cluster, the definitions of its folders are moved out of its records. Otherwise they
// would become siblings of that cluster's definitions with the same names. relisting.ts publishes them again, under
// another name if the cluster uses theirs.

import { deleteLocalRecords, localRecords } from '../../content/records/local-records.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { count, list, message, row, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { type Definition, definitionOf, folderPrefix } from './definitions.ts'

const withdrawn = row('withdrawn folder', {
  name: text('name', limits.recordKeyBytesMax),
  ids: list('list of ids', text('id', limits.folderWriterCharactersMax), limits.recordSiblingsHeldMax),
  keepMs: count('time'),
})
export type Withdrawn = TypeOf<typeof withdrawn>
const rows = message(withdrawn, { refuse: invalid })
const prefix = 'withdrawn/'

/** The folders that this machine's own records define, read without a running peer. */
export function locallyDefined(records: Table): Definition[] {
  const found = localRecords(records, folderPrefix).map((record) => definitionOf({ ...record, context: '' }))
  return found.filter((folder): folder is Definition => folder?.isEnded === false)
}

/** Moves the definitions into `folders`. No running peer may use `records`. It can be repeated after a crash. */
export async function withdrawFolders({ records, folders }: { records: Table; folders: Table }): Promise<void> {
  for (const { name, ids, keepMs } of locallyDefined(records)) {
    await folders.write([{ put: prefix + name, value: rows.encode({ name, ids: [...ids], keepMs }) }])
    await deleteLocalRecords(records, folderPrefix + name)
  }
}

export function withdrawnFolders(table: Table): Withdrawn[] {
  return Array.from(table.range({ from: prefix, to: 'withdrawn0' }), ([, value]) => rows.decode(value))
}

export function isWithdrawn(table: Table, name: string): boolean {
  return table.get(prefix + name) !== undefined
}

/** The table operation that marks a withdrawn folder as published again. */
export function relisted(name: string): TableOperation {
  return { delete: prefix + name }
}
