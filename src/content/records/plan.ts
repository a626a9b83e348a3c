// Plans a read or write of one key: which members to ask, and how many must answer. A *group* here is a set of owners
// that needs its own quorum; while records move after a ring change, earlier rings add their own groups. A *stand-in*
// answers in place of an offline owner. Machines that are often off (*sleepers*) may own records without being voters.
import * as memberAdvice from '../../advice/members.ts'
import { advise } from '../../base/suggestions.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Shareable } from '../../core/ports.ts'
import { ringOf } from '../placement/ring.ts'
import { RecordsError } from './errors.ts'
import { type Group, majorityOf, needOf, type Plan } from './quorum.ts'
import type { Rings } from './rings.ts'
import { ownersOf } from './strict/layout.ts'
import type { LayoutStore } from './strict/layout-store.ts'
import { electorateOf, hasNonVoters } from './strict/voting.ts'
import type { Level } from './types.ts'

export interface PlanDeps {
  membership: Membership
  rings: Rings
  layouts: LayoutStore
}

export interface Asked extends Shareable {
  /** How many answers are required. Undefined means best effort: aim at a quorum, but accept fewer. */
  level: Level | undefined
  isStrict: boolean
  /**
   * If some members have no vote, this replaces `level`: `voters` requires a majority of the key's voters, and `awake`
   * every owner that is online.
   */
  among?: 'voters' | 'awake'
  /** See `PutOptions`. */
  isQuiet?: boolean | undefined
  signal?: AbortSignal | undefined
}

/** True if a level explicitly asks for more than one answer. */
export function needsSeveral(level: Level | undefined): boolean {
  return level !== undefined && level !== 'one' && level !== 1
}

/** True if no other member stores a key, under the current ring or an earlier one. */
export function isSoleOwner({ membership, rings }: PlanDeps, key: string): boolean {
  return rings.groups(partitionOf(key)).every((owners) => owners.length === 1 && owners[0] === membership.self)
}

/** `asksAll` is true for a write, which goes to all owners. A read asks only as many as it needs. */
export function planOf(
  deps: PlanDeps,
  key: string,
  { level, isStrict, among }: Asked,
  { asksAll }: { asksAll: boolean },
): Plan {
  const { membership, rings } = deps
  const livenessOf = (peer: PeerId) =>
    peer === membership.self ? 'alive' : (membership.member(peer)?.liveness ?? 'dead')

  const partition = partitionOf(key)
  const [owners = [], ...earlier] = rings.groups(partition)
  if (owners.length === 0) throw tooFewOwners(level ?? 'quorum', 0)

  const replacingGroups = among && groupsAmong(deps, among, { partition, owners, livenessOf })
  const groups = replacingGroups ?? [
    currentGroup(owners, level, isStrict),
    ...earlier.map((each) => earlierGroup(each, level)),
  ]

  const usesStandIns = !isStrict && !replacingGroups
  const standIns = usesStandIns ? standInsOf(deps, partition, { owners, asksAll, livenessOf }) : []

  // A caller that requires a number of answers prefers waiting for owners that seem dead to getting too few.
  const isPatient = isStrict || level !== undefined
  return { groups, standIns, asksAll, isPatient, livenessOf }
}

/** The groups that `among` asks for. Undefined if `level` applies after all, as when every member has a vote. */
function groupsAmong(
  deps: PlanDeps,
  among: 'voters' | 'awake',
  { partition, owners, livenessOf }: { partition: number; owners: readonly PeerId[]; livenessOf: Plan['livenessOf'] },
): Group[] | undefined {
  if (!hasNonVoters(deps.rings.view)) return undefined

  const voters = votersOfKey(deps, partition)
  return among === 'awake' ? awakeGroups(owners, livenessOf) : voterGroups(owners, voters)
}

function standInsOf(
  { membership, rings }: PlanDeps,
  partition: number,
  { owners, asksAll, livenessOf }: { owners: readonly PeerId[] } & Pick<Plan, 'asksAll' | 'livenessOf'>,
): PeerId[] {
  const standIns = rings.standIns(partition).filter((peer) => livenessOf(peer) === 'alive')

  // This peer is the stand-in of last resort, unless it is leaving and the write would be lost with it.
  const isIncluded = owners.includes(membership.self) || standIns.includes(membership.self)
  if (asksAll && !isIncluded && rings.stays) standIns.push(membership.self)

  return standIns
}

/** Throws QUORUM_UNAVAILABLE if there are fewer owners than the level asks for. */
function currentGroup(owners: readonly PeerId[], level: Level | undefined, isStrict: boolean): Group {
  const wanted = needOf(level ?? 'quorum', owners.length)
  if (wanted === undefined) throw tooFewOwners(level as Level, owners.length)

  const need = isStrict ? Math.max(wanted, majorityOf(owners.length)) : wanted
  return { owners, need }
}

function earlierGroup(owners: readonly PeerId[], level: Level | undefined): Group {
  const need = level === 'one' ? 1 : majorityOf(owners.length)
  return { owners, need }
}

/** A partition's voters according to the layout, which may still list members that have since become sleepers. */
function votersOfKey({ layouts, rings }: PlanDeps, partition: number): readonly PeerId[] {
  const layout = layouts.current
  return layout ? ownersOf(layout.voters, partition) : ringOf(electorateOf(rings.view)).owners(partition, rings.copies)
}

/** Requires an answer from as many owners as are online. */
function awakeGroups(owners: readonly PeerId[], livenessOf: Plan['livenessOf']): Group[] {
  const awake = owners.filter((peer) => livenessOf(peer) === 'alive')
  return [{ owners, need: Math.max(1, awake.length) }]
}

/** Requires a majority of the key's voters. Undefined if none of them owns the key. */
function voterGroups(owners: readonly PeerId[], voters: readonly PeerId[]): Group[] | undefined {
  const storing = voters.filter((peer) => owners.includes(peer))
  if (storing.length === 0) return undefined

  // A voter that does not own the key cannot store it, so the majority is reduced by their number.
  const notStoring = voters.length - storing.length
  const need = Math.max(1, majorityOf(voters.length) - notStoring)

  // `votingOwners` is the real condition. `allOwners` is met whenever that is, and only makes a write go to every
  // owner.
  const allOwners = { owners, need }
  const votingOwners = { owners: storing, need }
  return [allOwners, votingOwners]
}

export function tooFewOwners(level: Level, owners: number): RecordsError {
  if (owners === 0)
    return new RecordsError(
      'QUORUM_UNAVAILABLE',
      advise`no member offers any space, so nothing can be stored: ${memberAdvice.offerSpace}`,
    )

  const members = owners === 1 ? 'one member' : `${owners} members`
  const choices = owners === 1 ? "ask for 'one'" : `ask for 'one', 'quorum', 'all', or a number up to ${owners}`
  return new RecordsError(
    'QUORUM_UNAVAILABLE',
    `${level} copies were asked for, but this cluster keeps each name on only ${members}; ${choices}`,
  )
}
