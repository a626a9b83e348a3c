// What a peer finds out once it has connected to a cluster: whether the members accept its identity, who they are, and
// which of its folders had to be renamed. online-lifecycle.ts runs the join itself.

import type { Joined } from '../../api/cluster.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sleep } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import type { Members } from '../../network/members/members.ts'
import { ownZoneWarning } from '../home/zone-warnings.ts'
import type { Online } from './online.ts'

/** Whether the cluster accepts this peer's identity. `unanswered`: no member has answered in time. */
type StandingReply = 'welcome' | 'forgotten' | 'unanswered'

/** Asks the members at these addresses whether the cluster has forgotten this peer. */
export async function askStanding(
  { members, clock }: { members: Members; clock: Clock },
  bootstrap: readonly string[],
  { signal }: Abortable,
): Promise<StandingReply> {
  const inviters = peersIn(bootstrap)

  // Exchange member lists now, because the user's next command may run on the inviter and refer to this machine.
  const introduce = (peer: PeerId): Promise<boolean> => {
    const compare = (signal: AbortSignal) => members.compareWith(peer, { signal })
    return withDeadline(clock, times.welcomeMs, 'joining', compare, { signal }).then(
      () => true,
      () => false,
    )
  }

  const untilMs = clock.monotonicMs() + times.welcomeMs
  while (clock.monotonicMs() < untilMs && members.standing === 'member') {
    const inviter = inviters.find((peer) => members.proven(peer))
    if (inviter && (await introduce(inviter))) return members.isForgotten(members.self) ? 'forgotten' : 'welcome'

    await sleep(clock, times.proofPollMs, signal)
  }

  return members.standing === 'forgotten' ? 'forgotten' : 'unanswered'
}

/** Adds the other members and the renamed folders to the result. If no member answers, folders are renamed later. */
export async function withArrivalDetails(
  online: Online | undefined,
  result: Joined,
  { signal }: Abortable,
): Promise<Joined> {
  const { folders, components } = online ?? {}
  const warning = components && ownZoneWarning(components.members)
  const joined = { ...result, ...(warning && { warning }) }
  if (!joined.visible || !folders || !components) return joined

  const { names } = folders.plain
  const isListed = await names.relist({ signal }).catch(() => {
    signal?.throwIfAborted()
    return undefined
  })

  const others = components.members.view().members.filter(({ peer }) => peer !== components.members.self)
  const renamed = Array.from(names.renamed, ([from, to]) => ({ from, to }))
  return { ...joined, members: others.map(({ peer }) => peer), ...(isListed && { renamed }) }
}

export function addressesOfOtherMembers({ components: { members } }: Online): string[] {
  const others = members.members().filter(({ peer }) => peer !== members.self)
  return others.map(({ peer }) => `/p2p/${peer}`)
}

/** The peer IDs of the addresses that end in `/p2p/PEER_ID`. */
function peersIn(addresses: readonly string[]): PeerId[] {
  const peers: PeerId[] = []
  for (const address of addresses) {
    const match = /\/p2p\/([^/]+)$/.exec(address)
    if (match) peers.push(match[1] as PeerId)
  }

  return peers
}
