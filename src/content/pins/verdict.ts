// Judges how well a pin or folder is replicated. Pure.
//
// Content is replicated in parts: its *groups* of blocks, or a whole ungrouped pin. Each part has a *coordinator*, the
// member that audits its copies and reports the state of each holder. The state `held` means a proven copy. The
// least-replicated part decides the verdict, and a part that nobody reports on has no copy. safety/ derives tolerated
// losses and permitted deletions from the same reports.
import type { PlaceInfo, Replication } from '../../api/pins.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { CoordinatorReport, ReportedHolder } from './messages.ts'
import { copiesOf, type GroupPin } from './pin.ts'
import type { OnOneSite } from './ports.ts'
import { siteCauses } from './safety/sites.ts'
import { type Parts, spreadOf, toleranceOf, type ZoneOf } from './safety/tolerance.ts'

export interface GroupState {
  key: string
  /** The newest record that is known; undefined if none could be read. */
  pin: GroupPin | undefined
  /** Undefined if no coordinator has reported on that revision. */
  report: CoordinatorReport | undefined
  /** Its coordinator reported on an earlier revision. */
  isBehind?: boolean
}

// The copies of a group

/** The online members with a proven copy. */
export function holdersOf({ report }: Pick<GroupState, 'report'>): PeerId[] {
  const held = report?.holders.filter(({ state }) => state === 'held') ?? []
  return held.map(({ peer }) => peer)
}

/** Like `holdersOf`, but includes the offline members whose copies still count. */
function holdersWithAway(group: Pick<GroupState, 'report'>): PeerId[] {
  return [...holdersOf(group), ...(group.report?.absent ?? [])]
}

/** An empty group needs no copies. */
function isEmpty({ pin }: GroupState): boolean {
  return pin?.group.blocks === 0
}

/** The members that have proven any of the parts. */
export function proversOf(states: readonly GroupState[]): PeerId[] {
  return [...new Set(states.flatMap(holdersOf))]
}

/** The losses that the parts would survive: `now` counts online copies, and `withAway` also proven offline ones. */
export function toleratedBy(
  states: readonly Pick<GroupState, 'report'>[],
  zoneOf: ZoneOf,
): Pick<Replication, 'tolerates'> {
  const now = toleranceOf(states.map(holdersOf), zoneOf)
  const withAway = toleranceOf(states.map(holdersWithAway), zoneOf)
  return now && withAway ? { tolerates: { now, withAway } } : {}
}

/** True if the group has at least one proven copy, and as many as are wanted and possible. */
export function isReplicated(state: GroupState): boolean {
  const { pin, report } = state
  return pin !== undefined && hasPossibleCopies(holdersOf(state).length, copiesOf(pin), report?.possible ?? 0)
}

export function hasPossibleCopies(copies: number, wanted: number, possible: number): boolean {
  return copies >= Math.max(1, Math.min(wanted, possible))
}

/** True if a group names this folder state as its subject, which means that its writer grouped all its blocks. */
export function isSubject(states: readonly GroupState[], root: { toString(): string }): boolean {
  return states.some(({ pin }) => pin?.group.subject === root.toString())
}

/**
 * True if there may be more proven copies than the report shows: there is no report, or a recorded holder has not told
 * the coordinator about its copy yet, as after a restart of either.
 */
export function isUncounted(recorded: readonly PeerId[], report: CoordinatorReport | undefined): boolean {
  if (!report) return recorded.length > 0
  return report.holders.some(({ peer, state }) => state === 'asked' && recorded.includes(peer))
}

// The progress of copying

/** True if no coordinator reports on the group: its record was lost, or is only on offline members. */
export function isUntracked({ report, isBehind }: GroupState): boolean {
  return !report && !isBehind
}

export const untrackedText =
  'the number of copies is unknown for some data, because no online machine reports where that data is stored; start any machines that are off'

/** True while a copy is being made, or the coordinator has yet to report on the newest revision. */
export function isMoving({ report, isBehind }: Pick<GroupState, 'report' | 'isBehind'>): boolean {
  const isWorking = (holder: ReportedHolder): boolean =>
    holder.state === 'fetching' || holder.state === 'asked' || isUndecided(holder)

  return isBehind === true || report?.holders.some(isWorking) === true
}

/**
 * True for a member that does not know yet whether it has room, which it reports as `full` without a reason. The
 * coordinator then asks another member too, but the copy still counts as in progress.
 */
export function isUndecided({ state, why }: Pick<PlaceInfo, 'state' | 'why'>): boolean {
  return state === 'full' && why === undefined
}

/** True if no member but `self` has proven a copy yet, and that may be because the content is new. */
export function isAwaitingCopy(state: Pick<GroupState, 'report' | 'isBehind'>, self: PeerId): boolean {
  if (holdersOf(state).some((peer) => peer !== self)) return false

  return !isPlaced(state) || isMoving(state)
}

