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

/** Throws if any part of `value` has a fault. `path` leads to `value`, through the objects in `parents`. */
function requirePlain(value: unknown, path: string[] = [], parents: Set<unknown> = new Set()): void {
  const fault = parents.has(value) ? 'contains itself' : faultOf(value)
  if (fault) throw new Error(`${path.length > 0 ? `the property ${JSON.stringify(path.join('/'))}` : 'it'} ${fault}`)
  if (typeof value !== 'object' || value === null || isBytesOrLink(value)) return

  parents.add(value)
  for (const [key, part] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    path.push(`${key}`)
    requirePlain(key, path, parents)
    requirePlain(part, path, parents)
    path.pop()
  }
  parents.delete(value)
}

function isBytesOrLink(value: object): boolean {
  if (Object.prototype.toString.call(value) === '[object Uint8Array]') return true
  return 'multihash' in value && CID.asCID(value) !== null
}

/**
 * Why a value cannot be stored, apart from its properties. The encoder would change some silently: it drops private
 * fields and getters, and stores any typed array as bytes.
 */
function faultOf(value: unknown): string | undefined {
  if (typeof value === 'string') return value.isWellFormed() ? undefined : 'has text that is not valid Unicode'
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : `is ${value}`
  if (typeof value === 'bigint') return value >= -(2n ** 64n) && value < 2n ** 64n ? undefined : 'exceeds 64 bits'
  if (value === undefined) return 'is undefined; use null, or leave it out'
  if (typeof value === 'boolean' || value === null) return undefined
  if (typeof value !== 'object') return `is a ${typeof value}`
  if (isBytesOrLink(value)) return undefined

  const prototype = Object.getPrototypeOf(value)
  // A plain object has `Object.prototype` (of any realm) or no prototype.
  const isPlain = Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null
  if (!isPlain) return `is an instance of ${value.constructor?.name}; use plain objects, arrays and Uint8Array`

  const looksLikeLink = '/' in value && (Object.keys(value).length === 1 || 'bytes' in value)
  return looksLikeLink ? "has the key '/', and would be taken for a link; a link is a CID object" : undefined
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

/** Accepts a byte order mark, which editors add. Throws VALUE_INVALID. */
export function textOfJson(bytes: Uint8Array): string {
  const hasUtf16Mark = bytes[0] === 0xff && bytes[1] === 0xfe
  const encoding = hasUtf16Mark ? 'utf-16le' : 'utf-8'

  return orInvalid('this is not DAG-JSON', () => new TextDecoder(encoding, { fatal: true }).decode(bytes))
}

/** Accepts surrounding white space. Throws VALUE_INVALID. */
export function valueOfJson(json: Uint8Array | string): unknown {
  const text = (typeof json === 'string' ? json : textOfJson(json)).trim()

  return orInvalid('this is not DAG-JSON', () => {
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
