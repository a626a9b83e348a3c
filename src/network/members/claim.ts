// What members sign and pass on: claims, which a member makes of itself, and notices that one was forgotten, which any
// member makes of another and which are final. Both are entries: a body in canonical DAG-CBOR and the author's signature
// over it, under a prefix of their own so that no other signature of a peer can be taken for one.
//
// That an entry is genuine says who made it, not that he is a member: entries are taken from proven members only.
import { sameBytes } from '../../base/bytes.ts'
import { sha256 } from '../../core/block.ts'
import { decodeCbor, encodeCbor } from '../../core/cbor.ts'
import { limits } from '../../core/limits.ts'
import type { Claim, Presence } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer } from '../../core/ports.ts'
import { bytes, count, list, message, peerId, rows, text, tuple, word } from '../../core/shapes.ts'
import { MembersError } from './errors.ts'

interface Signed {
  /** Whom it is about. */
  peer: PeerId
  /** Who signed it. */
  author: PeerId
  /** As it travels and is kept. */
  bytes: Uint8Array
  /** 16 hex digits of the hash of the bytes: what is compared to see whether two members know the same. */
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

const bounds = { bytesMax: limits.claimBytesMax, refuse }
const bodies = message(
  rows('form', 'kind', {
    claim: {
      peer: peerId,
      incarnation: count('incarnation'),
      state: word('state', ['joined', 'leaving', 'left']),
      zone: text('zone', limits.zoneBytesMax),
      capacity: count('capacity'),
      addresses: list('list of addresses', text('address', limits.addressCharactersMax), limits.claimAddressesMax),
    },
    forgotten: { peer: peerId, author: peerId },
  }),
  bounds,
)
const sealed = message(
  tuple<readonly [body: Uint8Array, signature: Uint8Array]>(
    'form',
    bytes('body', limits.claimBytesMax),
    bytes('signature', 64),
  ),
  bounds,
)

// Releases up to 0.3.0 refuse a claim with another field. They pass on an address that they cannot dial, so presence travels as one.
const presenceMark = '/unix/potluck-presence-'
const presences: readonly Presence[] = ['always', 'sometimes']

function markedAddresses({ addresses, presence, knowsPresence }: Claim): string[] {
  return knowsPresence ? [...addresses, presenceMark + (presence ?? 'unset')] : addresses
}

function unmarked(addresses: readonly string[]): Pick<Claim, 'addresses' | 'presence' | 'knowsPresence'> {
  const mark = addresses.at(-1)
  if (!mark?.startsWith(presenceMark)) return { addresses: [...addresses] }
  const presence = presences.find((word) => mark === presenceMark + word)
  return { addresses: addresses.slice(0, -1), knowsPresence: true, ...(presence && { presence }) }
}

/** Signs a claim of this peer. */
export function signClaim(signer: Signer, claim: Claim): ClaimEntry {
  if (!isZone(claim.zone)) throw refuse('a bad zone')
  const bytes = seal(signer, bodies.encode({ kind: 'claim', ...claim, addresses: markedAddresses(claim) }))
  return { kind: 'claim', peer: claim.peer, author: claim.peer, claim, bytes, id: idOf(bytes) }
}

/** Signs that a peer is forgotten. */
export function signNotice(signer: Signer, peer: PeerId): NoticeEntry {
  const author = signer.self
  const bytes = seal(signer, bodies.encode({ kind: 'forgotten', peer, author }))
  return { kind: 'forgotten', peer, author, bytes, id: idOf(bytes) }
}

/** Reads an entry, every field checked but not yet the signature. Throws CLAIM_INVALID. */
export function decodeEntry(encoded: Uint8Array): Entry {
  const [signed] = sealed.decode(encoded)
  const body = bodies.decode(signed)
  // One entry has one encoding, or a stranger could make others of it that all look genuine.
  if (!isCanonical(signed, bodies.encode(body), { mayGrow: body.kind === 'claim' })) throw refuse('a bad form')
  // A view would keep the message alive that it came in.
  const bytes = new Uint8Array(encoded)
  const id = idOf(bytes)
  if (body.kind === 'forgotten') return { ...body, bytes, id }
  const { kind, ...fields } = body
  const claim = { ...fields, ...unmarked(fields.addresses) }
  if (!isZone(claim.zone)) throw refuse('a bad zone')
  return { kind, peer: claim.peer, author: claim.peer, claim, bytes, id }
}

/** `known` encodes the fields that this release reads. `mayGrow`: a later release may have appended others, which are ignored. */
function isCanonical(signed: Uint8Array, known: Uint8Array, { mayGrow }: { mayGrow: boolean }): boolean {
  if (sameBytes(known, signed)) return true
  if (!mayGrow) return false
  const [fields, knownFields] = [decodeCbor(signed), decodeCbor(known)] as [unknown[], unknown[]]
  return sameBytes(encodeCbor([...knownFields, ...fields.slice(knownFields.length)]), signed)
}

/** True if the author of a decoded entry signed exactly this. */
export function isGenuine(signer: Signer, { author, bytes }: Entry): boolean {
  const [body, signature] = sealed.decode(bytes)
  return signer.verify(author, Buffer.concat([domain, body]), signature)
}

/** A zone is one to 64 bytes of printable text without spaces at its ends. */
export function isZone(zone: string): boolean {
  const bytes = Buffer.byteLength(zone)
  return bytes > 0 && bytes <= limits.zoneBytesMax && zone === zone.trim() && /^[^\p{C}\p{Zl}\p{Zp}]+$/u.test(zone)
}

function seal(signer: Signer, body: Uint8Array): Uint8Array {
  // Copied, since what encoders give may be a piece of a pool of theirs.
  return new Uint8Array(sealed.encode([body, signer.sign(Buffer.concat([domain, body]))]))
}

/** What two entries have in common only if they are the same, byte for byte. */
export function idOf(bytes: Uint8Array): string {
  return Buffer.from(sha256(bytes).subarray(0, 8)).toString('hex')
}

function refuse(what: string): MembersError {
  return new MembersError('CLAIM_INVALID', `somebody's claim to be a member has ${what}; it was dropped`)
}