/** True once the coordinator has chosen holders, or knows why it cannot. */
function isPlaced({ report }: Pick<GroupState, 'report'>): boolean {
  return Boolean(report?.holders.length || report?.cause)
}

/** True if all copies of the group are in one zone, and a copy in another zone is being made. */
function awaitsZone(group: GroupState, zoneOf: ZoneOf): boolean {
  const zones = new Set(holdersWithAway(group).map(zoneOf))
  const isCopyingToNewZone = ({ peer, state }: ReportedHolder): boolean =>
    (state === 'fetching' || state === 'asked') && !zones.has(zoneOf(peer))
  return zones.size < 2 && group.report?.holders.some(isCopyingToNewZone) === true
}

/** True if no online member has proven a copy of the group, and that is not merely because the group is new. */
export function isDown(group: GroupState): boolean {
  const { pin, report, isBehind } = group
  if (isBehind || holdersOf(group).length > 0 || isEmpty(group)) return false
  if (!report) return true

  const hadProvenCopies = Boolean(pin?.proven?.length)
  if (hadProvenCopies) return true

  // The group is new. It is down only if its first copy is stuck: no member has room, one fails, or none is copying.
  if (report.holders.length === 0) return report.cause === 'room'
  return report.holders.some(({ state }) => state === 'failing') || !isMoving(group)
}

// The verdict on a whole pin or folder

function needsMoreCopies(group: GroupState, wanted: number, zoneOf: ZoneOf): boolean {
  if (!isReplicated(group)) return true

  // A single copy is not enough if more are wanted, even if no member could store a second.
  const leastSafeCount = Math.min(2, wanted)
  return holdersOf(group).length < leastSafeCount || awaitsZone(group, zoneOf)
}

/** The verdict on content that consists of `all` these groups, and should have `wanted` copies. */
export function summarize(all: readonly GroupState[], wanted: number, zoneOf: ZoneOf = () => ''): Replication {
  const groups = all.filter((group) => !isEmpty(group))
  const hasUnknownCount = (group: GroupState): boolean =>
    isUntracked(group) ||
    (!group.isBehind && !isReplicated(group) && isUncounted(group.pin?.holders ?? [], group.report))
  const counts = {
    wanted,
    ...countCopies(groups),
    ...(groups.some(hasUnknownCount) && { uncounted: true }),
    groups: all.length,
    ...toleratedBy(groups, zoneOf),
  }

  if (groups.some(isUntracked)) return { ...counts, state: 'unknown', why: untrackedText }

  const shortGroups = groups.filter((group) => needsMoreCopies(group, wanted, zoneOf))
  // Content that has no blocks in groups yet is not safe. It is reported as `copying` below.
  if (shortGroups.length === 0 && groups.length > 0) return { ...counts, state: 'safe' }

  // Of the groups that make no progress, report the one with the fewest copies.
  const [blocked] = shortGroups
    .filter((group) => !isMoving(group))
    .sort((a, b) => holdersOf(a).length - holdersOf(b).length)
  if (!blocked) return { ...counts, state: 'copying' }

  const { why, cause } = blocked.report ?? {}
  const offlineNote = cause === 'away' ? keptText(counts.copiesWithAway) : ''
  return { ...counts, state: 'waiting', ...(why !== undefined && { why: why + offlineNote }), ...(cause && { cause }) }
}

/**
 * The copies of the content as a whole, which are those of the group that has the fewest (`spreadOf`). `holders` lists
 * only the members that hold every group.
 */
function countCopies(states: readonly GroupState[]): { copies: number; copiesWithAway: number; holders: PeerId[] } {
  const [firstHolders = [], ...otherHolders] = states.map(holdersOf)
  const copies = spreadOf([firstHolders, ...otherHolders])
  const holders = firstHolders.filter((peer) => otherHolders.every((peers) => peers.includes(peer))).sort()

  const countsWithAway = states.map(({ report }) => report?.copiesWithAway ?? 0)
  const copiesWithAway = countsWithAway.reduce((least, count) => Math.min(least, count), countsWithAway[0] ?? 0)

  return { copies, copiesWithAway, holders }
}

// Corrections of a folder's verdict

/** Resets a verdict to zero copies, for a folder state whose blocks are not all in groups yet. */
export function withoutCopies({ tolerates: _, ...verdict }: Replication): Replication {
  const state = verdict.state === 'safe' ? 'copying' : verdict.state
  return { ...verdict, state, copies: 0, copiesWithAway: 0, holders: [] }
}

export interface Scans {
  isHere: boolean
  isElsewhere: boolean
  /** Why the scan on this machine cannot end. */
  failure?: string | undefined
}

