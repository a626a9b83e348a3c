// The messages of the members protocol: requests, answers, and the rumours spread by gossip. A malformed message throws
// MESSAGE_INVALID and changes nothing. Signed entries are opaque bytes here, and the member list verifies them.

import { limits } from '../../core/limits.ts'
import {
  bytes,
  count,
  flag,
  list,
  maybe,
  message,
  peerId,
  row,
  rows,
  type Shape,
  type TypeOf,
  word,
} from '../../core/shapes.ts'
import { MembersError } from './errors.ts'
import { memberLimits } from './limits.ts'

export const protocol = '/potluck/members/1'
export const topic = 'potluck/members/1'

const idBytes = 8
const entriesMax = limits.membersMax + limits.forgottenMax

const entry = bytes('entry', memberLimits.claimBytesMax)
const entries = list('list of entries', entry, entriesMax)
const digest = bytes('digest', 32)

/** Entry IDs: hex strings in memory, concatenated bytes on the wire. */
const ids: Shape<readonly string[]> = {
  pack: (values) => new Uint8Array(Buffer.from(values.slice(0, entriesMax).join(''), 'hex')),
  read(packed, refuse) {
    const joined = Buffer.from(bytes('list of ids', entriesMax * idBytes).read(packed, refuse))
    const count = Math.ceil(joined.byteLength / idBytes)
    return Array.from({ length: count }, (_, at) => joined.toString('hex', at * idBytes, (at + 1) * idBytes))
  },
}

const opinion = row('rumour', {
  peer: peerId,
  incarnation: count('incarnation'),
  liveness: word('rumour', ['suspect', 'dead']),
  from: peerId,
})
/**
 * A report by `from` that `peer` is suspect or dead. `incarnation` is a counter in the claim of `peer`, which refutes
 * the report by raising it. No opinion can report a peer as alive.
 */
export type Opinion = TypeOf<typeof opinion>

/** An opinion, or a signed entry of the member list. */
export type Rumour = Opinion | Uint8Array
const rumour: Shape<Rumour> = {
  pack: (value) => (value instanceof Uint8Array ? value : opinion.pack(value)),
  read: (packed, refuse) => (packed instanceof Uint8Array ? entry.read(packed, refuse) : opinion.read(packed, refuse)),
}
const listOfRumours = list('list of rumours', rumour, memberLimits.rumoursMax)
/** Truncates the list on encoding to the length that receivers accept. */
const someRumours: Shape<readonly Rumour[]> = {
  pack: (values) => listOfRumours.pack(values.slice(0, memberLimits.rumoursMax)),
  read: listOfRumours.read,
}

/**
 * Proves that the sender has the cluster's secrets. It is split because the potluck version of December 2026 refuses a
 * `first` longer than `proofsBytesFirst`. That version neither reads nor sends `more`.
 */
const proof = { first: bytes('proof', limits.proofsBytesMax), more: maybe(bytes('proof', limits.proofsBytesMax)) }
export interface Proof {
  readonly first: Uint8Array
  readonly more: Uint8Array | undefined
}

export function splitProof(proof: Uint8Array): Proof {
  return {
    first: proof.subarray(0, memberLimits.proofsBytesFirst),
    more: proof.subarray(memberLimits.proofsBytesFirst),
  }
}

export function joinedProof({ first, more }: Proof): Uint8Array {
  return more ? new Uint8Array(Buffer.concat([first, more])) : first
}

const request = rows('request', 'kind', {
  /** Proves membership. Answered with the receiver's proof and the digest of its member list. */
  hello: proof,
  /** Answered with rumours. */
  ping: { rumours: someRumours },
  /** Requests an indirect probe of a member. The answer says whether it was reached. */
  ask: { peer: peerId, withinMs: count('time') },
  /** Answered with the ids of all entries, or with none if the digests are equal. */
  compare: { digest },
  /** Entries that the receiver lacks, and ids of entries that the sender lacks. Answered with the latter entries. */
  exchange: { entries, wanted: ids },
})
export type Request = TypeOf<typeof request>

const hello = row('answer', {
  first: proof.first,
  /** The digest of the responder's member list. */
  digest,
  /** The notice that the caller was forgotten, if so. */
  notice: maybe(bytes('notice', memberLimits.claimBytesMax)),
  more: proof.more,
})

const bounds = { bytesMax: limits.callBytesMax, refuse }
export const requests = message(request, bounds)
export const answers = {
  hello: message(hello, bounds),
  ask: message(row('answer', { isReached: flag }), bounds),
  compare: message(row('answer', { ids }), bounds),
  exchange: message(row('answer', { entries }), bounds),
}
/** The answer to a ping, and what is broadcast. */
export const rumours = message(someRumours, bounds)

/** Bytes that a rumour takes in a message. */
export function sizeOf(update: Rumour): number {
  const listHeaderBytes = 1
  return rumours.encode([update]).byteLength - listHeaderBytes
}

function refuse(what: string): MembersError {
  return new MembersError('MESSAGE_INVALID', `a peer sent ${what}; it may run a different version of potluck`)
}
