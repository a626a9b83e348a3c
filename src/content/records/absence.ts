// Determines whether the records would keep their quorums without this member. Another member counts toward a quorum
// only if it answers now and has compared its records with this one. That comparison also updates a restarted member.
//
// There are four kinds of obstacles. `quorum`: too few owners of some partition would remain. `handoff`: this member
// still has writes to deliver (*hints*), or the ring has just changed. `majority`: too few voters would remain for
// strict (linearizable) operations. `transition`: the agreed list of voters, the *layout*, is changing.
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { partitionCount } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { AntiEntropyWorker } from './anti-entropy.ts'
import type { RecordsClient } from './peers.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import { deciders, isMet, isVoter, type Layout, majority, ownersOf, viewOfVoters } from './strict/layout.ts'
import type { LayoutStore } from './strict/layout-store.ts'
import { electorateOf } from './strict/voting.ts'
import { expect } from './sync.ts'

interface AbsenceDeps {
  membership: Membership
  rings: Rings
  layouts: LayoutStore
  replica: Replica
  peers: RecordsClient
  antiEntropy: AntiEntropyWorker
  clock: Clock
  log: Log
}

export interface RecordsObstacle {
  kind: 'quorum' | 'majority' | 'transition' | 'handoff'
  /** The needed members that did not answer. */
  silent: PeerId[]
  /** The needed members that answered, but lack records or their vote. */
  behind: PeerId[]
}

interface Answered {
  voterId: string
  isCaughtUp: boolean
}

type Answers = ReadonlyMap<PeerId, Answered>

/** A member that needs longer to answer and to compare its records is not ready to take over. */
const answerMs = 10_000

/** What would be unavailable without this member. Empty if nothing would. */
export async function obstaclesToAbsence(deps: AbsenceDeps, signal: AbortSignal): Promise<RecordsObstacle[]> {
  const { membership, rings, layouts, replica } = deps
  const epochBefore = rings.epoch
  const answers = await askMembers(deps, signal)

  const obstacles: RecordsObstacle[] = []
  const addObstacle = (kind: RecordsObstacle['kind'], needed: readonly PeerId[]): void => {
    const others = needed.filter((peer) => peer !== membership.self)
    const silent = others.filter((peer) => !answers.has(peer))
    const behind = others.filter((peer) => answers.has(peer))
    obstacles.push({ kind, silent, behind })
  }

  const lackingOwners = lackingForQuorums(deps, answers)
  if (lackingOwners) addObstacle('quorum', lackingOwners)

  const undelivered = replica.hints.owners().filter((peer) => answers.has(peer))
  const hasRingChanged = epochBefore !== rings.epoch
  if (undelivered.length > 0 || hasRingChanged) addObstacle('handoff', undelivered)

  const layout = layouts.current
  if (!layout) return obstacles

  const lackingVoters = lackingForMajorities(membership.self, layout, answers)
  if (lackingVoters) addObstacle('majority', lackingVoters)
  if (takesPartInTransition(deps, layout)) addObstacle('transition', [])

  return obstacles
}

/** The owners that are missing for the quorums to which this member belongs. Undefined if all quorums are met. */
function lackingForQuorums({ membership, rings, replica }: AbsenceDeps, answers: Answers): PeerId[] | undefined {
  const groups = allPartitions().flatMap((partition) => rings.groups(partition))

  // With hints, this member has stood in for an offline owner, and so may be part of any partition's quorum.
  const affectedGroups = groups.filter((owners) => owners.includes(membership.self) || replica.hints.size > 0)
  return lackingIn(affectedGroups, (peer) => answers.get(peer)?.isCaughtUp === true)
}

/** Like `lackingForQuorums`, for the voters of each partition and for those that choose the next layout. */
function lackingForMajorities(self: PeerId, { voters }: Layout, answers: Answers): PeerId[] | undefined {
  const hasVote = (peer: PeerId): boolean => {
    const answer = answers.get(peer)
    return answer?.isCaughtUp === true && isVoter(voters, peer, answer.voterId)
  }

  const electorates = [deciders(voters).owners, ...allPartitions().map((partition) => ownersOf(voters, partition))]
  const ownElectorates = electorates.filter((owners) => owners.includes(self))
  return lackingIn(ownElectorates, hasVote)
}

/** True if the layout is changing or about to, and this member is a past, present or planned voter. */
function takesPartInTransition({ membership, rings }: AbsenceDeps, { voters, previous }: Layout): boolean {
  const planned = electorateOf(rings.view)
  const isChanging = previous !== null || viewOfVoters(voters).epoch !== planned.epoch

  const involved = [...voters, ...(previous ?? []), ...planned.members]
  return isChanging && involved.some(({ peer }) => peer === membership.self)
}

function allPartitions(): number[] {
  return [...Array(partitionCount).keys()]
}

/** Finds the groups in which the ready members are no majority, and returns their other members. Undefined if none. */
function lackingIn(groups: readonly (readonly PeerId[])[], isReady: (peer: PeerId) => boolean): PeerId[] | undefined {
  const withoutMajority = groups.filter((owners) => !isMet(majority(owners), isReady))

  if (withoutMajority.length === 0) return undefined
  return [...new Set(withoutMajority.flat())].filter((peer) => !isReady(peer))
}

async function askMembers(deps: AbsenceDeps, signal: AbortSignal): Promise<Map<PeerId, Answered>> {
  const { membership, peers, antiEntropy, clock, log } = deps
  const answers = new Map<PeerId, Answered>()

  const ask = async (peer: PeerId, signal: AbortSignal): Promise<void> => {
    const { id: voterId } = expect(await peers.ask(peer, { type: 'status' }, { signal }), 'status')
    // If one of the next steps fails, the member is reported as behind rather than silent.
    answers.set(peer, { voterId, isCaughtUp: false })

    await antiEntropy.compareWith(peer, signal)
    // A fetch of no keys returns only the member's state, which says whether it is still receiving records.
    const { isReceiving } = expect(await peers.ask(peer, { type: 'fetch', keys: [] }, { signal }), 'records')
    answers.set(peer, { voterId, isCaughtUp: !isReceiving })
  }

  const askInTime = (peer: PeerId): Promise<void> => {
    const asking = withDeadline(clock, answerMs, 'comparing records', (signal) => ask(peer, signal), { signal })
    return asking.catch((error) => log.debug(`${peer} cannot take over this member's records: ${sentenceOf(error)}`))
  }

  const others = membership
    .members()
    .filter(({ peer, state, liveness }) => peer !== membership.self && state !== 'left' && liveness !== 'dead')
  await Promise.all(others.map(({ peer }) => askInTime(peer)))
  signal.throwIfAborted()

  return answers
}
