// Which of the pins and folders that this peer coordinates have all their copies at one site (a zone that is a separate
// location). safety/sites.ts decides that for each, and the member that asks adds up the answers (shortage.ts).
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { ReportDeps } from './coordinator/reports.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import { copiesOf, isFolderState, isOfPin, isWanted, offloadersOf, setOfKey } from './pin.ts'
import type { OnOneSite } from './ports.ts'
import { type SiteEvidence, whyOnOneSite } from './safety/sites.ts'
import { joinOnOneSite } from './verdict.ts'

type OneSiteDeps = Pick<ReportDeps, 'coordinator' | 'presence'> & { membership: Membership }

export function onOneSiteHere(deps: OneSiteDeps): OnOneSite[] {
  const found: OnOneSite[] = []
  for (const [tracked, count] of deps.coordinator.counted()) {
    const { key, pin } = tracked
    if (!isWanted(pin) || pin.set || pin.group?.blocks === 0) continue

    const cause = whyOnOneSite(evidenceOf(deps, tracked))
    if (!cause) continue

    const isFolder = isFolderState(pin) || (pin.group !== undefined && !isOfPin(key))
    const set = pin.group && setOfKey(key)
    const name = isFolder ? pin.label?.name : undefined
    found.push({ cause, isFolder, count, set, name })
  }

  return joinOnOneSite(found)
}

function evidenceOf({ coordinator, presence, membership }: OneSiteDeps, tracked: TrackedPin): SiteEvidence {
  const { pin, answers } = tracked
  const { members } = membership.view()
  const offloaders = offloadersOf(pin)

  const hasProvenCopy = (peer: PeerId): boolean => {
    if (!pin.holders.includes(peer)) return false
    if (presence.seesPeer(peer)) return coordinator.confirms(tracked, peer)
    return !presence.isGone(peer) && (pin.proven?.includes(peer) === true || coordinator.confirms(tracked, peer))
  }

  // Planning is costly, so it is done only if the obstacles are asked for. The result says why a member lacks a copy.
  const obstacles: SiteEvidence['obstacles'] = () => {
    const { target } = coordinator.plan(tracked)
    return (peer) => {
      const answer = answers.get(peer)
      if (!presence.seesPeer(peer)) return 'away'
      if (answer?.state === 'full') return 'room'

      const isFailing = answer
        ? answer.state === 'failing' || answer.failedAudits > 0
        : presence.isUnresponsive(peer, { hasCopy: false })
      if (isFailing) return 'failing'

      return target.includes(peer) ? 'copying' : undefined
    }
  }

  return {
    copies: copiesOf(pin),
    allowed: members.filter(
      ({ peer, capacity }) => !offloaders.has(peer) && (capacity > 0 || pin.group?.placement.preferred.includes(peer)),
    ),
    proven: members.filter(({ peer }) => hasProvenCopy(peer)),
    obstacles,
  }
}
