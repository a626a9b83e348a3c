// Extracts the links of a block, in order. Garbage collection, fetching and replication follow them, so a block that
// cannot be decoded is an error and never an empty list.

import { decode as decodeJson, encode as encodeJson } from '@ipld/dag-json'
import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { decodeCbor } from '../../../core/cbor.ts'
import { FilesError } from '../errors.ts'
import { scanCborLinks } from './cbor-links.ts'
import { decodePb, decodePbLinks } from './dag-pb.ts'

/**
 * `skipRaw` leaves out links to raw blocks, which is much faster than filtering the result. Throws CODEC_UNSUPPORTED or
 * DAG_INVALID.
 */
export function linksOf(block: Block, { skipRaw = false }: { skipRaw?: boolean | undefined } = {}): CID[] {
  const links = decodeLinks(block, skipRaw)
  // Filter again, because the decoders skip only raw CIDs with a SHA-256 hash.
  return skipRaw ? links.filter(({ code }) => code !== codecs.raw) : links
}

function decodeLinks(block: Block, skipRaw: boolean): CID[] {
  switch (block.cid.code) {
    case codecs.raw:
    case codecs.cbor:
    case codecs.json:
      return []
    case codecs.dagPb:
      return decodedAs(block, (bytes) => decodePbLinks(bytes, skipRaw))
    case codecs.dagCbor:
      return scanCborLinks(block.bytes, skipRaw) ?? cidsIn(dataIn(block))
    case codecs.dagJson:
      return cidsIn(dataIn(block))
    default:
      throw new FilesError(
        'CODEC_UNSUPPORTED',
        `${block.cid} has codec 0x${block.cid.code.toString(16)}, whose links potluck cannot follow (it knows raw, dag-pb, dag-cbor and dag-json)`,
      )
  }
}

/** The decoded value of a dag-cbor or dag-json block; undefined for other codecs. Throws DAG_INVALID. */
export function dataIn(block: Block): unknown {
  if (block.cid.code === codecs.dagCbor) return decodedAs(block, decodeCbor)
  if (block.cid.code === codecs.dagJson) return decodedAs(block, decodeJson)
  return undefined
}

/** The block's value as JSON text, with links and bytes in dag-json notation. Throws DAG_INVALID. */
export function jsonTextOf(block: Block): string {
  const value = dataIn(block)
  return decodedAs(block, () => {
    const text = Buffer.from(encodeJson(value)).toString()
    // Do not indent deep nesting: with thousands of levels, a small block would get hundreds of megabytes of spaces.
    return levelsIn(text) > 32 ? text : JSON.stringify(JSON.parse(text), null, 2)
  })
}

/** The nesting depth of a JSON text. */
function levelsIn(json: string): number {
  // Remove escapes and then strings, so that brackets inside strings are not counted.
  const withoutStrings = json.replace(/\\./g, '').replace(/"[^"]*"/g, '')

  let level = 0
  let deepest = 0
  for (const [bracket] of withoutStrings.matchAll(/[[{\]}]/g)) {
    level += bracket === '[' || bracket === '{' ? 1 : -1
    deepest = Math.max(deepest, level)
  }
  return deepest
}

/** The block decoded. Throws DAG_INVALID with the decoder's reason, also when nesting exhausts the stack. */
export function decodedAs<T>(block: Block, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(block.bytes)
  } catch (error) {
    throw new FilesError('DAG_INVALID', `block ${block.cid} is damaged or was made wrongly: ${sentenceOf(error)}`, {
      cause: error,
    })
  }
}

// Uses an explicit stack instead of recursion, because untrusted data can be nested to any depth.
function cidsIn(root: unknown): CID[] {
  const found: CID[] = []
  const stack = [root]

  while (stack.length > 0) {
    const value = stack.pop()
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) continue

    const cid = CID.asCID(value)
    if (cid) {
      found.push(cid)
    } else {
      const members = Object.values(value)
      // Push in reverse, so that the links come out in order.
      for (let index = members.length - 1; index >= 0; index--) stack.push(members[index])
    }
  }

  return found
}

/** The size of a dag-pb block and of all below it, as its links declare. A repeated block counts each time. */
export function declaredDagBytes(block: Block): number {
  return decodedAs(block, decodePb).links.reduce((sum, { tsize }) => sum + tsize, block.bytes.byteLength)
}
