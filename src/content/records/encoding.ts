// The encoding of records: signed writes, the sibling sets that replicas store and exchange, and the version strings
// given to callers. All are canonical DAG-CBOR, so equal sets have equal bytes and equal hashes.
// A *sibling set* is a key's concurrent writes. A *dot* identifies one write, and a *vector* the writes seen so far.
//
// The format is declared as *shapes* (core/shapes.ts), each with a name for error messages and a size limit. A `tuple`
// is a list of fixed fields, `flat` stores a list of objects as one list of their fields, and `message` gives a shape
// its `encode` and `decode`.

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

/** A vector is stored as `[store, count, store, count, ...]`, sorted by store. */
const vectorEntries = flat('version', { store: storeId, count: count('count') }, recordLimits.storesMax)
const vector: Shape<Vector> = {
  pack(value) {
    const packed: (string | number)[] = []
    for (const store of [...value.keys()].sort()) packed.push(store, value.get(store)!)
    return packed
  },
  read: (packed, refuse) => new Map(vectorEntries.read(packed, refuse).map(({ store, count }) => [store, count])),
}

const listOfWriteIds = list('list of writes', writeId, limits.recordSiblingsHeldMax)
/** Write IDs, which are sorted when they are read. */
const writeIds: Shape<readonly string[]> = {
  pack: listOfWriteIds.pack,
  read: (packed, refuse) => listOfWriteIds.read(packed, refuse).toSorted(),
}

/** Domain separator at the start of every write, so that no other signed message can be mistaken for one. */
const domain = 'potluck record 1'
/** The signed part of a write. */
const body = message(
  tuple(
    'write',
    word('kind of write', [domain]),
    key,
    nullable(bytes('value', limits.recordValueBytesMax)), // Null for a removal.
    peer, // The author.
    writeId,
    vector, // The version that the author had read: its vector,
    writeIds, // and the writes that were current in it.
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
    bytes('signature', pathBytesMax), // The path, which error messages count as part of the signature.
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
  const [bodyBytes] = decodeSignedWrite(bytes)
  const [_domain, key, value, author, id, seen, writes, atMs] = body.decode(bodyBytes)
  return { key, value: value ?? undefined, author, id, context: { seen, writes }, atMs, bytes }
}

const listOfDots = flat('list of dots', { store: storeId, count: count('count') }, recordLimits.dotsMax)
const sortedDots: Shape<readonly Dot[]> = {
  pack: listOfDots.pack,
  read(packed, refuse) {
    const found = listOfDots.read(packed, refuse)
    // Dots must be sorted, so that equal records have equal bytes.
    const isSorted = found.every((dot, index) => index === 0 || compareDots(found[index - 1]!, dot) < 0)
    if (found.length === 0 || !isSorted) throw refuse('a bad list of dots')
    return found
  },
}

/** The three fields of `signedWrite`. The second `signatureBytesMax` leaves room for the encoding around them. */
const signedWriteBytesMax = recordLimits.bodyBytesMax + 2 * signatureBytesMax + pathBytesMax

const dotsAndWrite = tuple<readonly [readonly Dot[], Uint8Array]>(
  'sibling',
  sortedDots,
  bytes('write', signedWriteBytesMax),
)

const siblingSet = message(
  tuple(
    'record',
    vector,
    list('list of siblings', dotsAndWrite, limits.recordSiblingsHeldMax),
    // Writes that have been replaced, so that a late duplicate is recognized. A higher `rank` is more recent.
    flat('list of past writes', { rank: count('rank'), id: writeId }, recordLimits.pastIdsMax),
  ),
  { refuse: invalid },
)

/**
 * Caches the last two sets of each key. A write decodes the old and the new set in several places, which would
 * otherwise take most of its time.
 */
const decodedSets = new Lru<string, { bytes: Uint8Array; set: SiblingSet }[]>(recordLimits.setsRemembered)

/** Throws RECORD_INVALID for a set that peers could not decode or send. A merge of valid sets can exceed the limits. */
export function encodeSet(set: SiblingSet): Uint8Array {
  requireConsistent(set.siblings[0]?.write.key, set)

  // Each write was checked when it was signed or decoded.
  const siblings = set.siblings.map(({ dots, write }) => [dots, write.bytes] as const)
  const bytes = siblingSet.encode([set.seen, siblings, set.past])
  if (bytes.byteLength > recordLimits.setBytesMax) throw invalid('a record that is too large')

  if (set.siblings[0]) cacheSet(set.siblings[0].write.key, bytes, set)
  return bytes
}

/** A set of siblings of `key`; signatures are not checked here. Throws RECORD_INVALID. */
export function decodeSet(key: string, bytes: Uint8Array): SiblingSet {
  const cachedSet = decodedSets.get(key)?.find((cached) => sameBytes(cached.bytes, bytes))
  if (cachedSet) return cachedSet.set

  const [seen, siblings, past] = siblingSet.decode(bytes)
  const set = { seen, siblings: siblings.map(([dots, write]) => ({ dots, write: decodeWrite(write) })), past }
  requireConsistent(key, set)
  cacheSet(key, bytes, set)
  return set
}

function requireConsistent(key: string | undefined, { seen, siblings }: SiblingSet): void {
  for (const { dots, write } of siblings) {
    if (write.key !== key) throw invalid('a write for a different key')
    if (!dots.every((dot) => covers(seen, dot)))
      throw invalid('a record whose version vector does not include its own writes')
  }
}

function cacheSet(key: string, bytes: Uint8Array, set: SiblingSet): void {
  if (bytes.byteLength > recordLimits.setRememberedBytes) return

  const before = decodedSets.get(key)?.find((cached) => !sameBytes(cached.bytes, bytes))
  decodedSets.set(key, before ? [{ bytes, set }, before] : [{ bytes, set }])
}

const versionShape = tuple<readonly [Vector, readonly string[]]>('version', vector, writeIds)
const versionMessage = message(versionShape, { refuse: invalid })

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
    const [seen, writes] = versionMessage.decode(Buffer.from(text, 'base64url'))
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
