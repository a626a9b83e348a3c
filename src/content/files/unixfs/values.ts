// Converts the structured values of `potluck dag` to and from DAG-CBOR blocks, in which they are stored, and DAG-JSON,
// which commands and HTTP use. Decoded values share no memory with the store.

import * as dagCbor from '@ipld/dag-cbor'
import * as dagJson from '@ipld/dag-json'
import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { Block, CoreError, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { formatSize } from '../../../core/units.ts'
import { FilesError } from '../errors.ts'
import { decodedAs } from './links.ts'

/** Throws VALUE_INVALID and BLOCK_TOO_LARGE. */
export function blockOfValue(value: unknown): Block {
  orInvalid('this value cannot be stored', () => requirePlain(value))
  const bytes = orInvalid('this value cannot be stored', () => new Uint8Array(dagCbor.encode(value)))
  if (bytes.byteLength > limits.blockBytesMax) throw valueTooLarge()

  // Check that the bytes can be decoded, because the encoder accepts some values that the decoder rejects.
  orInvalid('this value could not be read again', () => dagCbor.decode(bytes))
  return Block.of(codecs.dagCbor, bytes)
}

/**
 * Rejects values that the encoder would change silently: it drops private fields and getters, and stores any typed
 * array as bytes.
 */
function requirePlain(value: unknown): void {
  if (typeof value === 'string' && !value.isWellFormed()) throw new Error('it has text that is not valid Unicode')
  if (typeof value !== 'object' || value === null) return
  if (Object.prototype.toString.call(value) === '[object Uint8Array]') return
  if ('multihash' in value && CID.asCID(value)) return

  const prototype = Object.getPrototypeOf(value)
  // A plain object has `Object.prototype` (of any realm) or no prototype.
  const isPlain = Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null
  if (!isPlain)
    throw new Error(`it has an instance of ${value.constructor?.name}; use plain objects, arrays and Uint8Array`)

  const looksLikeLink = '/' in value && (Object.keys(value).length === 1 || 'bytes' in value)
  if (looksLikeLink) throw new Error("an object with the key '/' would be taken for a link; a link is a CID object")

  const parts = Array.isArray(value) ? value : Object.entries(value).flat()
  for (const part of parts) requirePlain(part)
}

export function valueTooLarge(): CoreError {
  const most = formatSize(limits.blockBytesMax)
  return new CoreError('BLOCK_TOO_LARGE', `a node can have at most ${most}; add large parts as files and link to them`)
}

/** Throws CODEC_UNSUPPORTED and DAG_INVALID. */
export function valueOfBlock(block: Block): unknown {
  const { cid } = block
  if (cid.code === codecs.dagCbor) return decodedAs(block, (bytes) => dagCbor.decode(new Uint8Array(bytes)))
  if (cid.code === codecs.dagJson) return decodedAs(block, dagJson.decode)
  if (cid.code === codecs.json) return decodedAs(block, (bytes) => JSON.parse(new TextDecoder().decode(bytes)))
  throw new FilesError(
    'CODEC_UNSUPPORTED',
    `${cid} is not a DAG-CBOR or JSON node; read a file with cat and a directory with ls`,
  )
}

/** Accepts a byte order mark and surrounding white space, which editors add. Throws VALUE_INVALID. */
export function valueOfJson(bytes: Uint8Array): unknown {
  const hasUtf16Mark = bytes[0] === 0xff && bytes[1] === 0xfe
  const encoding = hasUtf16Mark ? 'utf-16le' : 'utf-8'

  return orInvalid('this is not DAG-JSON', () => {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes).trim()
    // Parse as plain JSON first, because its error messages give the line and the column.
    JSON.parse(text)
    return dagJson.parse(text)
  })
}

export function jsonOfValue(value: unknown): Uint8Array {
  return orInvalid('this value cannot be written as DAG-JSON', () => dagJson.encode(value))
}

export function orInvalid<T>(what: string, work: () => T): T {
  try {
    return work()
  } catch (cause) {
    const reason = sentenceOf(cause).replace(/^CBOR \w+ error: /, '')
    throw new FilesError('VALUE_INVALID', `${what}: ${reason}`, { cause })
  }
}