/**
 * Copies prove nothing about files that have not been read yet, so a folder is not `safe` before its directories are
 * scanned.
 */
export function whileScanning(verdict: Replication, { isHere, isElsewhere, failure }: Scans): Replication {
  if (verdict.state !== 'safe' || !(isHere || isElsewhere)) return verdict
  if (isHere && failure !== undefined) return { ...verdict, state: 'waiting', cause: 'failing', why: failure }

  const where = isHere ? '' : 'on another machine '
  return { ...verdict, state: 'copying', why: `its directory ${where}is still being read` }
}

/**
 * Raises a verdict's copy counts to include `recent`, the copies that were just confirmed. Ignores those on members
 * that a coordinator reports as failing or away. The verdict's state does not change.
 */
export function withRecentCopies(verdict: Replication, states: readonly GroupState[], recent: Parts): Replication {
  const doubtedPlaces = placesOf(states).filter(({ state }) => state === 'failing' || state === 'away')
  const doubted = new Set(doubtedPlaces.map(({ peerId }) => peerId))
  const recentHolders = recent.map((peers) => peers.filter((peer) => !doubted.has(peer)))

  // The recent copies only stand in for groups that are being copied. For every other group the report is up to date,
  // so the folder cannot have more copies than such a group has.
  const settledGroups = states.filter((group) => !isEmpty(group) && !isMoving(group) && isPlaced(group))
  const fewestCopies = spreadOf([...recentHolders, ...settledGroups.map(holdersOf)])

  const copies = Math.max(verdict.copies, fewestCopies)
  return { ...verdict, copies, copiesWithAway: Math.max(verdict.copiesWithAway, copies) }
}

// Explanations of missing copies

/** The end of a sentence about offline holders, which says that they still have their copies. */
export function keptText(copiesWithAway: number): string {
  return copiesWithAway >= 2 ? `; ${copiesWithAway} machines have it, counting those that are offline` : ''
}

const worstFirst: readonly ReportedHolder['state'][] = ['away', 'failing', 'fetching', 'asked', 'held', 'full']

/** For each member, its bytes summed over all groups, and its worst state in any group, by `worstFirst`. */
export function placesOf(states: readonly GroupState[]): Omit<PlaceInfo, 'zone'>[] {
  const reported = states.flatMap(({ report }) => report?.holders ?? [])
  const byPeer = Map.groupBy(reported, ({ peer }) => peer)

  return Array.from(byPeer, ([peerId, parts]) => {
    const { state, why } = parts.reduce(worseOf)
    const bytes = parts.reduce((sum, { doneBytes }) => sum + doneBytes, 0)
    return { peerId, state, bytes, ...(why !== undefined && { why }) }
  })
}

function worseOf(a: ReportedHolder, b: ReportedHolder): ReportedHolder {
  return worstFirst.indexOf(b.state) < worstFirst.indexOf(a.state) ? b : a
}

/**
 * Merges reports of content whose copies are all at one site (a zone that is a separate location). A *set*, the groups
 * of one folder or large pin, appears once, with its most urgent cause. Ungrouped pins, and sets that do not fit into a
 * message, are counted instead of listed.
 */
export function joinOnOneSite(all: readonly OnOneSite[]): OnOneSite[] {
  const urgency = ({ cause }: OnOneSite): number => siteCauses.indexOf(cause)

  const sets = new Map<string, OnOneSite>()
  for (const report of all) {
    if (report.set === undefined) continue

    const known = sets.get(report.set)
    if (!known || urgency(report) > urgency(known)) sets.set(report.set, report)
  }

  // Folders come first, and then the most urgent causes.
  const sortedSets = [...sets.values()].sort(
    (a, b) => Number(b.isFolder) - Number(a.isFolder) || urgency(b) - urgency(a),
  )

  // Leave room for the counts: one for each cause, for pins and for folders.
  const listedMax = limits.oneSiteListed - 2 * siteCauses.length
  const listedSets = sortedSets.slice(0, listedMax)
  const otherSets = sortedSets.slice(listedMax)
  const ungroupedPins = all.filter(({ set }) => set === undefined)

  return [...listedSets, ...countByCause([...otherSets, ...ungroupedPins])]
}

/** Adds reports up to one nameless count for each cause, separately for pins and folders. */
function countByCause(reports: readonly OnOneSite[]): OnOneSite[] {
  const byKind = Map.groupBy(reports, ({ cause, isFolder }) => `${cause} ${isFolder}`)

  return Array.from(byKind.values(), (same) => ({
    ...same[0]!,
    count: same.reduce((sum, { count }) => sum + count, 0),
    set: undefined,
    name: undefined,
  }))
}
