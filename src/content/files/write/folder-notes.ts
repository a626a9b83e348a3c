// The table in which `get` records what it has written to each directory. A fingerprint of a file is called a *mark*,
// and the row with the marks of one directory is its *note*. An update of a few files gives each a row of its own, so
// that it need not rewrite a large note; the next full `get` merges those into the note. Every row has the format of
// a note, because earlier releases read them all as such.
import type { CID } from 'multiformats/cid'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { cid, flag, flat, maybe, message, row, text } from '../../../core/shapes.ts'
import { FilesError } from '../errors.ts'

/** A file's name and fingerprint. */
export interface MarkedFile {
  name: string
  mark: string
}

/** The marks in a directory, by file name. */
export type MarksByName = ReadonlyMap<string, string>

/** The last `get` whose output was a directory. */
export interface LastGet {
  root: CID
  /** The version that it has updated; undefined if it was a full one. */
  since: CID | undefined
  isDone: boolean
}

const { encode, decode } = message(
  row('note of a folder', {
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** The name of each file, and its fingerprint right after it was written. */
    files: flat('list of files', { name: text('name', limits.nameUnitsMax), mark: text('mark', 64) }, 2 ** 32 - 1),
    lastGet: maybe(row('last get', { root: cid('root'), since: maybe(cid('earlier root')), isDone: flag })),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the saved list of files written to a directory has ${what}`) },
)

export function hasNote(table: Table, path: string): boolean {
  return table.get(keyOf(path)) !== undefined
}

export function marksIn(table: Table, path: string): MarksByName {
  const note = table.get(keyOf(path))
  // The rows of single files are newer than the note, and so come last.
  const values = [...(note ? [note] : []), ...Array.from(fileRowsIn(table, path), ([, value]) => value)]
  const files = values.flatMap((value) => decode(value).files)

  return new Map(files.map(({ name, mark }) => [name, mark]))
}

/** Replaces all marks of a directory. Without `files`, forgets the directory. */
export function noteRows(table: Table, path: string, files: MarkedFile[] | undefined): TableOperation[] {
  const key = keyOf(path)
  const merged = Array.from(fileRowsIn(table, path), ([fileKey]) => ({ delete: fileKey }))
  return [...merged, files ? { put: key, value: encode({ path, files, lastGet: undefined }) } : { delete: key }]
}

/** Sets the mark of one file in the directory at `path`, or deletes its row. */
export function fileRow(path: string, name: string, mark: string | undefined): TableOperation {
  const key = `${keyOf(path)}/${sha256Text(name, 'hex')}`
  if (mark === undefined) return { delete: key }
  return { put: key, value: encode({ path, files: [{ name, mark }], lastGet: undefined }) }
}

export function lastGetOf(table: Table, path: string): LastGet | undefined {
  const value = table.get(lastGetKey(path))
  return value && decode(value).lastGet
}

export function lastGetRow(path: string, lastGet: LastGet): TableOperation {
  return { put: lastGetKey(path), value: encode({ path, files: [], lastGet }) }
}

/** The mark of a directory to which `get` has given a mode that restricts its owner (folder-modes.ts). */
export function modeMarkOf(table: Table, path: string): string | undefined {
  const value = table.get(modeKey(path))
  return value && decode(value).files[0]?.mark
}

export function modeRow(path: string, mark: string | undefined): TableOperation {
  if (mark === undefined) return { delete: modeKey(path) }
  return { put: modeKey(path), value: encode({ path, files: [{ name: '.', mark }], lastGet: undefined }) }
}

/** The directory that a row describes. */
export function directoryOfRow(value: Uint8Array): string {
  return decode(value).path
}

function fileRowsIn(table: Table, path: string): Iterable<[string, Uint8Array]> {
  const key = keyOf(path)
  // '0' is the character after '/'.
  return table.range({ from: `${key}/`, to: `${key}0` })
}

function lastGetKey(path: string): string {
  return `${keyOf(path)}:last`
}

function modeKey(path: string): string {
  return `${keyOf(path)}:mode`
}

function keyOf(path: string): string {
  return sha256Text(path, 'hex')
}
