// Tracks the members' presence for the coordinator: how many are online, and which have been away for longer than the
// grace period. Departure times are stored as wall time and survive restarts. A wrong clock can cause an unnecessary
// copy, but never the loss of a needed one. *Voters* are the members that count toward majorities, and *sleepers* are
// machines that are often off.
//
// A member is *here* until it leaves or is declared dead. Majorities use a stricter test, which is in headcount.ts.

import { decode, encode } from '@ipld/dag-cbor'
import type { Clock } from '../../base/clock.ts'
import { type Member, sleepersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { type Count, Headcount } from './headcount.ts'
import { pinTimes } from './limits.ts'
import type { PinsDeps, PinsSettings } from './ports.ts'

const prefix = 'away/'
/** The end of the range of rows with that prefix: '0' is the character after '/'. */
const prefixEnd = 'away0'

type PresenceDeps = Pick<PinsDeps, 'membership' | 'clock' | 'standby'> & { table: Table }

/** The grace periods. The copies of a member that is offline for longer are replaced. */
type Graces = Pick<PinsSettings, 'graceMs' | 'sleepMs'>

export class Presence {
  readonly #membership: Membership
  readonly #table: Table
  readonly #clock: Clock
  readonly #headcount: Headcount
  #graces: Graces
  /** Wall time since when a member has been away. */
  readonly #awaySince = new Map<PeerId, number>()
  /** Members whose time of departure is not in the table yet. */
  readonly #unstored = new Set<PeerId>()
  /** For each member, the monotonic times of the first and last of its consecutive unanswered requests. */
  readonly #unresponsive = new Map<PeerId, { sinceMs: number; lastMs: number }>()
  /** Monotonic time since when a member has been online. */
  #hereSince = new Map<PeerId, number>()

  constructor({ membership, table, clock, standby = () => false }: PresenceDeps, graces: Graces) {
    this.#membership = membership
    this.#table = table
    this.#clock = clock
    this.#graces = graces
    this.#headcount = new Headcount({ membership, clock, standby })

    for (const [row, bytes] of table.range({ from: prefix, to: prefixEnd }))
      this.#awaySince.set(row.slice(prefix.length) as PeerId, Number(decode(bytes)))
  }

  /** Records departure times at once. The next `update` may be seconds away while a call to such a member times out. */
  noteDepartures(): void {
    for (const member of this.#membership.members()) {
      if (this.isHere(member) || this.#awaySince.has(member.peer)) continue

      this.#awaySince.set(member.peer, Math.max(0, Math.round(this.#clock.nowMs())))
      this.#unstored.add(member.peer)
    }
  }

  /** Records departures and returns, and recounts the members. */
  async update(): Promise<void> {
    this.#recount()

    const nowMs = Math.max(0, Math.round(this.#clock.nowMs()))
    for (const member of this.#membership.members()) {
      const { peer } = member
      const sinceMs = this.#awaySince.get(peer)
      if (this.isHere(member)) {
        if (sinceMs !== undefined) await this.#forgetAbsence(peer)
        continue
      }

      // An offline member is not expected to answer, so an absence ends its run of unanswered requests.
      this.#unresponsive.delete(peer)

      const wasUnstored = this.#unstored.delete(peer)
      const isNewDeparture = wasUnstored || sinceMs === undefined
      const wasClockSetBack = sinceMs !== undefined && sinceMs > nowMs
      if (isNewDeparture || wasClockSetBack) {
        const departedMs = Math.min(sinceMs ?? nowMs, nowMs)
        this.#awaySince.set(peer, departedMs)
        await this.#table.write([{ put: prefix + peer, value: encode(departedMs) }])
      }
    }

    // Drop what is known about peers that are no longer in the member list.
    for (const peer of this.#awaySince.keys()) {
      if (!this.#membership.member(peer)) await this.#forgetAbsence(peer)
    }
    for (const peer of this.#unresponsive.keys()) {
      if (!this.#membership.member(peer)) this.#unresponsive.delete(peer)
    }
  }

  change(graces: Graces): void {
    this.#graces = graces
  }

  /** True for a member that is on only sometimes. */
  sleeps(peer: PeerId): boolean {
    return sleepersOf(this.#membership.view()).has(peer)
  }

  /** How long a member may be away before it is replaced. */
  graceOf(peer: PeerId): number {
    const { graceMs, sleepMs = times.sleepGraceMs } = this.#graces
    return this.sleeps(peer) ? sleepMs : graceMs
  }

  /** True for this machine, and for a member that has neither left nor been declared dead. */
  isHere({ peer, state, liveness }: Member): boolean {
    return peer === this.#membership.self || (state !== 'left' && liveness !== 'dead')
  }

  /** `isHere` for a peer ID. False for an unknown peer. */
  seesPeer(peer: PeerId): boolean {
    const member = this.#membership.member(peer)
    return member !== undefined && this.isHere(member)
  }

  /** True for a peer that is no longer a member. */
  hasLeft(peer: PeerId): boolean {
    const member = this.#membership.member(peer)
    return !member || member.state === 'left'
  }

  /** True for a peer that is no longer a member, or has been away for longer than its grace period. */
  isGone(peer: PeerId): boolean {
    if (this.hasLeft(peer)) return true
    if (this.seesPeer(peer)) return false

    const sinceMs = this.#awaySince.get(peer)
    return sinceMs !== undefined && this.#clock.nowMs() - sinceMs > this.graceOf(peer)
  }

  /** Records whether a member answered a request about pins. */
  noteAsked(peer: PeerId, { answered }: { answered: boolean }): void {
    const nowMs = this.#clock.monotonicMs()
    if (answered) {
      this.#unresponsive.delete(peer)
      return
    }

    const sinceMs = this.#unresponsive.get(peer)?.sinceMs ?? nowMs
    this.#unresponsive.set(peer, { sinceMs, lastMs: nowMs })
  }

  /**
   * True for an online member that has not answered requests about pins for `unresponsiveMs`, or for the grace period
   * if it has a copy. This lapses after `holderRetryMs`, so that the member is asked again.
   */
  isUnresponsive(peer: PeerId, { hasCopy }: { hasCopy: boolean }): boolean {
    const silence = this.#unresponsive.get(peer)
    if (!silence || this.#clock.monotonicMs() - silence.lastMs > pinTimes.holderRetryMs) return false

    const toleratedMs = hasCopy ? this.#graces.graceMs : pinTimes.unresponsiveMs
    return silence.lastMs - silence.sinceMs > toleratedMs
  }

  /** True for a member that has been away for longer than a restart takes. New copies do not wait for it. */
  isAwayForLong(peer: PeerId): boolean {
    const sinceMs = this.#awaySince.get(peer)
    return sinceMs !== undefined && this.#clock.nowMs() - sinceMs > pinTimes.unresponsiveMs
  }

  /** How long a member has been away: 0 if it is online, infinite if it is no longer a member. */
  awayMs(peer: PeerId): number {
    if (this.hasLeft(peer)) return Number.POSITIVE_INFINITY
    if (this.seesPeer(peer)) return 0

    const nowMs = this.#clock.nowMs()
    const sinceMs = this.#awaySince.get(peer) ?? this.#clock.nowMs()
    return Math.max(1, nowMs - sinceMs)
  }

  /** Milliseconds until an absent member's grace period ends; undefined if it is online. */
  goneInMs(peer: PeerId): number | undefined {
    const sinceMs = this.#awaySince.get(peer)
    return sinceMs === undefined ? undefined : Math.max(0, sinceMs + this.graceOf(peer) - this.#clock.nowMs())
  }

  /** How many members have joined, and how many of them are seen, as of the last update. */
  get counted(): Count {
    return this.#headcount.ofMembers
  }

  /** Like `counted`, for the voters. */
  get votes(): Count {
    return this.#headcount.ofVoters
  }

  /** True while more than half of the voters are seen. A peer that sees fewer may itself be cut off. */
  get seesMajority(): boolean {
    return this.#headcount.seesMajority
  }

  /**
   * True if copies may be added although no majority of voters is seen. That requires a cluster with sleepers, in which
   * every absent voter is past its grace period.
   */
  get mayAdd(): boolean {
    if (this.seesMajority || sleepersOf(this.#membership.view()).size === 0) return false

    // A peer that has only just reached another member may be about to reach a voter too.
    if (!this.#headcount.hasHadCompanyFor(pinTimes.membersSeenMs)) return false

    return this.#headcount.voters().every(({ peer }) => this.seesPeer(peer) || this.isGone(peer))
  }

  /** Call after this machine has slept: it cannot know whether other members were online meanwhile. */
  woke(): void {
    this.#headcount.forgetCompany()
  }

  /** True if a member has left, or has been online for long enough to deliver what it wrote while it was cut off. */
  isCaughtUp(peer: PeerId): boolean {
    const nowMs = this.#clock.monotonicMs()
    const sinceMs = this.#hereSince.get(peer)
    const isHereForLong = sinceMs !== undefined && nowMs - sinceMs >= times.pinsConfirmedMs
    return this.hasLeft(peer) || isHereForLong
  }

  /** Updates the counts, and the times since which members have been online. */
  #recount(): void {
    this.#headcount.recount()

    const here = this.#membership.members().filter((member) => this.isHere(member))
    this.#hereSince = new Map(here.map(({ peer }) => [peer, this.#hereSince.get(peer) ?? this.#clock.monotonicMs()]))
  }

  async #forgetAbsence(peer: PeerId): Promise<void> {
    this.#awaySince.delete(peer)
    this.#unstored.delete(peer)
    await this.#table.write([{ delete: prefix + peer }])
  }
}
