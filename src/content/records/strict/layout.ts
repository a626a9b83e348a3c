// A layout says who votes on strict operations. Unlike the ring, which follows the gossiped member list, layouts are
// numbered and agreed: a majority of the voters of layout n chooses layout n + 1. A *register* is a voter's consensus
// state for one key. In a *transition*, the registers move from the previous voters to the new ones. Pure.
// test/content/records/layout.pml models the protocol.
import { Lru } from '../../../base/lru.ts'
import { limits, partitionCount } from '../../../core/limits.ts'
import type { View } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { count, flag, list, nullable, row, type Shape, type TypeOf, text, tuple } from '../../../core/shapes.ts'
import { ringOf, viewOf } from '../../placement/ring.ts'
import { peer } from '../encoding.ts'
import { strictLimits } from '../limits.ts'
import { type Group, majorityOf } from '../quorum.ts'

// The constants that are built with `text`, `count`, `list`, `row` or `tuple` are shapes: they encode and check values.
export const voterId = text('voter ID', 32)
export const copies = count('number of copies', limits.membersMax)
export const peerList = list('list of peers', peer, limits.membersMax)
export const lineage = text('lineage', 32)

/** `id` changes when the member's store is wiped or restored, so a store that lost its votes is a different voter. */
const voterShape = row('voter', { peer, zone: text('zone', 256), capacity: count('capacity'), id: voterId, copies })
export type Voter = TypeOf<typeof voterShape>
export type Voters = readonly Voter[]

const voterList = list('list of voters', voterShape, limits.membersMax)
const sortedVoters: Shape<Voters> = {
  pack: voterList.pack,
  read(packed, refuse) {
    const found = voterList.read(packed, refuse)
    const isSorted = found.every((each, index) => index === 0 || found[index - 1]!.peer < each.peer)
    if (!isSorted || copiesOf(found) === 0) throw refuse('a bad list of voters')
    return found
  },
}

/** `since` is the number of the first layout in which the prefix was strict. */
const policyShape = row('policy', {
  prefix: text('key', limits.recordKeyBytesMax),
  isStrict: flag,
  since: count('layout'),
})
export type Policy = TypeOf<typeof policyShape>

export const layout = row('layout', {
  /** Identifies an unbroken chain of layouts. Founding and recovery start one. */
  lineage,
  number: count('layout'),
  voters: sortedVoters,
  /** During a transition, the voters that the registers are moving from. */
  previous: nullable(sortedVoters),
  /** Unused, and written empty. It stays because the fields are stored by position. */
  older: peerList,
  policies: list('list of policies', policyShape, strictLimits.policiesMax),
})
export type Layout = TypeOf<typeof layout>

/**
 * Every ballot of a layout outranks all ballots of earlier layouts. Promises therefore need not be copied when a
 * partition gets new voters.
 */
export type Ballot = readonly [layout: number, round: number, proposal: string]
export const ballot = tuple<Ballot>('ballot', count('layout'), count('ballot'), text('proposal', 64))
export const noBallot: Ballot = [0, 0, '']

export function compareBallots(a: Ballot, b: Ballot): number {
  const [layoutA, roundA, proposalA] = a
  const [layoutB, roundB, proposalB] = b

  if (layoutA !== layoutB) return layoutA - layoutB
  if (roundA !== roundB) return roundA - roundB
  if (proposalA === proposalB) return 0
  return proposalA < proposalB ? -1 : 1
}

/** The value accepted under the highest ballot. */
export function highest<T extends readonly [Ballot, unknown]>(accepted: readonly (T | null)[]): T | undefined {
  const votes = accepted.filter((each) => each !== null)
  const highestFirst = votes.sort(([ballotA], [ballotB]) => compareBallots(ballotB, ballotA))
  return highestFirst[0]
}

/** The numbers in lineages and stamps are written in base 36 with a fixed width, so that they sort as text. */
const radix = 36
const widths = { recoveries: 3, time: 9, layout: 6 }

