// Determines which members vote, and which are missing when too few of them are online. A sleeper is left out of the
// layout as long as another member offers space and is always on. Pure.
import * as quorumAdvice from '../../../advice/quorum.ts'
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
  const voters = hasNonVoters(view) && ringOf(electorateOf(view))
  return (partition) => {
    const owners = ring.owners(partition, copies)
    return voters ? owners.concat(voters.owners(partition, copies).filter((peer) => !owners.includes(peer))) : owners
  }
}

/** The names by which error messages refer to machines. */
export class MachineLabels {
  names: ReadonlyMap<PeerId, string> = new Map()

  /** The machine's name, or its peer ID if the name is unknown or ambiguous. */
  of(peer: PeerId): string {
    const name = this.names.get(peer)
    return name === undefined ||
      this.names
        .values()
        .filter((other) => other === name)
        .toArray().length > 1
      ? peer
      : name
  }

  list(peers: readonly PeerId[]): string {
    const rest = peers.length - namedMax
    return (
      peers
        .slice(0, namedMax)
        .map((peer) => this.of(peer))
        .join(', ') + (rest > 0 ? ` and ${rest} more` : '')
    )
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
export function absenceAdvice({ membership, labels }: AdviceDeps, peers: readonly PeerId[]): string {
  const absent = peers.flatMap((peer) => membership.member(peer) ?? []).filter(({ state }) => state !== 'left')
  return quorumAdvice.startAbsent({
    count: absent.length,
    names: labels.list(absent.map(({ peer }) => peer)),
    online: labels.list(absent.flatMap(({ peer, liveness }) => (liveness === 'alive' ? peer : []))),
    presence: presenceCause(membership.view(), absent),
  })
}

function presenceCause(view: View, absent: readonly Member[]): quorumAdvice.PresenceCause | undefined {
  if (absent.some(({ presence }) => presence === undefined)) return 'unset'
  if (doAllSleep(view.members)) return 'allSleep'
  const rest = view.members.filter(({ peer }) => !absent.some((one) => one.peer === peer))
  return doAllSleep(rest) ? 'restSleep' : undefined
}
