// Which of the pins and folders that this peer coordinates have all their copies at one site (a zone that is a separate
// location). safety/sites.ts decides that for each, and the member that asks adds up the answers (shortage.ts).
//
// Folders and large pins are divided into *groups* of blocks, each with a record of its own. The groups of one folder
// or pin form a *set*.
import type { RingMember } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { ReportDeps } from './coordinator/reports.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import { copiesOf, isFolderState, isOfPin, isWanted, offloadersOf, type Pin, setOfKey } from './pin.ts'
import type { OnOneSite } from './ports.ts'
import { type SiteEvidence, whyOnOneSite } from './safety/sites.ts'
import { joinOnOneSite } from './verdict.ts'

type OneSiteDeps = Pick<ReportDeps, 'coordinator' | 'presence'> & { membership: Membership }

export function onOneSiteHere(deps: OneSiteDeps): OnOneSite[] {
  const found: OnOneSite[] = []
  // A pin in memory has a `count` of 1. Of the others, one example stands for `count` that are alike.
  for (const [tracked, count] of deps.coordinator.counted()) {
    const { key, pin } = tracked
    if (!needsOwnCopies(pin)) continue

    const cause = whyOnOneSite(evidenceOf(deps, tracked))
    if (!cause) continue

    const isGroupOfFolder = pin.group !== undefined && !isOfPin(key)
    const isFolder = isFolderState(pin) || isGroupOfFolder
    const set = pin.group && setOfKey(key)
    const name = isFolder ? pin.label?.name : undefined
    found.push({ cause, isFolder, count, set, name })
  }

  return joinOnOneSite(found)
}

/** False for a pin in the trash, for an empty group, and for a pin with a set, whose groups are examined instead. */
function needsOwnCopies(pin: Pin): boolean {
  return isWanted(pin) && !pin.set && pin.group?.blocks !== 0
}

function evidenceOf({ coordinator, presence, membership }: OneSiteDeps, tracked: TrackedPin): SiteEvidence {
  const { pin } = tracked
  const { members } = membership.view()
  const offloaders = offloadersOf(pin)

  const hasProvenCopy = (peer: PeerId): boolean => {
    if (!pin.holders.includes(peer)) return false
    if (presence.seesPeer(peer)) return coordinator.confirms(tracked, peer)
    if (presence.isGone(peer)) return false

    // The holder is offline, but still expected back. A proof that the record lists counts too.
    return pin.proven?.includes(peer) === true || coordinator.confirms(tracked, peer)
  }

  const mayHold = ({ peer, capacity }: RingMember): boolean => {
    if (offloaders.has(peer)) return false
    return capacity > 0 || pin.group?.placement.preferred.includes(peer) === true
  }

  return {
    copies: copiesOf(pin),
    allowed: members.filter(mayHold),
    proven: members.filter(({ peer }) => hasProvenCopy(peer)),
    // Returns a function that says why a member lacks a copy. That needs a costly plan, so it is made only on demand.
    obstacles: () => {
      const { target } = coordinator.plan(tracked)
      return (peer) => whyNoCopyOn(peer, presence, tracked, target)
    },
  }
}

/** Why a member lacks a copy. Undefined if nothing is wrong with it, but it is not among the planned holders. */
function whyNoCopyOn(
  peer: PeerId,
  presence: OneSiteDeps['presence'],
  { answers }: TrackedPin,
  target: readonly PeerId[],
): 'away' | 'room' | 'failing' | 'copying' | undefined {
  if (!presence.seesPeer(peer)) return 'away'

  const answer = answers.get(peer)
  if (answer) {
    if (answer.state === 'full') return 'room'
    if (answer.state === 'failing' || answer.failedAudits > 0) return 'failing'
  } else if (presence.isUnresponsive(peer, { hasCopy: false })) {
    return 'failing'
  }

  return target.includes(peer) ? 'copying' : undefined
}
