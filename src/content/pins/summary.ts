// Describes pins for the summaries (src/core/summary), which keep a count and a digest for each *kind* of row. Pins are
// of one kind if they want the same number of copies and list the same holders. Pure.
//
// Summaries let two members check many pins at once. One summarizes the pin records, which say who should have a copy.
// The other summarizes the copies that it really has, with the same hashes. Equal digests mean that the two agree
// (comparison.ts).
//
// Each row also has a *due time*, at which the pin next needs work. Until then the pin is *dormant*: it stays on disk
// and is not loaded into memory.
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
  /** The holders that have proven their copy. */
  readonly proven: readonly PeerId[]
  /** The members that are not to be chosen as holders. */
  readonly offloaders: readonly PeerId[]
}

/** The due time of a pin that is never dormant, and is loaded when the peer starts. */
export const atStartMs = 0

const parsedKinds = new Lru<string, PinKind>(pinLimits.kindsKnown)

/** The present holders that have proven their copy. `proven` may also list the holders from before a pin ended. */
export function provenOf({ holders, proven = [] }: Pin): PeerId[] {
  return proven.filter((peer) => holders.includes(peer))
}

/** The name of a pin's kind, such as `wanted 2 A,B A C` with peer IDs for the letters. `parseKind` reads it. */
export function kindOf(pin: Pin): string {
  if (!isWanted(pin)) {
    const isEnding = pin.pinRequests.length === 0 && pin.holders.length > 0
    return isEnding ? 'ending' : 'other'
  }

  const holders = pin.holders.join(',')
  const proven = provenOf(pin).join(',')
  const offloaders = [...offloadersOf(pin)].sort().join(',')
  return ['wanted', copiesOf(pin), holders, proven, offloaders].join(' ')
}

/** The kinds of pins in a summary of records. Other kinds, such as those of `requestedBy`, are left out. */
export function kindsIn(tally: Tally): PinKind[] {
  const kinds = tally.kinds().map((name) => parsedKinds.get(name) ?? parseKind(name))
  return kinds.filter((kind) => kind !== undefined)
}

function parseKind(name: string): PinKind | undefined {
  const [state, copies = 0, ...lists] = name.split(' ')
  if (state !== 'wanted' && state !== 'ending' && state !== 'other') return undefined

  const [holders = [], proven = [], offloaders = []] = lists.map((text) => (text ? (text.split(',') as PeerId[]) : []))
  const kind: PinKind = { name, state, copies: Number(copies), holders, proven, offloaders }
  parsedKinds.set(name, kind)
  return kind
}

/** The name of the kind that counts the pins which this member has requested and keeps its own copy of. */
export const requestedBy = (peer: PeerId): string => `by ${peer}`

/** The kinds whose records list a proven copy on this member. */
export function provenOn(tally: Tally, peer: PeerId): string[] {
  const kinds = kindsIn(tally).filter(({ proven }) => proven.includes(peer))
  return kinds.map(({ name }) => name)
}

/** The hash of a holder's copy. It includes the pin's requests, so that a holder which has missed one is noticed. */
export function replicaDigest(key: string, { pinRequests }: Pin): Uint8Array {
  return digestOf([key, ...pinRequests.map(({ id }) => id)].join(' '))
}

/** The hash of the copy that a member keeps because it has requested the pin itself. */
export const ownDigest = (key: string): Uint8Array => digestOf(key)

/**
 * Only ordinary pins may be dormant. Large content is divided into groups, each with a pin of its own. Groups, and pins
 * that have them, are few and need regular attention.
 */
export function mayBeDormant(pin: Pin): boolean {
  const isGroup = Boolean(pin.group)
  const isDividedIntoGroups = Boolean(pin.set)
  return !isGroup && !isDividedIntoGroups && !isFolderState(pin)
}

/** The cluster time at which a request expires, or the record of an ended pin may be deleted. */
export function dueMsOf(pin: Pin): number | undefined {
  if (pin.pinRequests.length === 0) {
    const endedMs = pin.ended.reduce((latest, { atMs }) => Math.max(latest, atMs), 0)
    // The record may be deleted once more than `removalsKeptMs` has passed.
    return endedMs + times.removalsKeptMs + 1
  }

  const endMs = firstEndOf(pin)
  if (!Number.isFinite(endMs)) return undefined

  // `atStartMs` has a meaning of its own, so a real time must be later.
  return Math.max(endMs, atStartMs + 1)
}

/** What a record adds to the summary's counts and digests (`shares`), and when it needs attention (`dueMs`). */
function factsOf(record: Pick<PinRecord, 'key' | 'siblings'>): RowFacts {
  const { key, siblings } = record
  const pin = pinOf(record)
  if (!pin) return { shares: [] }

  // The pin is counted once under its kind, and once for each member that keeps its own copy.
  const share: Share = { kind: kindOf(pin) }
  if (isWanted(pin)) share.digest = replicaDigest(key, pin)
  const shares = [share]

  const requestsWithOwnCopy = pin.pinRequests.filter(({ offload }) => !offload)
  const requesters = new Set(requestsWithOwnCopy.map(({ by }) => by))
  for (const peer of requesters) shares.push({ kind: requestedBy(peer), digest: ownDigest(key) })

  // A record with concurrent values (siblings) is loaded at the start too.
  const canWait = siblings.length === 1 && mayBeDormant(pin)
  return { shares, dueMs: canWait ? dueMsOf(pin) : atStartMs }
}

/** The number under which members index the pins with this label. It is part of the stored format. */
export function fingerprintOfLabel(label: string): number {
  return Buffer.from(digestOf(label)).readUInt32BE()
}

function fingerprintOf(key: string, value: Uint8Array): number | undefined {
  const label = pinOf({ key, siblings: [{ value }] })?.label?.name
  return label === undefined ? undefined : fingerprintOfLabel(label)
}

/** What the records component needs in order to summarize and index the records of pins. */
export const pinFacts = { prefix: pinPrefix, of: factsOf, fingerprintOf }
