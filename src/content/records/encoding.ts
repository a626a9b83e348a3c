// The encoding of records: signed writes, the sibling sets that replicas store and exchange, and the version strings
// given to callers. All are canonical DAG-CBOR, so equal sets have equal bytes and equal hashes.
// A *sibling set* is a key's concurrent writes. A *dot* identifies one write, and a *vector* the writes seen so far.

import { sameBytes } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { encodeCbor } from '../../core/cbor.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer } from '../../core/ports.ts'
import { bytes, count, flat, list, message, nullable, type Shape, text, tuple, word } from '../../core/shapes.ts'
import { invalid, RecordsError } from './errors.ts'
import { recordLimits } from './limits.ts'
import { pathBytesMax, signTogether } from './signatures.ts'
import { compareDots, covers, type Dot, type SiblingSet, type Vector, type Version, type Write } from './version.ts'

const signatureBytesMax = 128

const keyText = text('key', limits.recordKeyBytesMax)
/** A record key. Decoding rejects a key that `keyFault` finds invalid. */
export const key: Shape<string> = {
  pack: (value) => value,
  read(value, refuse) {
    const found = keyText.read(value, refuse)
    const fault = keyFault(found)
    if (fault !== undefined) throw refuse(`a key that ${fault}`)
    return found
  },
}
export const peer = text<PeerId>('PeerId', 128)
export const storeId = text('store id', 64)
const writeId = text('write id', 64)

const counts = flat('version', { store: storeId, count: count('count') }, recordLimits.storesMax)
const vector: Shape<Vector> = {
  pack(value) {
    const packed: (string | number)[] = []
    for (const store of [...value.keys()].sort()) packed.push(store, value.get(store)!)
    return packed
  },
  read: (packed, refuse) => new Map(counts.read(packed, refuse).map(({ store, count }) => [store, count])),
}

const ids = list('list of writes', writeId, limits.recordSiblingsHeldMax)
const writeIds: Shape<readonly string[]> = {
  pack: ids.pack,
  read: (packed, refuse) => ids.read(packed, refuse).toSorted(),
}

/** Domain separator at the start of every write, so that no other signed message can be mistaken for one. */
const domain = 'potluck record 1'
const body = message(
  tuple(
    'write',
    word('kind of write', [domain]),
    key,
    nullable(bytes('value', limits.recordValueBytesMax)),
    peer,
    writeId,
    vector,
    writeIds,
    count('time'),
  ),
  { refuse: invalid },
)

/** A write with its signature and its Merkle path to the signed root (see signatures.ts). */
const signedWrite = message(
  tuple(
    'write',
    bytes('write', recordLimits.bodyBytesMax),
    bytes('signature', signatureBytesMax),
    bytes('signature', pathBytesMax),
  ),
  { refuse: invalid },
)
export const decodeSignedWrite = signedWrite.decode

/** The fields of a write before it is signed. */
export type WriteParts = Omit<Write, 'author' | 'bytes'>

/** Signs up to `recordLimits.signedTogether` writes with one signature, which covers all fields of each. */
export function signWrites(signer: Signer, unsignedWrites: readonly WriteParts[]): Write[] {
  const author = signer.self
  const bodies = unsignedWrites.map(({ key, value, id, context, atMs }) =>
    body.encode([domain, key, value ?? null, author, id, context.seen, context.writes, atMs]),
  )

  const signed = signTogether(signer, bodies)
  return unsignedWrites.map((parts, index) => {
    const { signature, path } = signed[index]!
    return { ...parts, author, bytes: signedWrite.encode([bodies[index]!, signature, path]) }
  })
}

/** A write as it was signed; the signature is not checked here. Throws RECORD_INVALID. */
export function decodeWrite(bytes: Uint8Array): Write {
  const [signed] = decodeSignedWrite(bytes)
  const [, key, value, author, id, seen, writes, atMs] = body.decode(signed)
  return { key, value: value ?? undefined, author, id, context: { seen, writes }, atMs, bytes }
}

const listOfDots = flat('list of dots', { store: storeId, count: count('count') }, recordLimits.dotsMax)
const dots: Shape<readonly Dot[]> = {
  pack: listOfDots.pack,
  read(packed, refuse) {
    const found = listOfDots.read(packed, refuse)
    // Dots must be sorted, so that equal records have equal bytes.
    const isSorted = found.every((dot, index) => index === 0 || compareDots(found[index - 1]!, dot) < 0)
    if (found.length === 0 || !isSorted) throw refuse('a bad list of dots')
    return found
  },
}

