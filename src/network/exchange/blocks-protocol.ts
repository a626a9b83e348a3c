// The block protocol of potluck, `/potluck/blocks/1.0.0`.
//
// Participants: a client that wants blocks, and a server that may have them. The client opens one stream for as long as
// it fetches; closing it withdraws everything.
//
// Goals: keep the pipe full (the client asks far ahead, up to the bytes that it is ready to take), cost little per block
// (two bytes for a small one), no round trip between asking for one block and the next, and each block read into memory
// once. Credit is in the hands of the client: the server sends only what was asked for, so nothing piles up unread.
// Non-goals: discovering who has what beyond the peers one talks to, pushing blocks that nobody asked for, and trust:
// the client verifies every block.
//
// Client to server, frames: a varint with the length of what follows, then a varint with the kind (1 want, 2 have), then
// CIDs in binary form, one after the other, at most `blocksRequestWantsMax`.
// Server to client, for every CID in the order in which they were asked: a varint that is 0 if the server does not have
// the block and its size plus 1 if it does; after a want, that many bytes follow.

import type { CID } from 'multiformats/cid'
import { frameOf } from '../../base/frames.ts'
import { firstCid } from '../../core/cid.ts'
import { limits } from '../../core/limits.ts'
import { ExchangeError } from './errors.ts'

export const blocksProtocol = '/potluck/blocks/1.0.0'

export type Question = 'want' | 'have'

const kinds: Record<Question, number> = { want: 1, have: 2 }

/** A CID in binary form takes 36 bytes with SHA-256 and at most about 200 with an identity hash. */
const cidBytesMax = 256

export const questionBytesMax = limits.blocksRequestWantsMax * cidBytesMax

/** One frame. Throws for more than a peer would read. */
export function encodeQuestion(question: Question, cids: CID[]): Uint8Array {
  const sizeBytes = cids.reduce((sum, { bytes }) => sum + bytes.byteLength, 1)
  if (cids.length > limits.blocksRequestWantsMax || sizeBytes > questionBytesMax)
    throw new RangeError(`cannot ask for ${cids.length} blocks in ${sizeBytes} bytes at once`)
  return frameOf([Uint8Array.of(kinds[question]), ...cids.map((cid) => cid.bytes)])
}

/**
 * The frame without its length. CIDs are read one by one, so that those that wait take no more room than on the wire. Throws
 * PEER_BROKEN for anything that is not a question, the CIDs when they are read.
 */
export function decodeQuestion(frame: Uint8Array): { question: Question; cids: Iterable<CID> } {
  const question = (Object.keys(kinds) as Question[]).find((name) => kinds[name] === frame[0])
  if (!question) throw new ExchangeError('PEER_BROKEN', 'the peer asked in a way that nobody understands')
  return { question, cids: cidsIn(frame.subarray(1)) }
}

function* cidsIn(bytes: Uint8Array): Generator<CID> {
  let rest = bytes
  for (let count = 0; rest.byteLength > 0; count++) {
    if (count === limits.blocksRequestWantsMax)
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
