// The table rows that record which folders are open on this machine, and with which options.
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { count, flag, list, maybe, message, row, text, word } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { machineOf, writerPrefix } from '../map/entries.ts'
import type { OpenFolderOptions } from './open-options.ts'
import type { FolderMode } from '../types.ts'

const rows = message(
  row('open folder', {
    name: text('name', Number.POSITIVE_INFINITY),
    id: text('id', limits.folderWriterCharactersMax),
    writer: text('writer', limits.folderWriterCharactersMax),
    path: maybe(text('path', Number.POSITIVE_INFINITY)),
    mode: word<FolderMode>('mode', ['both', 'send', 'receive']),
    keepMs: count('time'),
    author: maybe(text('writer', limits.folderWriterCharactersMax)),
    only: maybe(list('selection', text('path', Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY)),
    lean: maybe(flag),
    isPaused: maybe(flag),
    isShort: maybe(flag),
  }),
  { refuse: invalid },
)
const prefix = 'open/'

export function openRows(table: Table): OpenFolderOptions[] {
  return Array.from(table.range({ from: prefix, to: 'open0' }), ([, value]) => rows.decode(value))
}

export function putOpenRow({ only, lean, isPaused, isShort, ...options }: OpenFolderOptions): {
  put: string
  value: Uint8Array
} {
  return { put: prefix + options.name, value: rows.encode({ ...options, only, lean, isPaused, isShort }) }
}

export function deleteOpenRow(name: string): TableOperation {
  return { delete: prefix + name }
}

export function newWriter(machine: string, random: Random): string {
  return `${writerPrefix(machine)}~${Buffer.from(random.bytes(6)).toString('base64url')}`
}

/**
 * To be called when this home is a copy of one that may have gone on. What that wrote since is not known here, and others would take
 * whatever is written under the same name for something that they have seen and replaced.
 */
export async function renewAuthors(table: Table, random: Random): Promise<void> {
  await table.write(openRows(table).map((one) => putOpenRow({ ...one, author: newWriter(machineOf(one), random) })))
}
