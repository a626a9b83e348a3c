// The rows of the object index (object-index.ts).
//
// A table key is `SPACE/STEM`. The *stem* encodes the first bytes of the object key, and sorts as they do. If the
// object key is longer than that, the table key is `SPACE/STEM HASH`, with a hash of the whole object key.
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { TableOperation } from '../../core/ports.ts'
import { bytes, count, integer, maybe, message, row, text } from '../../core/shapes.ts'
import { FoldersError } from '../errors.ts'
import { mapLimits } from '../map/limits.ts'
import type { ObjectInfo } from './rows.ts'

export const keyBytesMax = 64 * 1024
/** Encodes and decodes a row's value. The labels in quotes are for error messages. */
export const tableValues = message(
  row('object', {
    key: text('key', keyBytesMax),
    object: maybe(
      row('object', {
        cid: bytes('CID', limits.cidCharactersMax),
        sizeBytes: count('size'),
        versionId: text('version', 64),
        writtenMs: count('time'),
        mtimeMs: integer('time'),
        extension: maybe(bytes('extension', mapLimits.extensionBytesMax)),
      }),
    ),
  }),
  { refuse: (what) => new FoldersError('FOLDER_INVALID', `the index of a folder's objects has ${what}`) },
)

/** `live`: current objects. `past`: keys with versions in the file tree. `versioned`: keys with S3 versions. */
export type Space = 'live' | 'past' | 'versioned'

export function putObject({ key, cid, ...rest }: ObjectInfo): TableOperation {
  return { put: tableKeyOf('live', key), value: tableValues.encode({ key, object: { ...rest, cid: cid.bytes } }) }
}

export function putKey(space: 'past' | 'versioned', key: string): TableOperation {
  return { put: tableKeyOf(space, key), value: tableValues.encode({ key, object: undefined }) }
}

export function deleteKey(space: Space, key: string): TableOperation {
  return { delete: tableKeyOf(space, key) }
}

/** The table keys of a space, from the stem of `first` to the end. */
export function rangeFrom(space: Space, first: Buffer): { from: string; to: string } {
  // '0' is the character after '/', so the range ends after the last key that begins with `SPACE/`.
  return { from: `${space}/${stemOf(first)}`, to: `${space}0` }
}

export function withoutHash(tableKey: string): string {
  const [spaceAndStem = ''] = tableKey.split(' ')
  return spaceAndStem
}

/** A table key has room for this many bytes of an object key. Longer keys with the same start are sorted in memory. */
const stemBytes = 630
const base64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
const ordered = '-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz'
/** Maps the character code of a digit in `base64` to that of the same digit in `ordered`. */
const orderedDigits = Buffer.alloc(128)
for (const [at, digit] of [...base64].entries()) orderedDigits[digit.charCodeAt(0)] = ordered.charCodeAt(at)

/** Base64 with an alphabet in ASCII order, which sorts as the bytes do. */
function stemOf(key: Buffer): string {
  const encoded = Buffer.from(key.subarray(0, stemBytes).toString('base64url'))
  for (const [at, digit] of encoded.entries()) encoded[at] = orderedDigits[digit]!
  return encoded.toString('latin1')
}

function tableKeyOf(space: Space, key: string): string {
  const bytes = Buffer.from(key)
  if (bytes.byteLength <= stemBytes) return `${space}/${stemOf(bytes)}`

  return `${space}/${stemOf(bytes)} ${sha256Text(bytes, 'hex').slice(0, 32)}`
}
