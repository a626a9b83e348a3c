// What the summaries (src/core/summary) say about pins. Pure. The owners of the records count them by *kind*: pins of
// one kind want as many copies and list the same holders. Each member counts its copies too. Both use the same hashes,
// so a member and a coordinator agree on a partition if their digests are equal (comparison.ts).
import { Lru } from '../../base/lru.ts'
import type { PeerId } from '../../core/peer.ts'
import type { RowFacts } from '../../core/summary/summarized-table.ts'
import { digestOf, type Share, type Tally } from '../../core/summary/tally.ts'
import { times } from '../../core/times.ts'
import { pinLimits } from './limits.ts'
import { copiesOf, firstEndOf, isFolderState, isWanted, offloadersOf, type Pin, pinOf, pinPrefix } from './pin.ts'
import type { PinRecord } from './ports.ts'

export interface PinKind {
  readonly name: string
  /** `ending`: nobody requests it, but holders have yet to be released. `other`: in the trash, or ended. */
  readonly state: 'wanted' | 'ending' | 'other'
  readonly copies: number
  readonly holders: readonly PeerId[]
  readonly proven: readonly PeerId[]
  readonly offloaders: readonly PeerId[]
}

/**
 * The index of due times lists under this time the pins that must be loaded at the start. The others may be *dormant*:
 * they stay on disk until they need work.
 */
export const atStartMs = 0

const parsedKinds = new Lru<string, PinKind>(pinLimits.kindsKnown)

/** An ended pin keeps its list of proofs, which means nothing when it is pinned again. */
export function provenOf({ holders, proven = [] }: Pin): PeerId[] {
  return proven.filter((peer) => holders.includes(peer))
}

/** The name of a pin's kind. Its fields are separated by spaces, and its lists by commas; `parseKind` reads it. */
export function kindOf(pin: Pin): string {
  if (isWanted(pin))
    return ['wanted', copiesOf(pin), pin.holders, provenOf(pin), [...offloadersOf(pin)].sort()].join(' ')

  return pin.pinRequests.length === 0 && pin.holders.length > 0 ? 'ending' : 'other'
}

/** The kinds of pins in a summary of records. */
export function kindsIn(tally: Tally): PinKind[] {
  return tally.kinds().flatMap((name) => parsedKinds.get(name) ?? parseKind(name) ?? [])
}

function parseKind(name: string): PinKind | undefined {
  const [state, copies = 0, ...lists] = name.split(' ')
  if (state !== 'wanted' && state !== 'ending' && state !== 'other') return undefined

  const [holders = [], proven = [], offloaders = []] = lists.map((text) => (text ? (text.split(',') as PeerId[]) : []))
  const kind: PinKind = { name, state, copies: Number(copies), holders, proven, offloaders }
  parsedKinds.set(name, kind)
  return kind
}

/** Counts the records with a request by this member, for which it keeps an own copy. */
export const requestedBy = (peer: PeerId): string => `by ${peer}`

/** The kinds whose records list a proven copy on this member. */
export function provenOn(tally: Tally, peer: PeerId): string[] {
  const kinds = kindsIn(tally).filter(({ proven }) => proven.includes(peer))
  return kinds.map(({ name }) => name)
}

/** Includes the requests, so that a holder which has missed a change of them is noticed. */
export function replicaDigest(key: string, { pinRequests }: Pin): Uint8Array {
  return digestOf([key, ...pinRequests.map(({ id }) => id)].join(' '))
}

export const ownDigest = (key: string): Uint8Array => digestOf(key)

/** Groups, and pins that have them, are few and need regular attention. */
export function mayBeDormant(pin: Pin): boolean {
  return !pin.group && !pin.set && !isFolderState(pin)
}

/** The cluster time at which a request expires, or the record of an ended pin may be deleted. */
export function dueMsOf(pin: Pin): number | undefined {
  if (pin.pinRequests.length === 0) {
    const endedMs = pin.ended.reduce((latest, { atMs }) => Math.max(latest, atMs), 0)
    return endedMs + times.removalsKeptMs + 1
  }

  const endMs = firstEndOf(pin)
  return Number.isFinite(endMs) ? Math.max(endMs, atStartMs + 1) : undefined
}

/** What a record adds to the summary's counts and digests (`shares`), and when it needs attention (`dueMs`). */
function factsOf(record: Pick<PinRecord, 'key' | 'siblings'>): RowFacts {
  const { key, siblings } = record
  const pin = pinOf(record)
  if (!pin) return { shares: [] }

  const shares: Share[] = [{ kind: kindOf(pin), ...(isWanted(pin) && { digest: replicaDigest(key, pin) }) }]
  const keeping = pin.pinRequests.filter(({ offload }) => !offload)
  const requesters = new Set(keeping.map(({ by }) => by))
  for (const peer of requesters) shares.push({ kind: requestedBy(peer), digest: ownDigest(key) })

  return { shares, dueMs: siblings.length === 1 && mayBeDormant(pin) ? dueMsOf(pin) : atStartMs }
}

/** What the records component needs in order to summarize the records of pins. */
export const pinFacts = { prefix: pinPrefix, of: factsOf }
