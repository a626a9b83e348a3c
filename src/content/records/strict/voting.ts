// Determines which members vote, and which are missing when too few of them are online. A *sleeper* (a machine that is
// often off) gets no vote as long as another member offers space and is always on. Pure.
import * as quorumAdvice from '../../../advice/quorum.ts'
import type { Sentence } from '../../../base/suggestions.ts'
import { type Member, sleepersOf, type View, votersOf } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'
import { ringOf, viewOf } from '../../placement/ring.ts'

const electorates = new WeakMap<View, View>()

/** The members that should be voters. Returns `view` itself if all of them should. */
export function electorateOf(view: View): View {
  if (!electorates.has(view)) {
    const voters = votersOf(view.members)
    electorates.set(view, voters.length === view.members.length ? view : viewOf(voters))
  }
  return electorates.get(view)!
}

export function hasNonVoters(view: View): boolean {
  return electorateOf(view) !== view
}

/** True for an offline sleeper that has no vote. Each of its keys also has an owner that is always on. */
export function isAsleep(membership: Pick<Membership, 'member' | 'view'>, peer: PeerId): boolean {
  const view = membership.view()
  return hasNonVoters(view) && sleepersOf(view).has(peer) && membership.member(peer)?.liveness === 'dead'
}

/** The members that store a partition. They include its voters, so that reading a key never needs a sleeper. */
export function recordOwners(view: View, partition: number, copies: number): readonly PeerId[] {
  return recordOwnersIn(view, copies)(partition)
}

/** Like `recordOwners`, for loops over all partitions, where looking up the rings each time would dominate the cost. */
export function recordOwnersIn(view: View, copies: number): (partition: number) => readonly PeerId[] {
  const ring = ringOf(view)
  const voterRing = hasNonVoters(view) ? ringOf(electorateOf(view)) : undefined

  return (partition) => {
    const owners = ring.owners(partition, copies)
    if (!voterRing) return owners

    const voters = voterRing.owners(partition, copies)
    return owners.concat(voters.filter((peer) => !owners.includes(peer)))
  }
}

/** The names by which error messages refer to machines. */
export class MachineLabels {
  names: ReadonlyMap<PeerId, string> = new Map()

  /** The machine's name, or its peer ID if the name is unknown or ambiguous. */
  of(peer: PeerId): string {
    const name = this.names.get(peer)
    if (name === undefined) return peer

    const namesakes = [...this.names.values()].filter((other) => other === name)
    return namesakes.length > 1 ? peer : name
  }

  list(peers: readonly PeerId[]): string {
    const labels = peers.slice(0, namedMax).map((peer) => this.of(peer))
    const listed = labels.join(', ')
    const rest = peers.length - namedMax
    return rest > 0 ? `${listed} and ${rest} more` : listed
  }
}

const namedMax = 8

export interface AdviceDeps {
  membership: Pick<Membership, 'member' | 'view'>
  labels: MachineLabels
}

/** The advice for when a majority is lost for good. */
export function recoveryAdvice(view: View): string {
  return quorumAdvice.recover({ allSleep: doAllSleep(view.members) })
}

function doAllSleep(members: View['members']): boolean {
  return members.length > 1 && members.every(({ sleeps, capacity }) => sleeps || capacity === 0)
}

/** The advice for an operation that was refused because `peers` did not answer. */
export function absenceAdvice({ membership, labels }: AdviceDeps, peers: readonly PeerId[]): Sentence {
  const absent = peers.flatMap((peer) => membership.member(peer) ?? []).filter(({ state }) => state !== 'left')
  const online = absent.filter(({ liveness }) => liveness === 'alive')

  return quorumAdvice.startAbsent({
    count: absent.length,
    names: labels.list(absent.map(({ peer }) => peer)),
    online: labels.list(online.map(({ peer }) => peer)),
    presence: presenceCause(membership.view(), absent),
  })
}

function presenceCause(view: View, absent: readonly Member[]): quorumAdvice.PresenceCause | undefined {
  if (absent.some(({ presence }) => presence === undefined)) return 'unset'
  if (doAllSleep(view.members)) return 'allSleep'

  const rest = view.members.filter(({ peer }) => !absent.some((member) => member.peer === peer))
  return doAllSleep(rest) ? 'restSleep' : undefined
}
