// The pure rules of custody. In custody, a holder keeps content that is no longer pinned, until an admin's *release*
// permits freeing it. The rules say what a holder remembers of a pin's record, what a release covers, and which past
// folder states stay in the holder's journal.

import { parseCid } from '../../../core/cid.ts'
import type { PeerId } from '../../../core/peer.ts'
import { may, type Rights } from '../../../core/rights.ts'
import type { Message } from '../../../core/shapes.ts'
import { stagedRequestId } from '../groups/record.ts'
import { copiesOf, isOfPin, isRemoved, type Pin, pinKey } from '../pin.ts'
import type { PinRecord } from '../ports.ts'
import { lowestRank, type Observed, type Period, type Rank, type Release } from './formats.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/**
 * A holder remembers at most `requestsMax` pin requests by their IDs. All further ones share one entry with this ID,
 * which has the time at which one of them was last seen. No release lists this ID.
 */
const overflowId = ''

/** A rank orders the successive manifests (lists of blocks) of a group. A pin without groups has the lowest. */
export function rankOf({ group }: Pin): Rank {
  return group ? { revision: group.revision, rewrites: group.rewrites } : lowestRank
}

export function compareRanks(a: Rank, b: Rank): number {
  return a.revision - b.revision || a.rewrites - b.rewrites
}

/** Merges a new value of a record into what the holder has observed of it. */
export function observe(before: Observed | undefined, key: string, pin: Pin, nowMs: number): Observed {
  let pinRequests = before?.pinRequests ?? []
  for (const { id } of pin.pinRequests) {
    const isIgnored = isRemoved({ id }) || id.startsWith(stagedRequestId)
    if (!isIgnored) pinRequests = withRequest(pinRequests, id, nowMs)
  }

  return {
    copies: Math.max(before?.copies ?? 0, copiesOf(pin)),
    pinRequests,
    pin: before?.pin ?? pinKeyOf(key, pin),
    label: before?.label ?? pin.label?.name,
    rank: before?.rank ?? lowestRank,
    sinceMs: before?.sinceMs ?? nowMs,
  }
}

function withRequest(requests: Observed['pinRequests'], id: string, nowMs: number): Observed['pinRequests'] {
  if (requests.some((request) => request.id === id)) return requests

  const ownEntries = requests.filter((request) => request.id !== overflowId)
  const overflows = ownEntries.length >= custodyLimits.requestsMax || id === overflowId
  if (overflows) return [...ownEntries, { id: overflowId, seenMs: nowMs }]

  return [...requests, { id, seenMs: nowMs }]
}

/** The key of the pin that a record belongs to. Undefined for the groups of a folder or of an unfinished add. */
function pinKeyOf(key: string, { group }: Pin): string | undefined {
  if (!group) return key

  const isOfFinishedPin = isOfPin(key) && group.set !== undefined
  if (!isOfFinishedPin) return undefined

  // The subject of a pin's group is the pin's root.
  const subject = parseCid(group.subject)
  return subject && pinKey(subject)
}

/** True if a copy may be freed without custody, because enough other machines (`provers`) have proven theirs. */
export function isSafeMove(rights: Pick<Rights, 'roleOf'>, copies: number, provers: readonly PeerId[]): boolean {
  const areAdmins = provers.every((peer) => rights.roleOf(peer) === 'admin')
  const proofsMin = areAdmins ? 1 : custodyLimits.provenCopiesMin
  return new Set(provers).size >= Math.max(copies, proofsMin)
}

/**
 * True if a release covers a root in custody or a state in the journal. A release names either pin requests or a rank,
 * and never covers what was pinned after it. Its time is by the admin's clock, which may be off by `skewMs`.
 */
export function releaseCovers(
  release: Release,
  kept: { rank: Rank; root?: string },
  observed: Pick<Observed, 'pinRequests' | 'pin' | 'sinceMs'>,
  nowMs: number,
): boolean {
  if (nowMs < release.notBeforeMs) return false

  const isForSamePin = release.pin === observed.pin
  if (!isForSamePin) return false

  if (release.pinRequests) return coversRequests(release.pinRequests, release.atMs, observed.pinRequests)

  // A release by rank covers all older manifests, except the one that it names as `root`.
  const isOlder = compareRanks(kept.rank, release.rank) < 0
  const isExempt = kept.root === release.root
  const wasSeenBeforeRelease = observed.sinceMs < release.atMs + custodyTimes.skewMs
  return isOlder && !isExempt && wasSeenBeforeRelease
}

/** True if a release that lists `releasedIds` covers every pin request that the holder has seen. */
function coversRequests(releasedIds: readonly string[], releasedMs: number, seen: Observed['pinRequests']): boolean {
  const clearlyBeforeMs = releasedMs - custodyTimes.skewMs
  const clearlyAfterMs = releasedMs + custodyTimes.skewMs

  return seen.every(({ id, seenMs }) => {
    // A listed request is covered, unless it first appeared clearly after the release.
    if (releasedIds.includes(id)) return seenMs < clearlyAfterMs

    // An unlisted request is covered only if it is clearly older than the release: a newer request had then replaced
    // it in the record. A more recent one may be missing just because the admin had not seen it yet.
    return seenMs < clearlyBeforeMs
  })
}

/** The retention period that an admin has stated. Without one, the longest claimed by a member, or the default. */
export function folderPeriodMs({ statedMs, longestMs }: Period): number {
  return statedMs ?? Math.max(longestMs, custodyTimes.folderMs)
}

/**
 * True if the journal keeps a folder state that was current from `sinceMs` until `untilMs`. With a step of one hour,
 * for example, it keeps the states that were current on the hour. The step depends on the state's age (`resolutions`).
 * The result depends on no other state, so later writes cannot push a state out of the journal.
 */
export function spansBoundary(sinceMs: number, untilMs: number, nowMs: number): boolean {
  const { stepMs } = custodyTimes.resolutions.find(({ ageMs }) => nowMs - untilMs < ageMs)!
  const firstBoundaryMs = Math.ceil(sinceMs / stepMs) * stepMs
  return firstBoundaryMs < untilMs
}

/** The values of a record that can be decoded. With `rights`, only those whose author is currently an admin. */
export function valuesOf<T>({ siblings }: PinRecord, format: Message<T>, rights?: Pick<Rights, 'roleOf'>): T[] {
  const isPermitted = (author: PeerId | undefined): boolean => {
    if (!rights) return true
    if (!author) return false
    return may(rights, author, 'releaseCustody')
  }

  return siblings.flatMap(({ value, author }) => {
    if (!value || !isPermitted(author)) return []
    try {
      return [format.decode(value)]
    } catch {
      return []
    }
  })
}
