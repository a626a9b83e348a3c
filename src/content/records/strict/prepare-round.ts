// The first round of a ballot (see compare-and-set.ts), in which the proposer learns the current value of a key.
//
// Each voter reports two things: its *register*, with the last strict write that it has accepted, and its *replica*,
// which also receives plain (non-strict) writes. The current value is the newest register, merged with the replicas.
// Under a *strict policy*, plain writes of the key do not count, and the value is the register alone.
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Asked } from '../coordinator.ts'
import type { AcceptedSet } from '../messages.ts'
import type { Verifier } from '../verifier.ts'
import { emptySet, includes, type SiblingSet } from '../version.ts'
import type { Operation, Prepared, RoundDeps } from './ballot-types.ts'
import { concludeVote, matchesRing, quorumOf } from './ballot-votes.ts'
import {
  type Ballot,
  blocking,
  compareBallots,
  highest,
  type Layout,
  ownersOf,
  stampOf,
  strictPolicyOf,
} from './layout.ts'
import { verifiedSet, wasVotedIn } from './registers.ts'
import { type Quorum, type Vote, vote } from './vote.ts'
import { hasNonVoters } from './voting.ts'

export interface Observed {
  /** The value that the operation applies to. */
  value: SiblingSet
  /** What the replicas hold. Under a strict policy this can include plain writes that are not part of the value. */
  replicated: SiblingSet
  /** True if a majority has already accepted exactly this value, so that it needs no accept round. */
  isChosen: boolean
  /** True if a majority of the replicas already hold the value. */
  isPublished: boolean
  voters: PeerId[]
}

/** What the registers of the voters hold. */
interface Registered {
  /** The highest ballot that any of them has accepted. Undefined if the key was never written strictly. */
  ballot: Ballot | undefined
  /** The value that was accepted with that ballot. */
  accepted: SiblingSet
  /** The value to build on: `accepted`, unless that is this operation's own proposal and is known to have lost. */
  value: SiblingSet
}

/** Runs the prepare round. Without a ballot it only reads, and asks for no promise. Undefined if the vote was lost. */
export async function observe(
  deps: RoundDeps,
  operation: Operation,
  layout: Layout,
  ballot: Ballot | null,
): Promise<Observed | undefined> {
  const { rules, verifier } = deps
  const { key, signal, defeated } = operation
  const quorum = quorumOf(rules, layout, key)
  const quorums = [quorum, ...previousQuorums(layout, key)]

  const stamp = stampOf(layout)
  const queried = await vote(deps, quorums, { type: 'query', stamp, key, ballot }, 'register', signal)
  if (!concludeVote(deps, operation, layout, queried)) return undefined

  // Find the last strict write.
  const answers = [...queried.answers.values()]
  const registers = answers.map(({ accepted }) => accepted)
  const defeatedInLayout = defeated?.stamp === stamp ? defeated : undefined
  const registered = newestRegister(verifier, key, registers, defeatedInLayout)
  const hasRegister = registered.ballot !== undefined

  // Collect the plain writes.
  const replicas = answers.map(({ set }) => (set ? verifiedSet(verifier, key, set) : emptySet))
  let replicated = replicas.reduce((a, b) => rules.merge(a, b))
  const countsPlainWrites = !isUnderPolicy(layout, key, registered.ballot)
  if (countsPlainWrites && mayMissWrites(deps, layout, answers, { hasRegister })) {
    const fromOwners = await readReplicas(deps, operation, { hasRegister })
    replicated = rules.merge(replicated, fromOwners)
  }

  // Merge the two.
  const hasNewPlainWrites = countsPlainWrites && !includes(registered.value, replicated)
  const value = hasNewPlainWrites ? rules.merge(registered.value, replicated) : registered.value

  const isAsAccepted = value === registered.accepted
  const isChosen = hasMajority(registered.ballot, layout, quorum, queried) && isAsAccepted
  const isPublished = replicas.every((set) => includes(set, value))
  const voters = quorum.owners.filter((peer) => queried.answers.has(peer))
  return { value, replicated, isChosen, isPublished, voters }
}

function newestRegister(
  verifier: Verifier,
  key: string,
  registers: AcceptedSet[],
  defeated: Prepared | undefined,
): Registered {
  const latest = highest(registers)
  if (!latest) return { ballot: undefined, accepted: emptySet, value: emptySet }

  const [ballot, encoded] = latest
  const accepted = verifiedSet(verifier, key, encoded)
  const isDefeated = defeated !== undefined && compareBallots(defeated.ballot, ballot) === 0
  return { ballot, accepted, value: isDefeated ? defeated.value : accepted }
}

/** True if other members may have writes that the voters who gave these answers lack. */
function mayMissWrites(
  deps: RoundDeps,
  layout: Layout,
  answers: readonly { isPartial: boolean }[],
  { hasRegister }: { hasRegister: boolean },
): boolean {
  // If no register has a value, ask the non-voters too: after a recovery, one of them may have the only copy.
  if (!hasRegister && hasNonVoters(deps.membership.view())) return true

  return !matchesRing(deps.rings, layout) || answers.some(({ isPartial }) => isPartial)
}

/** Reads the key from its owners on the ring, which may have plain writes that the layout's voters lack. */
async function readReplicas(
  deps: RoundDeps,
  { key, signal, change }: Operation,
  { hasRegister }: { hasRegister: boolean },
): Promise<SiblingSet> {
  const { coordinator, membership } = deps
  try {
    // If some members have no vote, ask every owner that is online. Otherwise a majority is enough.
    const asked: Asked = hasNonVoters(membership.view())
      ? { level: undefined, isStrict: false, among: 'awake', signal }
      : { level: 'quorum', isStrict: false, signal }
    return (await coordinator.read(key, asked, change ? 'write' : 'read')).set
  } catch (error) {
    // If a register has a value, the operation can go on with that.
    if (!hasRegister || signal?.aborted) throw error
    return emptySet
  }
}

/**
 * While the layout changes, the round must also reach the key's previous owners: so many that the rest of them cannot
 * form a majority under the old layout. At other times the list is empty.
 */
function previousQuorums({ previous }: Layout, key: string): Quorum[] {
  if (!previous) return []

  const previousOwners = ownersOf(previous, partitionOf(key))
  return [{ ...blocking(previousOwners), voters: previous }]
}

/** True if a majority has accepted this ballot in this layout. Without a ballot, all agree that there is no value. */
function hasMajority(
  ballot: Ballot | undefined,
  layout: Layout,
  quorum: Quorum,
  { answers }: Vote<'register'>,
): boolean {
  if (!ballot) return true

  const hasAccepted = (peer: PeerId): boolean => {
    const [acceptedBallot] = answers.get(peer)?.accepted ?? []
    return acceptedBallot !== undefined && compareBallots(acceptedBallot, ballot) === 0
  }
  return wasVotedIn(layout, ballot) && quorum.owners.filter(hasAccepted).length >= quorum.need
}

/** True if the key has a strict policy that was already in effect at this ballot. */
function isUnderPolicy({ policies }: Layout, key: string, ballot: Ballot | undefined): boolean {
  if (!ballot) return false

  const [layoutNumber] = ballot
  const since = strictPolicyOf(policies, key)?.since
  return since !== undefined && layoutNumber >= since
}