const digits = (value: number, width: number): string => value.toString(radix).padStart(width, '0')

/**
 * Creates a lineage ID. IDs sort by the number of recoveries, so the new one is higher than `ancestor.lineage`. Of two
 * with the same number of recoveries, the one created earlier is higher.
 */
export function newLineage(ancestor: Layout | undefined, nowMs: number, unique: string): string {
  const recoveries = ancestor ? recoveriesOf(ancestor) + 1 : 0

  // The time is counted backwards, so that an earlier one sorts higher.
  const latestMs = radix ** widths.time - 1
  const invertedMs = latestMs - Math.max(0, Math.round(nowMs))
  return digits(recoveries, widths.recoveries) + digits(invertedMs, widths.time) + unique
}

function recoveriesOf({ lineage }: Layout): number {
  return Number.parseInt(lineage.slice(0, widths.recoveries), radix)
}

/** Text that orders layouts: members adopt the highest that they see. Empty without a layout. */
export function stampOf(layout: Layout | null | undefined): string {
  return layout ? layout.lineage + digits(layout.number, widths.layout) : ''
}

const views = new WeakMap<Voters, View>()

export function viewOfVoters(voters: Voters): View {
  const view = views.get(voters) ?? viewOf(voters)
  views.set(voters, view)
  return view
}

/** The number of voters per key: the highest `copies` setting among the members that store records. */
export function copiesOf(voters: Voters): number {
  let most = 0
  for (const { capacity, copies } of voters) if (capacity > 0) most = Math.max(most, copies)
  return most
}

export function ownersOf(voters: Voters, partition: number): readonly PeerId[] {
  return ringOf(viewOfVoters(voters)).owners(partition, copiesOf(voters))
}

export function majority(owners: readonly PeerId[]): Group {
  return { owners, need: majorityOf(owners.length) }
}

/** The smallest quorum of `owners` that is sure to overlap every majority of them. */
export function blocking(owners: readonly PeerId[]): Group {
  return { owners, need: Math.ceil(owners.length / 2) }
}

export function isMet({ owners, need }: Group, has: (peer: PeerId) => boolean): boolean {
  return owners.filter(has).length >= need
}

/** The quorum that chooses the next layout. */
export function deciders(voters: Voters): Group {
  return majority(voters.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer))
}

/**
 * The voters, and how many of them may be absent while every key still has its quorum. During a transition, a second
 * entry gives the same for the previous voters.
 */
export function toleranceOf({ voters, previous }: Layout): { voters: readonly PeerId[]; absentMax: number }[] {
  const present = toleranceWith(voters, majority)
  return previous ? [present, toleranceWith(previous, blocking)] : [present]
}

function toleranceWith(voters: Voters, quorumOf: (owners: readonly PeerId[]) => Group) {
  // All partitions have the same number of voters, so partition 0 stands for every one.
  const { owners, need } = quorumOf(ownersOf(voters, 0))
  return { voters: deciders(voters).owners, absentMax: owners.length - need }
}

export function isVoter(voters: Voters | null, peer: PeerId, id: string | undefined): boolean {
  return voters?.some((voter) => voter.peer === peer && voter.id === id) ?? false
}

export function fingerprint(voters: Voters): string {
  const settings = voters.map(({ id, copies }) => `${id}:${copies}`)
  return `${viewOfVoters(voters).epoch} ${settings.join()}`
}

export interface Move {
  from: readonly PeerId[]
  to: readonly PeerId[]
}

const cachedMoves = new Lru<string, Move[]>(limits.ringsKept)

/** The distinct pairs of old and new owners among the partitions whose voters change. */
export function movesOf(before: Voters, after: Voters): readonly Move[] {
  const cacheKey = `${fingerprint(before)} ${fingerprint(after)}`
  const cached = cachedMoves.get(cacheKey)
  if (cached) return cached

  const moves = findMoves(before, after)
  cachedMoves.set(cacheKey, moves)
  return moves
}

