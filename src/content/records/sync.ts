// Synchronizes a partition with another peer: sends the records that the other peer lacks, fetches those that this peer
// lacks, and merges on both sides. Only records whose hashes differ are transferred. A hand-off uses only the sending
// half.

import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { compareByCodePoint } from '../../base/code-points.ts'
import type { PeerId } from '../../core/peer.ts'
import { invalid } from './errors.ts'
import { recordLimits } from './limits.ts'
import type { Answer, Carried, Request } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import type { Replica } from './replica.ts'

export type Put = Request & { type: 'put' }

export interface SyncDeps {
  peers: RecordsClient
  replica: Replica
}

/** Fetches the hashes of a peer's records in a partition. Throws RECORD_INVALID if it lists too many. */
export async function hashesAt(
  { peers }: SyncDeps,
  peer: PeerId,
  partition: number,
  options: Abortable,
): Promise<Map<string, Uint8Array>> {
  const hashes = new Map<string, Uint8Array>()
  let after = ''

  for (;;) {
    const answer = expect(await peers.ask(peer, { type: 'keys', partition, after }, options), 'keys')
    for (const [key, hash] of answer.keys) hashes.set(key, hash)
    if (hashes.size > recordLimits.inPartitionMax) throw invalid('too many records for one partition')

    const last = answer.keys.at(-1)?.[0]
    if (!answer.more || last === undefined || compareByCodePoint(last, after) <= 0) return hashes
    after = last
  }
}

/**
 * Sends the records that the peer lacks or has in another version. Resolves, with the peer's previous hashes, once it
 * has stored them durably.
 */
export async function sendPartition(
  deps: SyncDeps,
  peer: PeerId,
  partition: number,
  { known = false, ...options }: Abortable & { known?: boolean } = {},
): Promise<Map<string, Uint8Array>> {
  const theirHashes = await hashesAt(deps, peer, partition, options)
  const differing: string[] = []
  for (const [key, hash] of deps.replica.hashesIn(partition, '')) {
    const other = theirHashes.get(key)
    if (!other || !sameBytes(other, hash)) differing.push(key)
  }

  for (const request of putRequestsFor(deps.replica, differing, { known })) {
    const answer = expect(await deps.peers.ask(peer, request, options), 'kept')
    // A peer that is not an owner stores nothing. The ring has changed, and the worker's next step plans again.
    if (!answer.isOwner) throw invalid('an answer from a peer that does not own the partition')
    await mergeNewerValues(deps, request.records, answer.news)
  }

  return theirHashes
}

/**
 * With `known`, the peer accepts only keys that it already has, in case the others were removed. Records with a hint
 * are exempt: they may be missing there only because they have not been delivered yet.
 */
function putRequestsFor(replica: Replica, keys: readonly string[], { known }: { known: boolean }): Put[] {
  const isUnconditional = (key: string) => !known || replica.hints.ownersOf(key) !== undefined
  const unconditional = keys.filter(isUnconditional)
  const onlyIfKnown = keys.filter((key) => !isUnconditional(key))

  return [...putsOf(replica, unconditional, { known: false }), ...putsOf(replica, onlyIfKnown, { known: true })]
}

function putsOf(replica: Replica, keys: readonly string[], { known }: { known: boolean }): Put[] {
  const messages = batches(keys, (key) => replica.ownedBytesOf(key))
  return Array.from(messages, (records) => ({ type: 'put', records, missing: [], tells: true, known }))
}

/** Sends and fetches records until both peers have the merged partition. */
export async function syncPartition(
  deps: SyncDeps,
  peer: PeerId,
  partition: number,
  options: Abortable,
): Promise<void> {
  const theirHashes = await sendPartition(deps, peer, partition, options)
  for (const [key] of deps.replica.hashesIn(partition, '')) theirHashes.delete(key)
  const missingKeys = [...theirHashes.keys()]

  while (missingKeys.length > 0) {
    const keys = missingKeys.slice(0, recordLimits.perMessage)
    const answer = expect(await deps.peers.ask(peer, { type: 'fetch', keys }, options), 'records')

    const asked = new Set(keys)
    const records = answer.records.filter(([key]) => asked.has(key))
    await Promise.all(records.map(([key, set]) => deps.replica.merge(key, set)))

    // Request again the keys that did not fit into the answer. Other omitted keys no longer exist on the peer.
    const last = records.at(-1)?.[0]
    const doneCount = answer.more && last !== undefined ? keys.indexOf(last) + 1 : keys.length
    missingKeys.splice(0, doneCount)
  }
}

/** `news` has, for each record that was sent, the peer's merged value if that differs from it. */
async function mergeNewerValues(
  deps: SyncDeps,
  sent: readonly Carried[],
  news: readonly (Uint8Array | null)[],
): Promise<void> {
  await Promise.all(
    sent.map(async ([key], index) => {
      const set = news[index]
      if (set) await deps.replica.merge(key, set)
    }),
  )
}

/** Reads the records of these keys, in batches that each fit into one message. */
export function* batches(
  keys: Iterable<string>,
  bytesOf: (key: string) => Uint8Array | undefined,
): Generator<Carried[]> {
  function* records(): Generator<Carried> {
    for (const key of keys) {
      const bytes = bytesOf(key)
      if (bytes) yield [key, bytes]
    }
  }
  yield* inMessages(records(), (record) => record)
}

/** Groups items so that the records of each group fit into one message. */
export function* inMessages<T>(items: Iterable<T>, recordOf: (item: T) => Carried): Generator<T[]> {
  let group: T[] = []
  let sizeBytes = 0

  for (const item of items) {
    const [key, bytes] = recordOf(item)
    const isFull =
      group.length === recordLimits.perMessage || sizeBytes + bytes.byteLength > recordLimits.bytesPerMessage
    if (group.length > 0 && isFull) {
      yield group
      group = []
      sizeBytes = 0
    }

    group.push(item)
    sizeBytes += bytes.byteLength + key.length
  }
  if (group.length > 0) yield group
}

/** Narrows an answer to the expected type, or throws RECORD_INVALID. */
export function expect<T extends Answer['type']>(answer: Answer, type: T): Answer & { type: T } {
  if (answer.type !== type) throw invalid(`an answer whose type is not '${type}'`)
  return answer as Answer & { type: T }
}
