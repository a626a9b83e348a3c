// What members ask each other about records, as DAG-CBOR. Every request carries the epoch of its sender's ring: who sees
// another ring answers with its claims instead. Whatever arrives is checked field by field before anything is done with it.

import { limits, partitionCount } from '../../core/limits.ts'
import {
  bytes,
  count,
  flag,
  list,
  map,
  maps,
  maybe,
  message,
  nullable,
  row,
  type Shape,
  sentence,
  type TypeOf,
  text,
  tuple,
} from '../../core/shapes.ts'
import type { Accepted, Ballot } from './ballot.ts'
import { hashBytes } from './digests.ts'
import { key, peer } from './encoding.ts'
import { invalid } from './errors.ts'
import {
  copies,
  type Layout,
  type Ballot as LayoutBallot,
  layout,
  ballot as layoutBallot,
  peerList,
  voterId,
} from './strict/layout.ts'

/** How a key begins, or the last one seen. */
const partOfKey = text('key', limits.recordKeyBytesMax)
const write = bytes('write', limits.recordBodyBytesMax)
/** Siblings of a key, encoded. */
const set = bytes('record', limits.callBytesMax)
const partition = count('partition', partitionCount)
const claims = list('list of claims', bytes('claim', limits.callBytesMax), limits.membersMax)
/** Members that should have kept it and did not answer: whoever gets it keeps a hint for each. */
const missing = list('list of peers', peer, limits.membersMax)

/** A record as it travels: the set of siblings is encoded. */
const carried = tuple<readonly [key: string, set: Uint8Array]>('record', key, set)
export type Carried = TypeOf<typeof carried>
const records = list('list of records', carried, limits.recordsPerMessage)

const keyHash = tuple<readonly [key: string, hash: Uint8Array]>('key and hash', key, bytes('hash', hashBytes))
export type KeyHash = TypeOf<typeof keyHash>
const keyHashes = list('list of keys', keyHash, limits.recordHashesPerMessage)

/** From the first to before the second. */
const range = tuple<readonly [from: number, to: number]>('range of partitions', partition, partition)
export type PartitionRange = TypeOf<typeof range>

export const ballot = tuple<Ballot>('ballot', count('ballot'), peer)
export const accepted = nullable(tuple<Accepted>('accepted write', ballot, nullable(write)))

export const acceptedSet = nullable(tuple<readonly [LayoutBallot, Uint8Array]>('accepted value', layoutBallot, set))
export type AcceptedSet = TypeOf<typeof acceptedSet>
export const acceptedLayout = nullable(tuple<readonly [LayoutBallot, Layout]>('accepted layout', layoutBallot, layout))
const epoch = text('epoch', 128)
const stamp = text('layout stamp', 64)

/** Earlier releases refuse these. A request with a `stamp` is served only under exactly that layout. */
const layoutRequests = {
  status: {},
  adopt: { layout },
  /** Promise a ballot for the next layout, or accept `next`. */
  elect: { stamp, ballot: layoutBallot, next: nullable(layout) },
  /** Report a register, and promise the ballot if there is one. */
  query: { stamp, key, ballot: nullable(layoutBallot) },
  /** `decidesIn`: this vote completes a majority, so a voter whose ring has that epoch stores the value in its replica too. */
  propose: { stamp, key, ballot: layoutBallot, set, isUnprepared: flag, decidesIn: maybe(epoch) },
  /** Copy the registers that the receiver takes over in this transition. */
  fill: { stamp },
  registers: { stamp, after: partOfKey },
  /** Gossip the record of this key. */
  announce: { key },
}
export type LayoutRequest = Extract<Request, { type: keyof typeof layoutRequests }>

export function isLayoutRequest(request: Request): request is LayoutRequest {
  return request.type in layoutRequests
}