const dotsAndWrite = tuple<readonly [readonly Dot[], Uint8Array]>(
  'sibling',
  dots,
  bytes('write', recordLimits.bodyBytesMax + 2 * signatureBytesMax + pathBytesMax),
)

const siblingSet = message(
  tuple(
    'record',
    vector,
    list('list of siblings', dotsAndWrite, limits.recordSiblingsHeldMax),
    flat('list of past writes', { rank: count('rank'), id: writeId }, recordLimits.pastIdsMax),
  ),
  { refuse: invalid },
)

/** Throws RECORD_INVALID for a set that peers could not decode or send. A merge of valid sets can exceed the limits. */
export function encodeSet(set: SiblingSet): Uint8Array {
  requireConsistent(set.siblings[0]?.write.key, set)

  // Each write was checked when it was signed or decoded.
  const siblings = set.siblings.map(({ dots, write }) => [dots, write.bytes] as const)
  const bytes = siblingSet.encode([set.seen, siblings, set.past])
  if (bytes.byteLength > recordLimits.setBytesMax) throw invalid('a record that is too large')

  if (set.siblings[0]) remember(set.siblings[0].write.key, bytes, set)
  return bytes
}

/** A set of siblings of `key`; signatures are not checked here. Throws RECORD_INVALID. */
export function decodeSet(key: string, bytes: Uint8Array): SiblingSet {
  const cachedSet = decodedSets.get(key)?.find((cached) => sameBytes(cached.bytes, bytes))
  if (cachedSet) return cachedSet.set

  const [seen, siblings, past] = siblingSet.decode(bytes)
  const set = { seen, siblings: siblings.map(([dots, write]) => ({ dots, write: decodeWrite(write) })), past }
  requireConsistent(key, set)
  remember(key, bytes, set)
  return set
}

function requireConsistent(key: string | undefined, { seen, siblings }: SiblingSet): void {
  for (const { dots, write } of siblings) {
    if (write.key !== key) throw invalid('a write for a different key')
    if (!dots.every((dot) => covers(seen, dot)))
      throw invalid('a record whose version vector does not include its own writes')
  }
}

/**
 * Caches the last two sets of each key. A write decodes the old and the new set in several places, which would
 * otherwise take most of its time.
 */
const decodedSets = new Lru<string, { bytes: Uint8Array; set: SiblingSet }[]>(recordLimits.setsRemembered)

function remember(key: string, bytes: Uint8Array, set: SiblingSet): void {
  if (bytes.byteLength > recordLimits.setRememberedBytes) return

  const before = decodedSets.get(key)?.find((cached) => !sameBytes(cached.bytes, bytes))
  decodedSets.set(key, before ? [{ bytes, set }, before] : [{ bytes, set }])
}

const versionShape = tuple<readonly [Vector, readonly string[]]>('version', vector, writeIds)
const version = message(versionShape, { refuse: invalid })

/**
 * A version as text, for callers. Limits are checked only by `parseVersion`, because a read must succeed even if the
 * owners' merged answers exceed them.
 */
export function versionText({ seen, writes }: Version): string {
  if (seen.size === 0) return 'none'

  const encoded = encodeCbor(versionShape.pack([seen, writes]))
  return Buffer.from(encoded).toString('base64url')
}

/** Throws VERSION_INVALID. */
export function parseVersion(text: string): Version {
  if (text === 'none') return { seen: new Map(), writes: [] }

  try {
    const [seen, writes] = version.decode(Buffer.from(text, 'base64url'))
    if (seen.size > 0) return { seen, writes }
  } catch {
    // The decoder's error would not help the user; the one below replaces it.
  }
  throw new RecordsError(
    'VERSION_INVALID',
    `'${text.slice(0, 80)}' is not a version; use the version that was shown when you read the value`,
  )
}

/** What is wrong with a key; undefined if nothing is. */
export function keyFault(key: string): string | undefined {
  if (key === '') return 'is empty'
  if (Buffer.byteLength(key) > limits.recordKeyBytesMax) return `has more than ${limits.recordKeyBytesMax} bytes`
  // Table keys are text and end with the record's key. A NUL or a lone surrogate would not survive a round trip.
  if (/\p{Cc}/u.test(key)) return 'has control characters'
  return key.isWellFormed() ? undefined : 'is not well-formed text'
}
