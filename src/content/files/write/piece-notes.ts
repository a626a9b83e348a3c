// The table rows of written-pieces.ts. A `file/ID` row is the *note* of a partly written file. Earlier releases kept
// notes of complete files too, and a `piece/MULTIHASH` row with the location of each written block.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { readVarint } from '../../../base/frames.ts'
import { codecs } from '../../../core/block.ts'
import type { ReferencedFile, Table } from '../../../core/ports.ts'
import { cid, count, message, row, text } from '../../../core/shapes.ts'
import { FilesError } from '../errors.ts'

export const { encode: encodeNote, decode: decodeNote } = message(
  row('note of a file', {
    /** The file's current, temporary path. */
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** Its path once it is complete. */
    target: text('path', Number.MAX_SAFE_INTEGER),
    root: cid('CID of a file'),
    /** Always written as 0. Only earlier releases used it. */
    pieces: count('number of pieces'),
    /** The wall time of the last write. */
    wroteMs: count('time'),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the saved index of downloaded file pieces has ${what}`) },
)

export type Note = ReturnType<typeof decodeNote>
export type Names = Pick<Note, 'root' | 'path' | 'target'>

export const filePrefix = 'file/'
export const idCharacters = 12
const piecePrefix = 'piece/'

// A range ends at its prefix with `0`, the character that follows `/`.
export const noteRows = { from: filePrefix, to: 'file0' }
export const legacyPieceRows = { from: piecePrefix, to: 'piece0' }

/**
 * Decodes a `piece/` row: a file ID, an offset, a length and a path suffix. Undefined if its file's note is missing.
 */
export function legacyPiece(table: Table, key: string, value: Uint8Array): ReferencedFile | undefined {
  const fileId = Buffer.from(value.subarray(0, idCharacters)).toString('latin1')
  const note = table.get(filePrefix + fileId)
  if (!note) return undefined

  const offset = readVarint(value, idCharacters)
  const length = readVarint(value, offset.next)
  const pathSuffix = Buffer.from(value.subarray(length.next)).toString()

  const multihash = Digest.decode(Buffer.from(key.slice(piecePrefix.length), 'hex'))
  const cid = CID.createV1(codecs.raw, multihash)
  return { path: decodeNote(note).path + pathSuffix, blocks: [{ cid, offset: offset.value, length: length.value }] }
}
