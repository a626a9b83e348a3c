// Works out which holders a write to a pin's record adds or removes, and why. The resulting events are logged, and
// shown by `potluck activity --verbose`. Pure.
import type { AdditionReason, CopyEvent, RemovalReason } from '../../../core/copy-log.ts'
import type { PeerId } from '../../../core/peer.ts'
import { offloadersOf, type Pin, pinnedCidOf, setOfKey } from '../pin.ts'
import type { Plan, Standing } from './plan.ts'

interface Keyed {
  key: string
  pin: Pin
}

const subjectOf = ({ key, pin }: Keyed): string => pinnedCidOf(pin) ?? setOfKey(key)

/** The standings that explain a removal. The first that applies is reported. */
const removalStandings = ['left', 'gone', 'full', 'unfit'] as const

export function holderChanges(
  before: Keyed,
  { holders }: Pin,
  { plan, standing }: { plan: Plan; standing: (peer: PeerId) => Standing },
): CopyEvent[] {
  const { pin } = before
  const added = holders.filter((peer) => !pin.holders.includes(peer))
  const removed = pin.holders.filter((peer) => !holders.includes(peer))
  if (added.length + removed.length === 0) return []

  const whyAdded = (peer: PeerId): AdditionReason => {
    if (!pin.proven?.length) return 'new'
    if (pin.group?.placement.preferred.includes(peer)) return 'open'
    return peer === plan.server ? 'server' : 'needed'
  }
  const whyRemoved = (peer: PeerId): RemovalReason => {
    if (offloadersOf(pin).has(peer)) return 'excluded'
    return removalStandings.find((reason) => standing(peer)[reason]) ?? 'displaced'
  }

  const common = { subject: subjectOf(before), provers: holders.filter((peer) => standing(peer).holds) }
  return [
    ...added.map((holder): CopyEvent => ({ ...common, event: 'added', holder, reason: whyAdded(holder) })),
    ...removed.map((holder): CopyEvent => ({ ...common, event: 'removed', holder, reason: whyRemoved(holder) })),
  ]
}

/** The events for a small pin whose proven copy is recorded together with its request. */
export function additionOf(holder: PeerId, { cid, holders }: Pin): CopyEvent[] {
  return holders.includes(holder) ? [] : [{ event: 'added', subject: cid, holder, reason: 'new', provers: [holder] }]
}

export function removalOfAll(before: Keyed, reason: RemovalReason, provers: readonly PeerId[] = []): CopyEvent[] {
  return before.pin.holders.map((holder) => ({ event: 'removed', subject: subjectOf(before), holder, reason, provers }))
}
