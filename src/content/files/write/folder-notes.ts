// The rows in which `get` records what it has written to the directories of a mirror. A fingerprint of a file is called
// a *mark*, and the row with the claims (ownership.ts) of one directory is its *note*. An update of a few files gives
// each a row of its own, so that it need not rewrite a large note. An *intent* is a row with files that are about to be
// written. The next full `get` merges both kinds into the note. Every row has the format of a note, because earlier
// releases read them all as such. All paths here begin with a mirror's anchor (mirror-roots.ts).
import type { CID } from 'multiformats/cid'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { cid, flag, flat, list, maybe, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { FilesError } from '../errors.ts'
import type { Claim } from './ownership.ts'

/** By file name. A file has several after an interrupted run. */
export type ClaimsByName = Map<string, Claim[]>

const anyText = text('text', Number.MAX_SAFE_INTEGER)
const entriesMax = 2 ** 32 - 1

const lastGet = row('last get', {
  root: cid('root'),
  /** The version that it has updated; undefined if it was a full one. */
  since: maybe(cid('earlier root')),
  isDone: flag,
})
/** The last `get` whose output was a directory. */
export type LastGet = TypeOf<typeof lastGet>

const mirrorRoot = row('root of a mirror', {
  /** Its real path when it was last written. */
  location: anyText,
  /** See `identityOf`. */
  identity: maybe(anyText),
  /** Its modification time after the last run, unless that came from the content. */
  stamp: maybe(anyText),
  /** Versions that were written without complete records: by a release up to 0.7.0, or by a killed process. */
  unrecorded: list('list of versions', cid('root'), entriesMax),
})
export type MirrorRoot = TypeOf<typeof mirrorRoot>

const note = row('note of a folder', {
  path: anyText,
  /** The name of each file, and its mark right after it was written. An unknown mark is empty. */
  files: flat('list of files', { name: text('name', limits.nameUnitsMax), mark: text('mark', 64) }, entriesMax),
  lastGet: maybe(lastGet),
  /** The content of each of `files`. */
  cids: maybe(list('list of contents', maybe(cid('content')), entriesMax)),
  mirror: maybe(mirrorRoot),
  /** The mirrors that were written last, the latest first. */
  anchors: maybe(list('list of mirrors', anyText, entriesMax)),
})
export type Row = TypeOf<typeof note>

const { encode, decode } = message(note, {
  refuse: (what) => new FilesError('DISK_FAILED', `the saved list of files written to a directory has ${what}`),
})

export const decodeRow: (value: Uint8Array) => Row = decode

/** The rows that a path has besides its claims. */
type RowKind = 'last' | 'mode' | 'mirror' | 'alias' | 'recent'

export function readRow(table: Table, path: string, kind: RowKind): Row | undefined {
  const value = table.get(`${keyOf(path)}:${kind}`)
  return value && decode(value)
}

/** Without `fields`, deletes the row. */
export function putRow(path: string, kind: RowKind, fields: Partial<Row> | undefined): TableOperation {
  const key = `${keyOf(path)}:${kind}`
  return fields ? put(key, { path, ...fields }) : { delete: key }
}

/** Reads the whole table. */
export function* pathsWithLastGet(table: Table): Generator<string> {
  for (const [key, value] of table.range({})) if (key.endsWith(':last')) yield decode(value).path
}

export function hasNote(table: Table, path: string): boolean {
  if (table.get(keyOf(path))) return true
  return Array.from(table.range({ ...rowsBelow(path), limit: 1 })).length > 0
}

export function claimsIn(table: Table, path: string): ClaimsByName {
  const value = table.get(keyOf(path))
  const claims: ClaimsByName = value ? claimsOf(value) : new Map()

  // The row of a single file replaces what the note says. Intents sort last, and add to both.
  for (const [key, value] of table.range(rowsBelow(path))) {
    for (const [name, added] of claimsOf(value)) {
      const earlier = isIntent(key) ? (claims.get(name) ?? []) : []
      claims.set(name, withClaims(earlier, added))
    }
  }
  return claims
}

/** Leaves out the added claims that say nothing new, so that repeated failures do not lengthen the list. */
function withClaims(claims: readonly Claim[], added: readonly Claim[]): Claim[] {
  const isNew = ({ cid, mark }: Claim): boolean => mark !== undefined || !claims.some((claim) => cid?.equals(claim.cid))
  return [...claims, ...added.filter(isNew)]
}

/** Replaces all claims of a directory. Without `claims`, forgets the directory. */
export function noteRows(table: Table, path: string, claims: ClaimsByName | undefined): TableOperation[] {
  const key = keyOf(path)
  const merged = Array.from(table.range(rowsBelow(path)), ([rowKey]) => ({ delete: rowKey }))
  return [...merged, claims ? put(key, { path, ...columnsOf(claims) }) : { delete: key }]
}

/** `id` must be new for the directory. */
export function intentRow(path: string, id: string, claims: ClaimsByName): TableOperation {
  return put(`${keyOf(path)}/~${id}`, { path, ...columnsOf(claims) })
}

/** Replaces the claims of some files of a directory, and turns its intents into rows of single files. */
export function fileRows(table: Table, path: string, settled: ClaimsByName): TableOperation[] {
  const key = keyOf(path)
  const intents = Array.from(table.range(rowsBelow(path))).filter(([rowKey]) => isIntent(rowKey))
  const operations: TableOperation[] = intents.map(([rowKey]) => ({ delete: rowKey }))

  const intended = intents.flatMap(([, value]) => [...claimsOf(value).keys()])
  const unsettled = intended.filter((name) => !settled.has(name))
  const earlier: ClaimsByName = unsettled.length > 0 ? claimsIn(table, path) : new Map()

  for (const name of [...unsettled, ...settled.keys()]) {
    const claims = settled.get(name) ?? earlier.get(name)!
    const fileKey = `${key}/${sha256Text(name, 'hex')}`
    operations.push(claims.length > 0 ? put(fileKey, { path, ...columnsOf([[name, claims]]) }) : { delete: fileKey })
  }

  if (!table.get(key)) operations.push(put(key, { path }))
  return operations
}

function claimsOf(value: Uint8Array): ClaimsByName {
  const { files, cids } = decode(value)
  const claims: ClaimsByName = new Map()
  for (const [at, { name, mark }] of files.entries())
    claims.set(name, [...(claims.get(name) ?? []), { cid: cids?.[at], mark: mark || undefined }])

  return claims
}

function columnsOf(claimsByName: Iterable<[string, Claim[]]>): Pick<Row, 'files' | 'cids'> {
  const files: { name: string; mark: string }[] = []
  const cids: (CID | undefined)[] = []
  for (const [name, claims] of claimsByName) {
    for (const { cid, mark = '' } of claims) {
      files.push({ name, mark })
      cids.push(cid)
    }
  }
  return { files, cids }
}

function put(key: string, fields: Partial<Row> & { path: string }): TableOperation {
  const empty = { files: [], lastGet: undefined, cids: undefined, mirror: undefined, anchors: undefined }
  return { put: key, value: encode({ ...empty, ...fields }) }
}

function isIntent(key: string): boolean {
  return key.includes('/~')
}

/** The range of a directory's intents and rows of single files. '0' is the character after '/'. */
function rowsBelow(path: string): { from: string; to: string } {
  const key = keyOf(path)
  return { from: `${key}/`, to: `${key}0` }
}

function keyOf(path: string): string {
  return sha256Text(path, 'hex')
}
