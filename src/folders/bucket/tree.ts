// Reads and writes a state's bucket tree: a second tree beside the files, with the S3 versions and the bucket's
// settings. It has the same structure as the map, so it is merged, replicated and expired like the files.
// docs/internals/formats.md has its layout. A *row* has the current (`live`) and earlier (`past`) entries of one name.

import { sameBytes } from '../../base/bytes.ts'
import { sha256Text } from '../../core/block.ts'
import type { DirectoriesDeps } from '../map/directories.ts'
import type { Author } from '../map/edits.ts'
import { addEntry, endEntries, purge } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { changeRows } from '../map/paths.ts'
import { noBytes } from '../map/trees.ts'
import type { Directory, Row, State, StoredItem } from '../map/types.ts'
import { type BucketSettings, decoded, settingsRecords } from './formats.ts'
import { bucketLimits } from './limits.ts'

export type FileItem = StoredItem & { type: 'file' }

export interface BucketPut {
  bucketPath: string
  /** Undefined deletes the entry, which then stays for the folder's retention period. */
  item: (FileItem & { extension: Uint8Array }) | undefined
  /**
   * Deletes the entry although `item` is given. If the path has no current entry, `item` is written first and then
   * deleted, so that it appears in the history.
   */
  isDeleted?: true
}

export const noContent: FileItem = {
  type: 'file',
  cid: noBytes,
  sizeBytes: 0,
  dagBytes: 0,
  mode: 0,
  mtimeMs: 0,
}

/** A *note* is an entry without content, whose data is its `extension`. An undefined `extension` deletes the note. */
export function notePut(bucketPath: string, extension: Uint8Array | undefined): BucketPut {
  if (!extension) return { bucketPath, item: undefined }
  return { bucketPath, item: { ...noContent, extension } }
}

export async function noteIn(
  nodes: Nodes,
  directory: Directory | undefined,
  name: string,
): Promise<Uint8Array | undefined> {
  if (!directory) return undefined

  const row = await nodes.row(directory.names, name)
  return row?.live[0]?.item.extension
}

/** Applies puts to the bucket tree; the last put for a path wins. The state's format (`form`) must be 3. */
export async function putInBucket(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly BucketPut[],
  { writer, nowMs }: Author,
): Promise<State> {
  if (puts.length === 0) return state

  const putsByPath = new Map(puts.map((put) => [put.bucketPath, put]))
  let writeCount = state.vector.get(writer) ?? 0
  const updating = { ...deps, form: state.form, isBucketTree: true }

  /** Replaces a row's live entry, or deletes it if `item` is undefined. Each write gets its own ID (`dot`). */
  const write = (row: Row, item: BucketPut['item']): Row => {
    if (hasItem(row, item)) return row

    writeCount++
    const dot = { writer, count: writeCount }
    const hasRoomInHistory = row.past.length < bucketLimits.revisionsKept
    const trimmed = hasRoomInHistory ? row : purge(row, state.form)

    const everyEntry = () => true
    const ended = endEntries(trimmed, everyEntry, dot, nowMs)
    return item ? addEntry(ended, { dot, item, atMs: nowMs, isCopy: false }) : ended
  }

  const bucket = await changeRows(updating, state.bucket, putsByPath.keys(), (path, row) => {
    const { item, isDeleted } = putsByPath.get(path)!
    if (!isDeleted) return write(row, item)

    const hasCurrentEntry = row.live.length > 0
    const rowWithEntry = hasCurrentEntry ? row : write(row, item)
    return write(rowWithEntry, undefined)
  })

  if (!bucket || bucket === state.bucket) return state
  return { ...state, bucket, vector: new Map(state.vector).set(writer, writeCount) }
}

/** True if writing `item` would change nothing. Items are compared by their extensions alone. */
function hasItem(row: Row, item: BucketPut['item']): boolean {
  if (!item) return row.live.length === 0

  const currentExtension = row.live[0]?.item.extension
  return currentExtension !== undefined && sameBytes(currentExtension, item.extension)
}

const noSettings: BucketSettings = { versioning: undefined, hasLock: false, defaultRetention: undefined }

export async function settingsOf(nodes: Nodes, { bucket }: State): Promise<BucketSettings> {
  return decoded(settingsRecords, await noteIn(nodes, bucket, 'settings')) ?? noSettings
}

/** A hash that is equal for states with the same settings and documents. */
export async function configurationOf(nodes: Nodes, state: State): Promise<string> {
  const parts = [JSON.stringify(await settingsOf(nodes, state))]

  for (const name of ['cors', 'lifecycle', 'tagging']) {
    const row = await nodes.row(state.bucket?.names, name)
    // A document is a directory of pieces, so the CID of that directory identifies its content.
    const documentCid = row?.below?.names
    parts.push(String(documentCid))
  }
  return sha256Text(parts.join(' '), 'hex')
}

export function settingsPuts(settings: BucketSettings): BucketPut[] {
  // The `versioned` note is empty, because only the time of its write matters.
  const versionedNote = settings.versioning ? new Uint8Array() : undefined
  return [notePut('settings', settingsRecords.encode(settings)), notePut('versioned', versionedNote)]
}

/** When versioning was first configured: the time of the `versioned` entry, which is written only once. */
export async function versionedSinceMs(nodes: Nodes, { bucket }: State): Promise<number> {
  const row = await nodes.row(bucket?.names, 'versioned')
  return row?.live[0]?.atMs ?? Number.POSITIVE_INFINITY
}

/**
 * Reads a document such as the lifecycle rules. It is stored in pieces inside the map, so a member that can list the
 * bucket never has to fetch it.
 */
export async function documentOf(nodes: Nodes, { bucket }: State, name: string): Promise<Uint8Array | undefined> {
  const row = await nodes.row(bucket?.names, name)
  const directory = row?.below

  const pieces: Uint8Array[] = []
  while (pieces.length < piecesMax) {
    const piece = await noteIn(nodes, directory, String(pieces.length))
    if (!piece) break
    pieces.push(piece)
  }
  return pieces.length > 0 ? Buffer.concat(pieces) : undefined
}

const piecesMax = bucketLimits.documentBytesMax / bucketLimits.pieceBytes

export function documentPuts(name: string, content: Uint8Array | undefined): BucketPut[] {
  return Array.from({ length: piecesMax }, (_, at) => {
    const piece = content?.subarray(at * bucketLimits.pieceBytes, (at + 1) * bucketLimits.pieceBytes)
    // The first piece is stored even if it is empty, so that an empty document exists.
    const isStored = at === 0 || Boolean(piece?.byteLength)
    return notePut(`${name}/${at}`, isStored ? piece : undefined)
  })
}
