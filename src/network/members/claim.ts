// The signed entries of the member list: claims, in which a member describes itself, and notices, in which one member
// declares another permanently forgotten. An entry is a body in canonical DAG-CBOR and the author's signature. A domain
// prefix keeps anything else that the peer signs from being mistaken for an entry.
//
// A valid signature proves authorship but not membership, so entries are accepted only from peers that have proven
// their membership.
import { sameBytes } from '../../base/bytes.ts'
import { sha256 } from '../../core/block.ts'
import { decodeCbor, encodeCbor } from '../../core/cbor.ts'
import { limits } from '../../core/limits.ts'
import type { Claim, Presence } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer } from '../../core/ports.ts'
import { bytes, count, list, message, peerId, rows, text, tuple, word } from '../../core/shapes.ts'
import { MembersError } from './errors.ts'
import { memberLimits } from './limits.ts'

interface Signed {
  /** The peer that the entry describes. */
  peer: PeerId
  /** The peer that signed it. */
  author: PeerId
  /** The encoded entry, as it is sent and stored. */
  bytes: Uint8Array
  /** 16 hex digits of the hash of `bytes`. Members compare their lists by these IDs. */
  id: string
}

export interface ClaimEntry extends Signed {
  kind: 'claim'
  claim: Claim
}

export interface NoticeEntry extends Signed {
  kind: 'forgotten'
}

export type Entry = ClaimEntry | NoticeEntry

const domain = new TextEncoder().encode('potluck member entry 1\n')

const bounds = { bytesMax: memberLimits.claimBytesMax, refuse }
const bodies = message(
  rows('form', 'kind', {
    claim: {
      peer: peerId,
      incarnation: count('incarnation'),
      state: word('state', ['joined', 'leaving', 'left']),
      zone: text('zone', limits.zoneBytesMax),
      capacity: count('capacity'),
      addresses: list(
        'list of addresses',
        text('address', limits.addressCharactersMax),
        memberLimits.claimAddressesMax,
      ),
    },
    forgotten: { peer: peerId, author: peerId },
  }),
  bounds,
)
const signedEntries = message(
  tuple<readonly [body: Uint8Array, signature: Uint8Array]>(
    'form',
    bytes('body', memberLimits.claimBytesMax),
    bytes('signature', 64),
  ),
  bounds,
)

// The `presence` setting is encoded as a fake address. potluck 0.3.0 and earlier refuse a claim with an extra field,
// but forward an address that they cannot dial.
const presenceMark = '/unix/potluck-presence-'
const presences: readonly Presence[] = ['always', 'sometimes']

function addressesWithPresence({ addresses, presence, knowsPresence }: Claim): string[] {
  return knowsPresence ? [...addresses, presenceMark + (presence ?? 'unset')] : addresses
}

function splitOffPresence(addresses: readonly string[]): Pick<Claim, 'addresses' | 'presence' | 'knowsPresence'> {
  const mark = addresses.at(-1)
  if (!mark?.startsWith(presenceMark)) return { addresses: [...addresses] }

  const presence = presences.find((word) => mark === presenceMark + word)
  return { addresses: addresses.slice(0, -1), knowsPresence: true, ...(presence && { presence }) }
}

/** Signs a claim of this peer. */
export function signClaim(signer: Signer, claim: Claim): ClaimEntry {
  if (!isZone(claim.zone)) throw refuse('a bad zone')

  const bytes = signBody(signer, bodies.encode({ kind: 'claim', ...claim, addresses: addressesWithPresence(claim) }))
  return { kind: 'claim', peer: claim.peer, author: claim.peer, claim, bytes, id: idOf(bytes) }
}

/** Signs a notice that a peer is forgotten. */
export function signNotice(signer: Signer, peer: PeerId): NoticeEntry {
  const author = signer.self
  const bytes = signBody(signer, bodies.encode({ kind: 'forgotten', peer, author }))
  return { kind: 'forgotten', peer, author, bytes, id: idOf(bytes) }
}

/** Decodes an entry and validates its fields, but not its signature. Throws CLAIM_INVALID. */
export function decodeEntry(encoded: Uint8Array): Entry {
  const [signedBody] = signedEntries.decode(encoded)
  const body = bodies.decode(signedBody)

  // Require the canonical encoding, so that the same content cannot appear as many different genuine entries.
  if (!isCanonical(signedBody, bodies.encode(body), { mayGrow: body.kind === 'claim' })) throw refuse('a bad form')

  // Copy the bytes, since a view would keep the whole message in memory.
  const bytes = new Uint8Array(encoded)
  const id = idOf(bytes)
  if (body.kind === 'forgotten') return { ...body, bytes, id }

  const { kind, ...fields } = body
  const claim = { ...fields, ...splitOffPresence(fields.addresses) }
  if (!isZone(claim.zone)) throw refuse('a bad zone')

  return { kind, peer: claim.peer, author: claim.peer, claim, bytes, id }
}

/**
 * True if `signedBody` is in canonical form. `knownEncoding` is the re-encoding of the fields that this code reads.
 * With `mayGrow`, further fields that a newer potluck has appended are allowed.
 */
function isCanonical(signedBody: Uint8Array, knownEncoding: Uint8Array, { mayGrow }: { mayGrow: boolean }): boolean {
  if (sameBytes(knownEncoding, signedBody)) return true
  if (!mayGrow) return false

  const fields = decodeCbor(signedBody) as unknown[]
  const knownFields = decodeCbor(knownEncoding) as unknown[]
  const appended = fields.slice(knownFields.length)
  return sameBytes(encodeCbor([...knownFields, ...appended]), signedBody)
}

/** True if a decoded entry has its author's valid signature. */
export function isGenuine(signer: Signer, { author, bytes }: Entry): boolean {
  const [body, signature] = signedEntries.decode(bytes)
  return signer.verify(author, Buffer.concat([domain, body]), signature)
}

/** A zone is one to 64 bytes of printable text without spaces at its ends. */
export function isZone(zone: string): boolean {
  const bytes = Buffer.byteLength(zone)
  if (bytes === 0 || bytes > limits.zoneBytesMax) return false

  // Excludes control, format and unassigned characters, and line and paragraph separators.
  const isPrintable = /^[^\p{C}\p{Zl}\p{Zp}]+$/u.test(zone)
  return isPrintable && zone === zone.trim()
}

function signBody(signer: Signer, body: Uint8Array): Uint8Array {
  const signature = signer.sign(Buffer.concat([domain, body]))
  // Copy the result, since the encoder may return a slice of a shared buffer.
  return new Uint8Array(signedEntries.encode([body, signature]))
}

/** The ID of an encoded entry: a truncated hash of its bytes. */
export function idOf(bytes: Uint8Array): string {
  return Buffer.from(sha256(bytes).subarray(0, 8)).toString('hex')
}

function refuse(what: string): MembersError {
  return new MembersError('CLAIM_INVALID', `a peer's membership entry has ${what}; it was dropped`)
}
