// The types that describe cluster members. A Claim is a member's signed description of itself, and spreads to all
// peers. Liveness is this peer's local opinion and never affects ownership, which depends only on the View.
//
// The *ring* assigns keys to members. A *sleeper* is a member that is often off, and a *voter* is one that counts
// toward majorities.
import { sha256 } from './block.ts'
import type { PeerId } from './peer.ts'

/**
 * The version of the placement algorithm, hashed into every epoch. Change it with any change to how owners are computed
 * (tokens, partitions, walk), so that peers of different versions see that they disagree.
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
  /** Increases with every claim that the member signs. Of two claims, the higher one wins. */
  incarnation: number
  state: MemberState
  /** The machine's location. Copies are placed in different zones. */
  zone: string
  /** Bytes that the member gives to the cluster; 0 holds nothing. */
  capacity: number
  /** Multiaddrs without the `/p2p/…` tail. */
  addresses: string[]
  /** The presence that the member's user has set, if any. */
  presence?: Presence | undefined
  /** False or absent if the member runs a version before 0.3.0, which ignores the presence of all members. */
  knowsPresence?: boolean
}

export interface Member extends Claim {
  liveness: Liveness
  /** Round trip of the last probes, milliseconds. */
  latencyMs?: number | undefined
  /** A problem that the user must fix. */
  trouble?: Trouble | undefined
}

export interface Trouble {
  /** Describes the problem. */
  what: string
  /** The remedy. It is joined with `what` into one sentence. */
  mend: string
}

/** A member as the ring sees it. */
export interface RingMember {
  peer: PeerId
  zone: string
  capacity: number
  /** The member's presence is `sometimes`, and every member runs a version that supports presence. */
  sleeps?: true
  /** It has the role `storage`. This affects the choice of holders, but not the ring. */
  isStorage?: true
}

/** All joined members, sorted by PeerId, and their hash, the epoch. Equal epochs mean equal owners. */
export interface View {
  readonly epoch: string
  readonly members: readonly RingMember[]
}

const isSleeper = ({ sleeps }: RingMember): boolean => Boolean(sleeps)
const isAlwaysOnWithSpace = ({ sleeps, capacity }: RingMember): boolean => !sleeps && capacity > 0

/** The zone of a machine whose user has named none. */
export const defaultZone = 'home'

/**
 * The voters: the members that offer space and stay on. If no member qualifies, or none is a sleeper, returns all
 * members.
 */
export function votersOf<T extends RingMember>(members: readonly T[]): readonly T[] {
  if (!members.some(isSleeper)) return members

  const alwaysOn = members.filter(isAlwaysOnWithSpace)
  return alwaysOn.length > 0 ? alwaysOn : members
}

/** Equal for views with the same ring, the same sleepers and the same storage machines. */
export function viewKey(view: View): string {
  const storage = view.members.filter(({ isStorage }) => isStorage).map(({ peer }) => `storage:${peer}`)
  return [view.epoch, ...sleepersOf(view), ...storage].join(' ')
}

const sleepersOfView = new WeakMap<View, ReadonlySet<PeerId>>()

export function sleepersOf(view: View): ReadonlySet<PeerId> {
  if (!sleepersOfView.has(view)) {
    const sleepers = view.members.filter(isSleeper)
    sleepersOfView.set(view, new Set(sleepers.map(({ peer }) => peer)))
  }

  return sleepersOfView.get(view)!
}

/**
 * The hash of the ring's members as 32 hex digits, independent of their order. Being a sleeper affects the ring, and so
 * the hash, only if some member that offers space stays on.
 */
export function epochOf(members: readonly RingMember[]): string {
  const sorted = members.toSorted((a, b) => (a.peer < b.peer ? -1 : 1))
  const isMixed = members.some(isSleeper) && members.some(isAlwaysOnWithSpace)
  const rows = sorted.map(({ peer, zone, capacity, sleeps }) => {
    const row = [peer, zone, capacity]
    if (isMixed && sleeps) row.push('sleeps')
    return row
  })

  // This JSON is canonical, since it has only strings and integers in fixed positions.
  const text = JSON.stringify([placementVersion, ...rows])
  return Buffer.from(sha256(new TextEncoder().encode(text)).subarray(0, 16)).toString('hex')
}

type Placed = Pick<RingMember, 'zone' | 'isStorage'>

export const siteOfZone = (zone: string): string => zone.normalize('NFC').toLowerCase()

/**
 * A site is a zone that can be trusted to be a separate location: zone names that differ only in case or Unicode form
 * are one site, and a storage machine belongs to no site until its zone is set.
 */
export function siteOf({ zone, isStorage }: Placed): string | undefined {
  return isStorage && zone === defaultZone ? undefined : siteOfZone(zone)
}

export function sitesOf(members: readonly Placed[]): Set<string> {
  const sites = members.map(siteOf).filter((site) => site !== undefined)
  return new Set(sites)
}

const surveyRest = { membersWithoutPause: 6, perMemberMs: 400, mostMs: 10_000 }

/**
 * How long a worker pauses between surveys, if it asks the other members whenever the member list changes. Without a
 * pause, many joins at once cost a number of requests that grows with the cube of the members. A small cluster needs no
 * pause; in a larger one, the pause grows with each member.
 */
export function surveyRestMs(members: readonly Member[]): number {
  const surplus = Math.max(0, members.length - surveyRest.membersWithoutPause)
  return Math.min(surplus * surveyRest.perMemberMs, surveyRest.mostMs)
}
