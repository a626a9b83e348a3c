// The links of a block, in order. This is what garbage collection, fetching and replication follow, so it is strict: a
// block that cannot be read as its codec says has no known links, and that is an error, not an empty list.

import { decode as decodeJson, encode as encodeJson } from '@ipld/dag-json'
import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { decodeCbor } from '../../../core/cbor.ts'
import { FilesError } from '../errors.ts'
import { scanCborLinks } from './cbor-links.ts'
import { decodePbLinks } from './dag-pb.ts'

/** `skipRaw` leaves out links to raw blocks, which is much faster than filtering the result. Throws CODEC_UNSUPPORTED or DAG_INVALID. */
export function linksOf(block: Block, { skipRaw = false }: { skipRaw?: boolean | undefined } = {}): CID[] {
  const links = decodeLinks(block, skipRaw)
  // The decoders skip only the usual kind of raw CID.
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

/** What a block of dag-cbor or dag-json says; undefined for all others. Throws DAG_INVALID. */
export function dataIn(block: Block): unknown {
  if (block.cid.code === codecs.dagCbor) return decodedAs(block, decodeCbor)
  return block.cid.code === codecs.dagJson ? decodedAs(block, decodeJson) : undefined
}

/** The same as plain JSON, in which links and bytes are marked as dag-json does. Throws DAG_INVALID. */
export function jsonTextOf(block: Block): string {
  const value = dataIn(block)
  return decodedAs(block, () => {
    const text = Buffer.from(encodeJson(value)).toString()
    // With thousands of levels a small block would have hundreds of megabytes of spaces.
    return levelsIn(text) > 32 ? text : JSON.stringify(JSON.parse(text), null, 2)
  })
}

/** How deep some JSON is nested, or more if its strings have brackets. */
function levelsIn(json: string): number {
  let [level, deepest] = [0, 0]
  for (const [bracket] of json.matchAll(/[[{\]}]/g)) {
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

// A stack of values still to visit, not recursion: the nesting is the sender's choice.
function cidsIn(root: unknown): CID[] {
  const found: CID[] = []
  const waiting = [root]
  while (waiting.length > 0) {
    const value = waiting.pop()
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) continue
    const cid = CID.asCID(value)
    if (cid) found.push(cid)
    else {
      const inner = Object.values(value)
      for (let index = inner.length - 1; index >= 0; index--) waiting.push(inner[index])
    }
  }
  return found
}
