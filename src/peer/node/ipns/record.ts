// The replicated record of one IPNS key: its label, the encrypted key, and the last signed IPNS record. Pure.
//
// Writes need no majority, so that a lone admin can keep a name alive. Concurrent values (*siblings*) are merged on
// reading. The record's key is the IPNS name and not the label, so that no merge has to choose between two secret keys.
import type { Found } from '../../../content/records/types.ts'
import { descending } from '../../../core/ipns-record.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Rights } from '../../../core/rights.ts'
import { bytes, count, flag, list, map, maybe, message, peerId, row, type TypeOf, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { ipnsLimits } from './limits.ts'

const sealedKey = map('encrypted key', {
  box: bytes('encrypted key', limits.recordValueBytesMax),
  readers: list('readers', row('reader', { peer: peerId, envelope: bytes('envelope', 256) }), ipnsLimits.readersMax),
})
export type SealedKey = TypeOf<typeof sealedKey>

const signedValue = map('value', {
  value: text('value', limits.ipnsRecordBytesMax),
  lifetimeMs: count('lifetime'),
  ttlMs: count('TTL'),
  validUntilMs: count('expiry'),
  /** The value stays private until its content is published or, on an open peer, pinned. */
  awaitsTarget: flag,
  record: bytes('IPNS record', limits.ipnsRecordBytesMax),
})
export type SignedValue = TypeOf<typeof signedValue>

const values = message(
  map('IPNS key', {
    label: text('label', ipnsLimits.labelCharactersMax),
    renames: count('number of renames'),
    sealed: sealedKey,
    // In decimal, because it has 64 bits.
    sequence: maybe(text('sequence number', 20)),
    signed: maybe(signedValue),
    isExported: flag,
  }),
  { refuse: (what) => new NodeError('REQUEST_INVALID', `an IPNS key has ${what}`) },
)

export interface KeyState {
  label: string
  renames: number
  /** The highest sequence number that the name is known to have had. It is that of `signed`, if there is one. */
  sequence: bigint | undefined
  signed: SignedValue | undefined
  /** The user has had the secret key as a file. A renewal by 0.7.0 forgets that. */
  isExported?: boolean | undefined
}

export interface StoredKey extends KeyState {
  name: PeerId
  /** One for each sibling. All have the same secret key. */
  sealed: SealedKey[]
  /** The version that the next write replaces. */
  context: string
  /** When the record was last written. */
  atMs: number
}

type Sibling = KeyState & { sealed: SealedKey }

export function encodeKey(state: KeyState, sealed: SealedKey): Uint8Array {
  const { label, renames, sequence, signed, isExported = false } = state
  return values.encode({ label, renames, sealed, sequence: sequence?.toString(), signed, isExported })
}

/** Undefined unless the record has a valid value by an admin. A removal wins over a concurrent write. */
export function storedKeyOf(
  { key, siblings, context }: Found,
  rights: Pick<Rights, 'wasAdmin'>,
): StoredKey | undefined {
  const byAdmins = siblings.filter(({ author, atMs }) => rights.wasAdmin(author, atMs))
  if (byAdmins.some(({ value }) => !value)) return undefined

  const decoded = byAdmins.flatMap(({ value }) => decodeSibling(value!) ?? [])
  const [newest] = decoded.toSorted(byNewestValue)
  const [lastNamed] = decoded.toSorted((a, b) => b.renames - a.renames || (a.label < b.label ? -1 : 1))
  if (!newest || !lastNamed) return undefined

  return {
    name: key.slice(key.lastIndexOf('/') + 1) as PeerId,
    label: lastNamed.label,
    renames: lastNamed.renames,
    sequence: newest.sequence,
    signed: newest.signed,
    sealed: decoded.map(({ sealed }) => sealed),
    isExported: decoded.some(({ isExported }) => isExported),
    context,
    atMs: Math.max(...byAdmins.map(({ atMs }) => atMs)),
  }
}

function decodeSibling(value: Uint8Array): Sibling | undefined {
  try {
    const { sequence, ...rest } = values.decode(value)
    return { ...rest, sequence: sequence === undefined ? undefined : BigInt(sequence) }
  } catch {
    // An unreadable value is no key.
    return undefined
  }
}

/** The order in which the DHT prefers records. A sibling without a value never displaces one that has a value. */
function byNewestValue(a: Sibling, b: Sibling): number {
  if (!a.signed !== !b.signed) return a.signed ? -1 : 1

  const bySequence = descending(a.sequence ?? -1n, b.sequence ?? -1n)
  if (bySequence !== 0 || !a.signed || !b.signed) return bySequence
  return b.signed.validUntilMs - a.signed.validUntilMs || Buffer.compare(b.signed.record, a.signed.record)
}

/** The machines for which the key is encrypted, sorted. */
export function readersOf({ sealed }: StoredKey): PeerId[] {
  const peers = sealed.flatMap(({ readers }) => readers.map(({ peer }) => peer))
  return [...new Set(peers)].sort()
}

/**
 * The sequence number of a new value. It is at least the Unix time in seconds. It therefore exceeds the counter of the
 * program that had the key before, and every number that a restored backup has forgotten, without a lookup.
 */
export function nextSequence(known: readonly (bigint | undefined)[], nowMs: number): bigint {
  let next = BigInt(Math.max(0, Math.floor(nowMs / 1_000)))
  for (const sequence of known) {
    if (sequence !== undefined && sequence >= next) next = sequence + 1n
  }

  return next
}

/** The wall time at which a third of the record's lifetime has passed, and it is signed again. */
export function renewalDueMs({ validUntilMs, lifetimeMs }: SignedValue): number {
  return validUntilMs - (2 * lifetimeMs) / 3
}
