// Merges member lists. A list has one entry per peer: either the peer's signed description of itself (a "claim"), or a
// notice that it was removed for good ("forgotten"). The entries about a peer are totally ordered. Merging is therefore
// commutative, associative and idempotent: members that receive the same entries, in any order and any number of times,
// end with the same list, unless it reaches its size limit. Pure.
import { compare as compareBytes } from 'uint8arrays/compare'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { epochOf, type RingMember, type View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { ClaimEntry, Entry } from './claim.ts'

/** A member list, sorted by PeerId. */
export type EntryMap = ReadonlyMap<PeerId, Entry>

/**
 * Positive if `a` supersedes `b`, 0 if they are equal. A notice that the peer is forgotten beats any claim. Between
 * claims, the higher `incarnation` counter wins. Otherwise, as when copies of one disk claimed the same incarnation,
 * the greater bytes win as an arbitrary tie-break.
 */
export function compareEntries(a: Entry, b: Entry): number {
  if (a.kind !== b.kind) return a.kind === 'forgotten' ? 1 : -1
  if (a.kind === 'claim' && b.kind === 'claim' && a.claim.incarnation !== b.claim.incarnation)
    return a.claim.incarnation - b.claim.incarnation
  return compareBytes(a.bytes, b.bytes)
}

/** True if the list would take this entry: it is new, and there is room. */
export function isNews(map: EntryMap, entry: Entry): boolean {
  const existingEntry = map.get(entry.peer)
  if (existingEntry) return compareEntries(entry, existingEntry) > 0

  const kindMax = entry.kind === 'claim' ? limits.membersMax : limits.forgottenMax
  // Counting by kind is slow, and unnecessary in the usual case of a short list.
  if (map.size < kindMax) return true

  const entriesOfKind = [...map.values()].filter(({ kind }) => kind === entry.kind)
  return entriesOfKind.length < kindMax
}

/** Returns the merged list and the entries that changed it. If none did, the list is the same object. */
export function merge(map: EntryMap, entries: Iterable<Entry>): { map: EntryMap; news: Entry[] } {
  const merged = new Map(map)
  const news = new Map<PeerId, Entry>()

  for (const entry of entries) {
    if (!isNews(merged, entry)) continue
    merged.set(entry.peer, entry)
    news.set(entry.peer, entry)
  }
  if (news.size === 0) return { map, news: [] }

  // Replacing an entry keeps its position, so the list needs sorting only if peers were added.
  const isInOrder = merged.size === map.size
  return { map: isInOrder ? merged : inOrder(map, merged), news: [...news.values()] }
}

/** The claims in the list. */
export function claimsOf(map: EntryMap): ClaimEntry[] {
  return [...map.values()].filter((entry) => entry.kind === 'claim')
}

/** The view: all members in the state `joined`. The assignment of keys to members is computed from it. */
export function viewOf(map: EntryMap): View {
  const joined = claimsOf(map).filter(({ claim }) => claim.state === 'joined')

  // Mark the machines that are often off (`sleeps`) only if all members know the `presence` setting. A member that runs
  // an older potluck would otherwise choose different voters and holders than the rest.
  const isUnderstood = joined.every(({ claim }) => claim.knowsPresence)
  const members = joined.map(({ claim: { peer, zone, capacity, presence } }): RingMember => {
    const sleeps = isUnderstood && presence === 'sometimes'
    return Object.freeze({ peer, zone, capacity, ...(sleeps && { sleeps }) })
  })

  return Object.freeze({ epoch: epochOf(members), members: Object.freeze(members) })
}

/** True if replacing `existingEntry` with `entry` changes the view. */
export function changesView(existingEntry: Entry | undefined, entry: Entry): boolean {
  const before = joinedClaimOf(existingEntry)
  const after = joinedClaimOf(entry)

  const fields = ['peer', 'zone', 'capacity', 'presence', 'knowsPresence'] as const
  return fields.some((field) => before?.[field] !== after?.[field])
}

function joinedClaimOf(entry: Entry | undefined): ClaimEntry['claim'] | undefined {
  return entry?.kind === 'claim' && entry.claim.state === 'joined' ? entry.claim : undefined
}

/** A 32-byte hash of a list, by which members check whether their lists are equal. */
export function digestOf(map: EntryMap): Uint8Array {
  const ids = [...map.values()].map(({ id }) => id)
  return sha256(new TextEncoder().encode(ids.join()))
}

/** Sorts `merged` by PeerId, given that it is a superset of the sorted `map`. */
function inOrder(map: EntryMap, merged: EntryMap): EntryMap {
  const added = [...merged.keys()].filter((peer) => !map.has(peer)).sort()
  const ordered = new Map<PeerId, Entry>()
  const append = (peer: PeerId) => ordered.set(peer, merged.get(peer)!)

  let addedIndex = 0
  for (const peer of map.keys()) {
    while (addedIndex < added.length && added[addedIndex]! < peer) {
      append(added[addedIndex]!)
      addedIndex++
    }
    append(peer)
  }
  for (const peer of added.slice(addedIndex)) append(peer)

  return ordered
}
