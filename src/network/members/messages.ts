// What members tell each other: requests and answers of the protocol, and the rumours that go to everybody by gossip. What
// does not fit throws MESSAGE_INVALID and changes nothing. Signed entries travel as bytes and are checked by whoever takes them.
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

export const protocol = '/potluck/members/1'
export const topic = 'potluck/members/1'

const idBytes = 8
const entriesMax = limits.membersMax + limits.forgottenMax

const entry = bytes('entry', limits.claimBytesMax)
const entries = list('list of entries', entry, entriesMax)
const digest = bytes('digest', 32)

/** Of entries, as hex digits. */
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
/** What somebody says about somebody's incarnation; that it is alive only its own claim says. */
export type Opinion = TypeOf<typeof opinion>

/** An opinion, or a signed entry. */
export type Rumour = Opinion | Uint8Array
const rumour: Shape<Rumour> = {
  pack: (value) => (value instanceof Uint8Array ? value : opinion.pack(value)),
  read: (packed, refuse) => (packed instanceof Uint8Array ? entry : opinion).read(packed, refuse),
}
const listOfRumours = list('list of rumours', rumour, limits.rumoursMax)
/** As many as others take. */
const someRumours: Shape<readonly Rumour[]> = {
  pack: (values) => listOfRumours.pack(values.slice(0, limits.rumoursMax)),
  read: listOfRumours.read,
}

/**
 * That the sender holds the cluster's secrets. Peers of the release of December 2026 refuse a longer first part and do not look
 * at `more`; they send none.
 */
const proof = { first: bytes('proof', limits.proofsBytesMax), more: maybe(bytes('proof', limits.proofsBytesMax)) }
export interface Proof {
  readonly first: Uint8Array
  readonly more: Uint8Array | undefined
}

export function splitProof(proof: Uint8Array): Proof {
  return { first: proof.subarray(0, limits.proofsBytesFirst), more: proof.subarray(limits.proofsBytesFirst) }
}

export function joinedProof({ first, more }: Proof): Uint8Array {
  return more ? new Uint8Array(Buffer.concat([first, more])) : first
}

const request = rows('request', 'kind', {
  /** That we are a member. Answered with the same, and what the other knows. */
  hello: proof,
  /** Answered with rumours. */
  ping: { rumours: someRumours },
  /** Please ping this member. Answered with whether it answered. */
  ask: { peer: peerId, withinMs: count('time') },
  /** Answered with the ids of all entries, or with none if the digests are equal. */
  compare: { digest },
  /** Entries that the other lacks, and ids of those that we lack. Answered with entries. */
  exchange: { entries, wanted: ids },
})
export type Request = TypeOf<typeof request>

const hello = row('answer', {
  first: proof.first,
  /** Of all entries that whoever answers has. */
  digest,
  /** The notice that the caller was forgotten, if so. */
  notice: maybe(bytes('notice', limits.claimBytesMax)),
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
export function sizeOf(one: Rumour): number {
  return rumours.encode([one]).byteLength - 1
}

function refuse(what: string): MembersError {
  return new MembersError('MESSAGE_INVALID', `a peer sent ${what}; its potluck may be of another version`)
}
