// The block protocol of potluck, `/potluck/blocks/1.0.0`.
//
// A client requests blocks from a server that may have them. The client keeps one stream open while it fetches; closing
// it cancels all outstanding requests.
//
// Goals: keep the link busy (the client requests far ahead, up to the bytes that it can accept), low overhead per block
// (the answer for a small block adds about two bytes), no round trip between blocks, and each block read into memory
// only once. The client controls the flow: the server sends only requested blocks, so no unread data accumulates.
// Non-goals: discovering providers, pushing unrequested blocks, and trust (the client verifies every block).
//
// Client to server, frames: a varint with the length of what follows, a varint with the kind (1 want, 2 have), then
// CIDs in binary form, one after the other, at most `blocksRequestWantsMax`.
// Server to client, for every CID in the order in which they were asked: a varint that is 0 if the server does not have
// the block and its size plus 1 if it does; after a want, the block's bytes follow.

import type { CID } from 'multiformats/cid'
import { frameOf } from '../../base/frames.ts'
import { firstCid } from '../../core/cid.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'

export const blocksProtocol = '/potluck/blocks/1.0.0'

export type Question = 'want' | 'have'

const kinds: Record<Question, number> = { want: 1, have: 2 }

/** A CID in binary form takes 36 bytes with SHA-256 and at most about 200 with an identity hash. */
const cidBytesMax = 256

export const questionBytesMax = exchangeLimits.blocksRequestWantsMax * cidBytesMax

/** Encodes one request frame. Throws RangeError if it exceeds the limits that servers accept. */
export function encodeQuestion(question: Question, cids: CID[]): Uint8Array {
  const sizeBytes = cids.reduce((sum, { bytes }) => sum + bytes.byteLength, 1)
  if (cids.length > exchangeLimits.blocksRequestWantsMax || sizeBytes > questionBytesMax)
    throw new RangeError(`cannot ask for ${cids.length} blocks in ${sizeBytes} bytes at once`)
  return frameOf([Uint8Array.of(kinds[question]), ...cids.map((cid) => cid.bytes)])
}

/**
 * Decodes a frame without its length prefix. CIDs are decoded lazily, so that pending ones take no more memory than on
 * the wire. Throws PEER_BROKEN for an unknown kind of request. Iterating over `cids` throws the same error for a
 * malformed CID, or if there are too many.
 */
export function decodeQuestion(frame: Uint8Array): { question: Question; cids: Iterable<CID> } {
  const question = (Object.keys(kinds) as Question[]).find((name) => kinds[name] === frame[0])
  if (!question) throw new ExchangeError('PEER_BROKEN', 'the peer sent a malformed request')
  return { question, cids: cidsIn(frame.subarray(1)) }
}

function* cidsIn(bytes: Uint8Array): Generator<CID> {
  let rest = bytes
  for (let count = 0; rest.byteLength > 0; count++) {
    if (count === exchangeLimits.blocksRequestWantsMax)
      throw new ExchangeError('PEER_BROKEN', 'the peer asked for too many blocks at once')
    const [cid, remainder] = decodeCid(rest)
    yield cid
    rest = remainder
  }
}

function decodeCid(bytes: Uint8Array): [CID, Uint8Array] {
  try {
    return firstCid(bytes)
  } catch (error) {
    throw new ExchangeError('PEER_BROKEN', 'the peer asked for something that is not a CID', { cause: error })
  }
}