const request = maps('request', 'type', {
  /** The record of a key; a strict one only from a store that lacks nothing. */
  get: { key, strict: flag, isSearch: maybe(flag) },
  /** Give a signed write its dot and keep it. */
  issue: { write, missing },
  /**
   * Keep these. `tells`: answer with what is here afterwards, where that is more. `known`: only records that the other knows:
   * the sender was away so long that the rest may have been removed.
   */
  put: { records, missing, tells: flag, known: flag },
  /** Promise to accept nothing for this key below the ballot. */
  prepare: { key, ballot },
  accept: { key, ballot, write },
  list: { prefix: partOfKey, after: partOfKey, limit: count('limit', limits.recordsListed) },
  past: { key },
  /** A hash over each range of partitions, of which those count that both own. */
  hashes: { ranges: list('list of partitions', range, limits.recordRangesMax) },
  /** Hashes of the records in one partition after a key. */
  keys: { partition: count('partition', partitionCount - 1), after: partOfKey },
  fetch: { keys: list('list of keys', key, limits.recordsPerMessage) },
  /** Delete these removed records if they are here in this version. */
  drop: { keys: keyHashes },
  /** Whether all that others own has been handed over. */
  settled: {},
  ...layoutRequests,
})
export type Request = TypeOf<typeof request>

const answer = maps('answer', 'type', {
  epoch: { claims },
  refused: { code: text('code', 64), sentence: sentence('sentence', 4_096), hasLayouts: flag },
  /** `isPartial`: the sender has not received all of the key's partition. */
  record: { set: nullable(set), isOwner: flag, isPartial: flag },
  /** `news`: what is here afterwards, null where it is what was sent or nothing was asked. */
  kept: { news: list('answer', nullable(set), limits.recordsPerMessage), isOwner: flag },
  promised: { set: nullable(set), accepted },
  outbid: { ballot },
  records: { records, more: flag },
  past: { writes: list('history', bytes('write', limits.recordPastBytesMax), limits.recordPastMax) },
  hashes: {
    hashes: list('list of hashes', bytes('hash', hashBytes), limits.recordRangesMax),
    copies: maybe(copies),
    /** Of all records there, since its start. */
    changes: maybe(count('number of changes')),
  },
  keys: { keys: keyHashes, more: flag },
  done: { isDone: flag },
  /** A proposal with `decidesIn` was accepted, and the replica has its value. */
  chosen: {},
  /** The request was not served because the two members have different layouts. */
  layout: { layout: nullable(layout) },
  status: { id: voterId, copies, older: peerList },
  elected: { accepted: acceptedLayout },
  rejected: { round: count('ballot') },
  register: { id: voterId, accepted: acceptedSet, set: nullable(set), isPartial: flag },
  registers: {
    entries: list(
      'list of registers',
      tuple<readonly [string, AcceptedSet]>('register', key, acceptedSet),
      limits.recordsPerMessage,
    ),
    more: flag,
  },
})
export type Answer = TypeOf<typeof answer>

const sender = map('request', { stamp: maybe(stamp), copies: maybe(copies) })
const plainEnvelope = row('request', { epoch, claims, request })

/**
 * A request on its way: who sends it sees the ring so, and knows these claims. Its layout and `copies` travel inside the request,
 * where earlier releases ignore them; the first release refuses a longer envelope.
 */
const envelope: Shape<TypeOf<typeof plainEnvelope> & TypeOf<typeof sender>> = {
  pack(value) {
    const packed = plainEnvelope.pack(value) as [unknown, unknown, Record<string, unknown>]
    packed[2].sender = sender.pack(value)
    return packed
  },
  read(packed, refuse) {
    const plain = plainEnvelope.read(packed, refuse)
    return { ...plain, ...sender.read((packed as Record<string, unknown>[])[2]!.sender ?? {}, refuse) }
  },
}

export const bounds = { bytesMax: limits.callBytesMax, refuse: invalid }
/** Reading throws RECORD_INVALID. */
export const requests = message(envelope, bounds)
export const answers = message(answer, bounds)
