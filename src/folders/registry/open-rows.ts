// The table rows that record which folders are open on this machine, and with which options.
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { count, flag, list, maybe, message, row, text, word } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { machineOf, writerPrefix } from '../map/entries.ts'
import type { FolderMode } from '../types.ts'
import type { OpenFolderOptions } from './open-options.ts'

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
    skipsSystemFiles: maybe(flag),
  }),
  { refuse: invalid },
)
const prefix = 'open/'

export function openRows(table: Table): OpenFolderOptions[] {
  return Array.from(table.range({ from: prefix, to: 'open0' }), ([, value]) => rows.decode(value))
}

export function putOpenRow({ only, lean, isPaused, isShort, skipsSystemFiles, ...options }: OpenFolderOptions): {
  put: string
  value: Uint8Array
} {
  return {
    put: prefix + options.name,
    value: rows.encode({ ...options, only, lean, isPaused, isShort, skipsSystemFiles }),
  }
}

export function deleteOpenRow(name: string): TableOperation {
  return { delete: prefix + name }
}

export function newWriter(machine: string, random: Random): string {
  return `${writerPrefix(machine)}~${Buffer.from(random.bytes(6)).toString('base64url')}`
}

/**
 * Gives every open folder a new writer ID. Call it when this home directory is a copy of one that may have kept
 * running. The original's later writes are unknown here, and other machines would mistake new writes under the same ID
 * for ones that they have already replaced.
 */
export async function renewAuthors(table: Table, random: Random): Promise<void> {
  const renewed = openRows(table).map((options) => ({ ...options, author: newWriter(machineOf(options), random) }))
  await table.write(renewed.map(putOpenRow))
}
