// Which of the pins and folders that this peer coordinates have all their copies at one site. safety/sites.ts decides
// it for each, and the member that asks adds up the answers (shortage.ts).
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { ReportDeps } from './coordinator/reports.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import { isOfPin, setOfKey } from './group-keys.ts'
import type { OnOneSite } from './messages.ts'
import { copiesOf, isWanted, offloadersOf } from './pin.ts'
import { type SiteEvidence, siteCauses, whyOnOneSite } from './safety/sites.ts'

type OneSiteDeps = Pick<ReportDeps, 'coordinator' | 'presence'> & { membership: Membership }

export function onOneSiteHere(deps: OneSiteDeps): OnOneSite[] {
  const found: OnOneSite[] = []
  for (const tracked of deps.coordinator.coordinated()) {
    const { key, pin } = tracked
    if (!isWanted(pin) || pin.set || pin.group?.blocks === 0) continue
    const cause = whyOnOneSite(evidenceOf(deps, tracked))
    const isFolder = pin.series !== undefined || (pin.group !== undefined && !isOfPin(key))
    const set = pin.group && setOfKey(key)
    if (cause) found.push({ cause, isFolder, count: 1, set, name: isFolder ? pin.label?.name : undefined })
  }
  return joinOnOneSite(found)
}

/**
 * Merges entries. A set appears once, with its most urgent cause. Whole pins, and sets that do not fit into a message,
 * are counted instead of listed.
 */
export function joinOnOneSite(all: readonly OnOneSite[]): OnOneSite[] {
  const urgency = ({ cause }: OnOneSite): number => siteCauses.indexOf(cause)
  const sets = new Map<string, OnOneSite>()
  for (const one of all) {
    const known = one.set === undefined ? undefined : sets.get(one.set)
    if (one.set !== undefined && (!known || urgency(one) > urgency(known))) sets.set(one.set, one)
  }
  const ordered = [...sets.values()].sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || urgency(b) - urgency(a))
  const listed = ordered.splice(0, limits.oneSiteListed - 2 * siteCauses.length)
  const rest = [...ordered, ...all.filter(({ set }) => set === undefined)]
  const counted = Array.from(Map.groupBy(rest, ({ cause, isFolder }) => `${cause} ${isFolder}`).values(), (same) => ({
    ...same[0]!,
    count: same.reduce((sum, { count }) => sum + count, 0),
    set: undefined,
    name: undefined,
  }))
  return [...listed, ...counted]
}

function evidenceOf({ coordinator, presence, membership }: OneSiteDeps, tracked: TrackedPin): SiteEvidence {
  const { pin, answers } = tracked
  const { members } = membership.view()
  const offloaders = offloadersOf(pin)
  const hasIt = (peer: PeerId): boolean => {
    if (!pin.holders.includes(peer)) return false
    if (presence.seesPeer(peer)) return coordinator.confirms(tracked, peer)
    return !presence.isGone(peer) && (pin.proven?.includes(peer) === true || coordinator.confirms(tracked, peer))
  }
  const obstacles: SiteEvidence['obstacles'] = () => {
    const { target } = coordinator.plan(tracked)
    return (peer) => {
      const answer = answers.get(peer)
      if (!presence.seesPeer(peer)) return 'away'
      if (answer?.state === 'full') return 'room'
      const isFailing = answer
        ? answer.state === 'failing' || answer.failedAudits > 0
        : presence.isUnresponsive(peer, { hasCopy: false })
      return isFailing ? 'failing' : target.includes(peer) ? 'copying' : undefined
    }
  }
  return {
    copies: copiesOf(pin),
    allowed: members.filter(
      ({ peer, capacity }) => !offloaders.has(peer) && (capacity > 0 || pin.group?.placement.preferred.includes(peer)),
    ),
    proven: members.filter(({ peer }) => hasIt(peer)),
    obstacles,
  }
}
