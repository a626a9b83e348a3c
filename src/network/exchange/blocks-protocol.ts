// The block protocol of potluck, `/potluck/blocks/1.0.0`.
//
// A client requests blocks from a server that may have them. The client keeps one stream open while it fetches; closing
// it cancels all outstanding requests.
//
// The client controls the flow. It requests far ahead, up to the bytes that it can accept, so the link stays busy and
// there is no round trip between blocks. The server sends only requested blocks, so no unread data accumulates. The
// answer for a small block adds about two bytes, and each block is read into memory only once. The protocol does not
// discover providers, and needs no trust: the client verifies every block.
//
// The client sends frames, each of which consists of:
// - a varint with the length of what follows,
// - a varint with the kind: 1 for `want`, 2 for `have`,
// - up to `blocksRequestWantsMax` CIDs in binary form.
//
// The server answers every CID, in the order of the requests, with:
// - a varint that is 0 if it lacks the block, and otherwise the block's size plus 1,
// - the block's bytes, if it has the block and the request was a `want`.
//
// A server that also offers `/potluck/crowd/1.0.0` (crowd/crowd.ts) understands three more kinds of frames:
// - 3, share: a want that may be answered with a referral of three varints: 2^22 plus the size, the tag, the depth.
// - 4, refuse: three varints (a tag, milliseconds, and 1 if the helper has failed or else 0). It has no answer.
// - 5, sample: one varint. The answer is that many zeros, with which the client measures the server's speed.
// The crowd protocol has the same frames, but its server waits for the blocks that it is receiving itself. Meanwhile
// it sends the varint 2^22 - 1 once a second, so that the client can tell it from a slow or dead server.

import type { CID } from 'multiformats/cid'
import { frameOf, readVarint, varintBytes } from '../../base/frames.ts'
import { sha256 } from '../../core/block.ts'
import { firstCid } from '../../core/cid.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'

export const blocksProtocol = '/potluck/blocks/1.0.0'
export const crowdProtocol = '/potluck/crowd/1.0.0'

export type Question = 'want' | 'have' | 'share'

const kinds: Record<Question, number> = { want: 1, have: 2, share: 3 }
const refusalKind = 4
const sampleKind = 5

export interface Referral {
  /** The helper's `tagOf`. */
  tag: number
  /** The number of helpers that the block passes, including this one. */
  depth: number
  sizeBytes: number
}

/** A client's request not to be referred to a helper. */
export interface Refusal {
  tag: number
  forMs: number
  /** False if the helper may not be at fault, as when the client is not connected to it. */
  isSlow: boolean
}

/** An answer from this value on is a referral. */
export const referralBase = 2 ** 22
export const waitingSign = referralBase - 1

/** Stands for a peer in a referral. A client can recognize a peer that it knows, but learns of no new one. */
export function tagOf(peer: PeerId): number {
  return Buffer.from(sha256(Buffer.from(peer))).readUInt32BE()
}

export function encodeReferral({ tag, depth, sizeBytes }: Referral): Uint8Array[] {
  return [varintBytes(referralBase + sizeBytes), varintBytes(tag), varintBytes(depth)]
}

export function encodeRefusal({ tag, forMs, isSlow }: Refusal): Uint8Array {
  return frameOf([refusalKind, tag, forMs, Number(isSlow)].map((value) => varintBytes(value)))
}

/** Undefined for another kind of frame. Throws if the frame is cut off. */
export function decodeRefusal(frame: Uint8Array): Refusal | undefined {
  if (frame[0] !== refusalKind) return undefined

  const tag = readVarint(frame, 1)
  const forMs = readVarint(frame, tag.next)
  const isSlow = readVarint(frame, forMs.next)
  return { tag: tag.value, forMs: forMs.value, isSlow: isSlow.value === 1 }
}

export function encodeSample(bytes: number): Uint8Array {
  return frameOf([varintBytes(sampleKind), varintBytes(bytes)])
}

/** The requested size. Undefined for another kind of frame. Throws PEER_BROKEN above the size of a block. */
export function decodeSample(frame: Uint8Array): number | undefined {
  if (frame[0] !== sampleKind) return undefined

  const { value } = readVarint(frame, 1)
  if (value > limits.blockBytesMax) throw new ExchangeError('PEER_BROKEN', 'the peer asked for too large a sample')
  return value
}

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
