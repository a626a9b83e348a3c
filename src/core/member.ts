// A member of a cluster as the components know it. What a member says of itself (a Claim) is signed and spreads; what this peer
// thinks of it now (liveness) is its own opinion and never changes who owns what; the View is the part that does.
import { sha256 } from './block.ts'
import type { PeerId } from './peer.ts'

/**
 * The version of placement, part of every epoch. Whoever changes which owners a view gives (tokens, partitions, walk) changes
 * this, so that peers of both versions see that they disagree.
 */
const placementVersion = 'potluck placement 1'

/** `leaving` hands its data off and owns nothing new; `left` has gone and may come back with a higher incarnation. */
export type MemberState = 'joined' | 'leaving' | 'left'

/** What this peer thinks of a member now. */
export type Liveness = 'alive' | 'suspect' | 'dead'

/** Whether a machine stays on. */
export type Presence = 'always' | 'sometimes'

export interface Claim {
  peer: PeerId
  /** Grows with every claim that a member makes of itself; of two claims the higher one holds. */
  incarnation: number
  state: MemberState
  /** Where the machine stands: copies go to different zones. */
  zone: string
  /** Bytes that the member gives to the cluster; 0 holds nothing. */
  capacity: number
  /** Multiaddrs without the `/p2p/…` tail. */
  addresses: string[]
  /** What its user has set, if anything. */
  presence?: Presence | undefined
  /** False or absent for a release before 0.3.0, which ignores everybody's presence. */
  knowsPresence?: boolean
}

export interface Member extends Claim {
  liveness: Liveness
  /** Round trip of the last probes, milliseconds. */
  latencyMs?: number | undefined
  /** What only people can mend. */
  trouble?: Trouble | undefined
}

export interface Trouble {
  /** What is wrong, and what to do about it: half a sentence each. */
  what: string
  mend: string
}

/** A member as the ring sees it. */
export interface RingMember {
  peer: PeerId
  zone: string
  capacity: number
  /** Its presence is `sometimes`, and every member knows what that means. */
  sleeps?: true
  /** It has the role `storage`. Only the choice of holders goes by that, and the ring does not. */
  isStorage?: true
}

/** The zone of a machine whose user has named none. */
export const defaultZone = 'home'

/** Those that vote: the members that give space and stay on, or all if there is no such member. */
export function votersOf<T extends RingMember>(members: readonly T[]): readonly T[] {
  if (!members.some(({ sleeps }) => sleeps)) return members
  const staying = members.filter(({ sleeps, capacity }) => !sleeps && capacity > 0)
  return staying.length > 0 ? staying : members
}

/** Equal for views with the same ring, the same sleepers and the same storage machines. */
export function viewKey(view: View): string {
  const storage = view.members.flatMap(({ peer, isStorage }) => (isStorage ? [`storage:${peer}`] : []))
  return [view.epoch, ...sleepersOf(view), ...storage].join(' ')
}

const sleepersOfView = new WeakMap<View, ReadonlySet<PeerId>>()

export function sleepersOf(view: View): ReadonlySet<PeerId> {
  if (!sleepersOfView.has(view))
    sleepersOfView.set(view, new Set(view.members.flatMap(({ peer, sleeps }) => (sleeps ? [peer] : []))))
  return sleepersOfView.get(view)!
}

/** All joined members, sorted by PeerId, and the hash of that: equal epochs mean equal owners. */
export interface View {
  readonly epoch: string
  readonly members: readonly RingMember[]
}

/** The hash of who is in the ring, in any order: 32 hex digits. Sleepers change the ring, and so the hash, only if a member stays on. */
export function epochOf(members: readonly RingMember[]): string {
  const sorted = members.toSorted((a, b) => (a.peer < b.peer ? -1 : 1))
  // JSON says one thing in one way here: strings and whole numbers, in fixed places.
  const isMixed = votersOf(members) !== members
  const rows = sorted.map(({ peer, zone, capacity, sleeps }) => [
    peer,
    zone,
    capacity,
    ...(isMixed && sleeps ? ['sleeps'] : []),
  ])
  const text = JSON.stringify([placementVersion, ...rows])
  return Buffer.from(sha256(new TextEncoder().encode(text)).subarray(0, 16)).toString('hex')
}
