// The decisions of custody: what a holder remembers, when a move or a release frees a root, and which snapshots stay.
// Pure. All times are by the holder's own clock, except those in a release.
import { CID } from 'multiformats/cid'
import type { PeerId } from '../../../core/peer.ts'
import { may, type Rights } from '../../../core/rights.ts'
import type { Message } from '../../../core/shapes.ts'
import { isOfPin } from '../group-keys.ts'
import { stagedWishId } from '../groups/record.ts'
import { copiesOf, isRemoved, type Pin, pinKey } from '../pin.ts'
import type { PinRecord } from '../ports.ts'
import { lowestRank, type Observed, type Period, type Rank, type Release } from './formats.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/** Stands for all wishes beyond the limit. No release lists it. */
const overflowId = ''

export function rankOf({ group }: Pin): Rank {
  return group ? { revision: group.revision, rewrites: group.rewrites } : lowestRank
}

export function compareRanks(a: Rank, b: Rank): number {
  return a.revision - b.revision || a.rewrites - b.rewrites
}

/** What is known after one more value of a record was seen. */
export function observe(before: Observed | undefined, key: string, pin: Pin, nowMs: number): Observed {
  let wishes = before?.wishes ?? []
  for (const { id } of pin.wishes) {
    if (isRemoved({ id }) || id.startsWith(stagedWishId) || wishes.some((seen) => seen.id === id)) continue
    const others = wishes.filter((seen) => seen.id !== overflowId)
    const isListed = others.length < custodyLimits.wishesMax && id !== overflowId
    wishes = isListed ? [...wishes, { id, seenMs: nowMs }] : [...others, { id: overflowId, seenMs: nowMs }]
  }
  return {
    copies: Math.max(before?.copies ?? 0, copiesOf(pin)),
    wishes,
    pin: before?.pin ?? parentKey(key, pin),
    label: before?.label ?? pin.label?.name,
    rank: before?.rank ?? lowestRank,
    sinceMs: before?.sinceMs ?? nowMs,
  }
}

function parentKey(key: string, { group }: Pin): string | undefined {
  if (!group) return key
  const subject = isOfPin(key) && group.set ? parseCid(group.subject) : undefined
  return subject && pinKey(subject)
}

export function parseCid(text: string | undefined): CID | undefined {
  try {
    return text === undefined ? undefined : CID.parse(text)
  } catch {
    return undefined
  }
}

/** True if a copy may go without custody, now that these other machines have proven theirs. */
export function isSafeMove(rights: Pick<Rights, 'roleOf'>, copies: number, provers: readonly PeerId[]): boolean {
  const areAdmins = provers.every((peer) => rights.roleOf(peer) === 'admin')
  return new Set(provers).size >= Math.max(copies, areAdmins ? 1 : custodyLimits.provenCopiesMin)
}

/** True if a release covers a root or a snapshot. It never covers a wish or a copy that came long after it. */
export function isReleased(
  release: Release,
  kept: { rank: Rank; root?: string },
  observed: Pick<Observed, 'wishes' | 'pin' | 'sinceMs'>,
  nowMs: number,
): boolean {
  if (nowMs < release.notBeforeMs || release.pin !== observed.pin) return false
  const [earliestMs, latestMs] = [release.atMs - custodyTimes.skewMs, release.atMs + custodyTimes.skewMs]
  const { wishes } = release
  // A wish that a later one replaced is in no record any more.
  if (wishes) return observed.wishes.every(({ id, seenMs }) => seenMs < (wishes.includes(id) ? latestMs : earliestMs))
  return compareRanks(kept.rank, release.rank) < 0 && kept.root !== release.root && observed.sinceMs < latestMs
}

export function folderPeriodMs({ statedMs, longestMs }: Period): number {
  return statedMs ?? Math.max(longestMs, custodyTimes.folderMs)
}

/** True if a subject was current at a boundary of the journal's resolution. No later write changes that. */
export function spansBoundary(sinceMs: number, untilMs: number, nowMs: number): boolean {
  const { stepMs } = custodyTimes.resolutions.find(({ ageMs }) => nowMs - untilMs < ageMs)!
  return Math.ceil(sinceMs / stepMs) * stepMs < untilMs
}

/** The values of a record that can be decoded. With `rights`, only those that a present admin wrote. */
export function valuesOf<T>({ siblings }: PinRecord, format: Message<T>, rights?: Pick<Rights, 'roleOf'>): T[] {
  return siblings.flatMap(({ value, author }) => {
    if (!value || (rights && (!author || !may(rights, author, 'releaseCustody')))) return []
    try {
      return [format.decode(value)]
    } catch {
      return []
    }
  })
}