function findMoves(before: Voters, after: Voters): Move[] {
  const unchanged = new Set(after.filter(({ peer, id }) => isVoter(before, peer, id)).map(({ peer }) => peer))

  const abbreviate = abbreviatorFor([...before, ...after])
  const oldRing = ringOf(viewOfVoters(before))
  const newRing = ringOf(viewOfVoters(after))
  const oldCopies = copiesOf(before)
  const newCopies = copiesOf(after)

  const distinct = new Map<string, Move>()
  for (let partition = 0; partition < partitionCount; partition++) {
    const from = oldRing.owners(partition, oldCopies)
    const to = newRing.owners(partition, newCopies)
    const hasSameVoters = from.length === to.length && from.every((peer) => unchanged.has(peer) && to.includes(peer))
    if (!hasSameVoters) distinct.set(abbreviate(from) + abbreviate(to), { from, to })
  }
  return [...distinct.values()]
}

/** Returns a function that turns a list of these voters into a short map key, with one character for each. */
function abbreviatorFor(voters: Voters): (peers: readonly PeerId[]) => string {
  const characterOf = new Map(voters.map(({ peer }, index) => [peer, String.fromCharCode(index + 1)]))
  return (peers) => peers.reduce((key, peer) => key + characterOf.get(peer), '')
}

/** True if the available voters suffice to move every register and to choose the layout that ends the transition. */
export function canMove(before: Voters, after: Voters, isAvailable: (voter: Voter) => boolean): boolean {
  if (before.every(isAvailable) && after.every(isAvailable)) return true

  const isSource = peersWhere(before, isAvailable)
  const isTarget = peersWhere(after, isAvailable)
  if (!isMet(deciders(after), isTarget)) return false

  const isPossible = ({ from, to }: Move): boolean => isMet(blocking(from), isSource) && isMet(majority(to), isTarget)
  return movesOf(before, after).every(isPossible)
}

/** True if the available voters can finish the layout's transition, if any, and then reach `target`. */
export function canReach(layout: Layout, target: Voters, isAvailable: (voter: Voter) => boolean): boolean {
  if (!isMet(deciders(layout.voters), peersWhere(layout.voters, isAvailable))) return false
  if (layout.previous && !canMove(layout.previous, layout.voters, isAvailable)) return false
  return canMove(layout.voters, target, isAvailable)
}

function peersWhere(voters: Voters, test: (voter: Voter) => boolean): (peer: PeerId) => boolean {
  const peers = new Set(voters.filter(test).map(({ peer }) => peer))
  return (peer) => peers.has(peer)
}

/** The policy with the longest prefix of `key`, if it is strict. */
export function strictPolicyOf(policies: readonly Policy[], key: string): Policy | undefined {
  // Policies are sorted by prefix, so the last match is the longest.
  const found = policies.findLast(({ prefix }) => key.startsWith(prefix))
  return found?.isStrict ? found : undefined
}

/** The policies of the next layout, with `prefix` set to `isStrict`. */
export function withPolicy({ policies, number }: Layout, prefix: string, isStrict: boolean): Policy[] {
  const others = policies.filter((policy) => policy.prefix !== prefix)
  const current = strictPolicyOf(policies, prefix)
  const isCoveredByOthers = strictPolicyOf(others, prefix) !== undefined
  const withEntry = (since: number): Policy[] =>
    [...others, { prefix, isStrict, since }].sort((a, b) => (a.prefix < b.prefix ? -1 : 1))

  // A prefix that is strict already keeps its `since`.
  if (isStrict) return withEntry(current?.since ?? number + 1)

  // Removing the entry is enough if only that made the prefix strict. In every other case, as when `a/b` is to be an
  // exception from a strict `a/`, the prefix gets a non-strict entry.
  const isStrictOnlyByOwnEntry = current !== undefined && !isCoveredByOthers
  return isStrictOnlyByOwnEntry ? others : withEntry(0)
}
