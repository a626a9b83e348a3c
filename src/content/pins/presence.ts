// Who is there, as a driver needs to know it: how many members are seen, and who has been away for longer than the grace time.
// Since when a member is away is remembered over restarts, by wall time: a clock that is wrong may cost a copy that was not
// needed, and never one that was.

import { decode, encode } from '@ipld/dag-cbor'
import type { Clock } from '../../base/clock.ts'
import { type Member, sleepersOf, votersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { PinsDeps, PinsSettings } from './ports.ts'

const prefix = 'away/'
const prefixEnd = 'away0'

type PresenceDeps = Pick<PinsDeps, 'membership' | 'clock' | 'standby'> & { table: Table }

/** A member that is away for longer is replaced. */
type Graces = Pick<PinsSettings, 'graceMs' | 'sleepMs'>

interface Count {
  readonly joined: number
  readonly seen: number
}

export class Presence {
  readonly #membership: Membership
  readonly #table: Table
  readonly #clock: Clock
  readonly #standby: (peer: PeerId) => boolean
  #graces: Graces
  /** Wall time since when a member has been away. */
  readonly #awaySince = new Map<PeerId, number>()
  readonly #openedAtMs: number
  /** Monotonic times of the first and the last request in a row that a member did not answer. */
  readonly #unresponsive = new Map<PeerId, { sinceMs: number; lastMs: number }>()
  #counted: Count = { joined: 0, seen: 0 }
  #votes: Count = this.#counted
  /** Monotonic time since when another member has been seen. */
  #companySinceMs: number | undefined
  /** Monotonic time since when a member has been here. */
  #hereSince = new Map<PeerId, number>()

  constructor({ membership, table, clock, standby = () => false }: PresenceDeps, graces: Graces) {
    this.#membership = membership
    this.#table = table
    this.#clock = clock
    this.#standby = standby
    this.#graces = graces
    this.#openedAtMs = clock.monotonicMs()
    for (const [row, bytes] of table.range({ from: prefix, to: prefixEnd }))
      this.#awaySince.set(row.slice(prefix.length) as PeerId, Number(decode(bytes)))
  }

  /** Notes who has gone and who is back, and counts. */
  async update(): Promise<void> {
    const joined = this.#membership.members().filter(({ state }) => state === 'joined')
    this.#counted = this.#count(joined)
    this.#votes = this.#count(this.#voters())
    const hasCompany = joined.some((member) => member.peer !== this.#membership.self && this.#isSeen(member))
    this.#companySinceMs = hasCompany ? (this.#companySinceMs ?? this.#clock.monotonicMs()) : undefined
    const here = this.#membership.members().filter((member) => this.isHere(member))
    this.#hereSince = new Map(here.map(({ peer }) => [peer, this.#hereSince.get(peer) ?? this.#clock.monotonicMs()]))
    const nowMs = Math.max(0, Math.round(this.#clock.nowMs()))
    for (const member of this.#membership.members()) {
      const { peer } = member
      // Nobody expects an answer of one that is away: what it did before and does after are no row.
      if (!this.isHere(member)) this.#unresponsive.delete(peer)
      const sinceMs = this.#awaySince.get(peer)
      if (this.isHere(member)) {
        if (sinceMs !== undefined) await this.#forget(peer)
      } else if (sinceMs === undefined || sinceMs > nowMs) {
        this.#awaySince.set(peer, nowMs)
        await this.#table.write([{ put: prefix + peer, value: encode(nowMs) }])
      }
    }
    for (const peer of this.#awaySince.keys()) if (!this.#membership.member(peer)) await this.#forget(peer)
    for (const peer of this.#unresponsive.keys()) if (!this.#membership.member(peer)) this.#unresponsive.delete(peer)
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

  isHere({ peer, state, liveness }: Member): boolean {
    return peer === this.#membership.self || (state !== 'left' && liveness !== 'dead')
  }

  /** True for a member that answers, as far as is known. */
  seesPeer(peer: PeerId): boolean {
    const member = this.#membership.member(peer)
    return member !== undefined && this.isHere(member)
  }

  /** True for one that is no member any more. */
  hasLeft(peer: PeerId): boolean {
    const member = this.#membership.member(peer)
    return !member || member.state === 'left'
  }

  /** True for one that is no member any more, or has been away for too long. */
  isGone(peer: PeerId): boolean {
    if (this.hasLeft(peer)) return true
    if (this.seesPeer(peer)) return false
    const sinceMs = this.#awaySince.get(peer)
    return sinceMs !== undefined && this.#clock.nowMs() - sinceMs > this.graceOf(peer)
  }

  /** A member was asked about pins. */
  asked(peer: PeerId, { answered }: { answered: boolean }): void {
    const nowMs = this.#clock.monotonicMs()
    if (answered) this.#unresponsive.delete(peer)
    else this.#unresponsive.set(peer, { sinceMs: this.#unresponsive.get(peer)?.sinceMs ?? nowMs, lastMs: nowMs })
  }

  /**
   * True for one that is here and yet has answered nothing about pins: for some time, or for as long as one that is away if it
   * has a copy already. It is asked again from time to time.
   */
  isUnresponsive(peer: PeerId, { hasCopy }: { hasCopy: boolean }): boolean {
    const silence = this.#unresponsive.get(peer)
    if (!silence || this.#clock.monotonicMs() - silence.lastMs > times.holderRetryMs) return false
    return silence.lastMs - silence.sinceMs > (hasCopy ? this.#graces.graceMs : times.pinsUnresponsiveMs)
  }

  /** True for one that has been away for longer than a restart takes: nothing new waits for it. */
  isAwayForLong(peer: PeerId): boolean {
    const sinceMs = this.#awaySince.get(peer)
    return sinceMs !== undefined && this.#clock.nowMs() - sinceMs > times.pinsUnresponsiveMs
  }

  /** For how long it has been away; 0 if it is here, infinite if it is no member any more. */
  awayMs(peer: PeerId): number {
    if (this.hasLeft(peer)) return Number.POSITIVE_INFINITY
    if (this.seesPeer(peer)) return 0
    return Math.max(1, this.#clock.nowMs() - (this.#awaySince.get(peer) ?? this.#clock.nowMs()))
  }

  /** Milliseconds until one that is away counts as gone; undefined if it is here. */
  goneInMs(peer: PeerId): number | undefined {
    const sinceMs = this.#awaySince.get(peer)
    return sinceMs === undefined ? undefined : Math.max(0, sinceMs + this.graceOf(peer) - this.#clock.nowMs())
  }

  /** Members in the ring, and how many of them are seen, as of the last update. */
  get counted(): Count {
    return this.#counted
  }

  /** The same for those that vote. */
  get votes(): Count {
    return this.#votes
  }

  /** True while more than half of the voters are seen: who sees fewer may be the one that is cut off. */
  get seesMost(): boolean {
    const { joined, seen } = this.#votes
    return 2 * seen > joined
  }

  /**
   * True if sleepers have waited long enough for the absent voters, and make copies without them. One that has only just met another
   * member may be about to meet a voter too.
   */
  get mayAdd(): boolean {
    if (this.seesMost || sleepersOf(this.#membership.view()).size === 0) return false
    const companyMs = this.#clock.monotonicMs() - (this.#companySinceMs ?? Number.POSITIVE_INFINITY)
    return (
      companyMs >= times.membersSeenMs && this.#voters().every(({ peer }) => this.seesPeer(peer) || this.isGone(peer))
    )
  }

  /** This machine has slept, and knows nothing about the others' time in between. */
  woke(): void {
    this.#companySinceMs = undefined
  }

  /** True if a member has left, or has been here for long enough to deliver what it wrote while it was cut off. */
  isCaughtUp(peer: PeerId): boolean {
    const hereMs = this.#clock.monotonicMs() - (this.#hereSince.get(peer) ?? Number.POSITIVE_INFINITY)
    return this.hasLeft(peer) || hereMs >= times.pinsConfirmedMs
  }

  #voters(): Member[] {
    const voters = new Set(votersOf(this.#membership.view().members).map(({ peer }) => peer))
    return this.#membership.members().filter(({ peer }) => voters.has(peer))
  }

  #count(joined: Member[]): Count {
    const among = (some: Member[]) => ({ joined: some.length, seen: some.filter((one) => this.#isSeen(one)).length })
    const [all, standby] = [among(joined), among(joined.filter(({ peer }) => this.#standby(peer)))]
    return 2 * all.seen <= all.joined && 2 * standby.seen > standby.joined ? standby : all
  }

  // Whoever is cut off notices that at first only by doubts; and one that has just started takes everybody for alive.
  #isSeen({ peer, liveness }: Member): boolean {
    if (peer === this.#membership.self) return true
    const isNew = this.#clock.monotonicMs() - this.#openedAtMs < times.membersSeenMs
    return liveness === 'alive' && (!isNew || this.#membership.proven(peer))
  }

  async #forget(peer: PeerId): Promise<void> {
    this.#awaySince.delete(peer)
    await this.#table.write([{ delete: prefix + peer }])
  }
}
