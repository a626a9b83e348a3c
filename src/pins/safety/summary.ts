// What the reports on a set's groups say about the set as a whole. Pure: the least-replicated group decides, and a group
// that nobody reports on counts as having no copy.
import type { PlaceInfo, Replication } from '../../api/pins.ts'
import type { PeerId } from '../../core/peer.ts'
import type { DriverReport, ReportedHolder } from '../messages.ts'
import { copiesOf, type GroupPin } from '../pin.ts'

export interface GroupState {
  key: string
  /** The newest record that is known; undefined if none could be read. */
  pin: GroupPin | undefined
  /** Undefined if no driver has reported on that revision. */
  report: DriverReport | undefined
  /** Its driver reported on an earlier revision. */
  isBehind?: boolean
}

export function holdersOf({ report }: GroupState): PeerId[] {
  return report?.holders.flatMap(({ peer, state }) => (state === 'held' ? [peer] : [])) ?? []
}

/** True if it has at least one proven copy, and as many as are wanted and possible. */
export function isReplicated(state: GroupState): boolean {
  const { pin, report } = state
  return pin !== undefined && hasPossibleCopies(holdersOf(state).length, copiesOf(pin), report?.possible ?? 0)
}

export function hasPossibleCopies(copies: number, wanted: number, possible: number): boolean {
  return copies >= Math.max(1, Math.min(wanted, possible))
}

/** True if the machine that grouped this state of a folder found all of it in groups. */
export function isSubject(states: readonly GroupState[], root: { toString(): string }): boolean {
  return states.some(({ pin }) => pin?.group.subject === root.toString())
}

/** Its record was lost, or is only on members that are away. */
export function isUntracked({ report, isBehind }: GroupState): boolean {
  return !report && !isBehind
}

export const untrackedText = 'no machine that is here knows where some of its blocks are'

export function isMoving({ report, isBehind }: GroupState): boolean {
  return isBehind === true || report?.holders.some(({ state }) => state === 'fetching' || state === 'asked') === true
}

/** True if no member that is here has proven it, and that is not merely because it is new. */
export function isDown(state: GroupState): boolean {
  const { pin, report, isBehind } = state
  if (isBehind || holdersOf(state).length > 0 || pin?.group.blocks === 0) return false
  if (!report || pin?.proven?.length) return true
  return report.holders.some(({ state }) => state === 'failing') || (!isMoving(state) && report.holders.length > 0)
}

export function summarize(all: readonly GroupState[], wanted: number): Replication {
  const states = all.filter(({ pin }) => pin?.group.blocks !== 0)
  const least = (count: (state: GroupState) => number): number =>
    states.reduce((min, state) => Math.min(min, count(state)), states.length > 0 ? Number.POSITIVE_INFINITY : 0)
  const copies = least((state) => holdersOf(state).length)
  const copiesWithAway = least(({ report }) => report?.copiesWithAway ?? 0)
  const holders = states
    .map(holdersOf)
    .reduce((common, next) => common.filter((peer) => next.includes(peer)), holdersOf(states[0] ?? unknown))
  const counts = { wanted, copies, copiesWithAway, holders: holders.sort(), groups: all.length }
  if (states.some(isUntracked)) return { ...counts, state: 'unknown', why: untrackedText }
  // One copy is not safe, even where there can be no second one.
  const short = states.filter((state) => !isReplicated(state) || holdersOf(state).length < Math.min(2, wanted))
  if (short.length === 0 && states.length > 0) return { ...counts, state: 'safe' }
  const [blocked] = short.filter((state) => !isMoving(state)).sort((a, b) => holdersOf(a).length - holdersOf(b).length)
  if (!blocked) return { ...counts, state: 'copying' }
  const { why, cause } = blocked.report ?? {}
  const kept = cause === 'away' ? keptText(copiesWithAway) : ''
  return { ...counts, state: 'waiting', ...(why !== undefined && { why: why + kept }), ...(cause && { cause }) }
}

export function keptText(copiesWithAway: number): string {
  return copiesWithAway >= 2 ? `; ${copiesWithAway} machines have it, counting those that are away` : ''
}

const unknown: GroupState = { key: '', pin: undefined, report: undefined }
const worstFirst: readonly ReportedHolder['state'][] = ['away', 'failing', 'fetching', 'asked', 'held', 'full']

/** Each member's part: the bytes that it has of all groups, and the state of the group it is furthest behind with. */
export function placesOf(states: readonly GroupState[]): Omit<PlaceInfo, 'zone'>[] {
  const reported = states.flatMap(({ report }) => report?.holders ?? [])
  return Array.from(
    Map.groupBy(reported, ({ peer }) => peer),
    ([peerId, parts]) => {
      const { state, why } = parts.reduce((a, b) => (worstFirst.indexOf(b.state) < worstFirst.indexOf(a.state) ? b : a))
      const bytes = parts.reduce((sum, { doneBytes }) => sum + doneBytes, 0)
      return { peerId, state, bytes, ...(why !== undefined && { why }) }
    },
  )
}
