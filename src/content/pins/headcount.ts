// Counts the members that this peer *sees*, so that presence.ts can tell whether it is with the majority or may be
// cut off. A member is seen if it is alive and not even suspected. *Voters* are those that count toward majorities.
import type { Clock } from '../../base/clock.ts'
import { type Member, votersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { pinTimes } from './limits.ts'

export interface Count {
  readonly joined: number
  readonly seen: number
}

const hasMajority = ({ joined, seen }: Count): boolean => 2 * seen > joined

interface HeadcountDeps {
  membership: Membership
  clock: Clock
  /** Selects a subset of members whose majority may repair copies, even without a majority of the whole cluster. */
  standby: (peer: PeerId) => boolean
}

export class Headcount {
  /** The counts as of the last `recount`. */
  ofMembers: Count = { joined: 0, seen: 0 }
  ofVoters: Count = this.ofMembers
  readonly #membership: Membership
  readonly #clock: Clock
  readonly #standby: (peer: PeerId) => boolean
  readonly #openedAtMs: number
  /** Monotonic time since when at least one other member has been online. */
  #companySinceMs: number | undefined

  constructor({ membership, clock, standby }: HeadcountDeps) {
    this.#membership = membership
    this.#clock = clock
    this.#standby = standby
    this.#openedAtMs = clock.monotonicMs()
  }

  get seesMajority(): boolean {
    return hasMajority(this.ofVoters)
  }

  recount(): void {
    const joined = this.#membership.members().filter(({ state }) => state === 'joined')
    this.ofMembers = this.#count(joined)
    this.ofVoters = this.#count(this.voters())

    const hasCompany = joined.some((member) => member.peer !== this.#membership.self && this.#isSeen(member))
    if (hasCompany) this.#companySinceMs ??= this.#clock.monotonicMs()
    else this.#companySinceMs = undefined
  }

  /** True if at least one other member has been seen for this long without a break. */
  hasHadCompanyFor(durationMs: number): boolean {
    const nowMs = this.#clock.monotonicMs()
    return this.#companySinceMs !== undefined && nowMs - this.#companySinceMs >= durationMs
  }

  forgetCompany(): void {
    this.#companySinceMs = undefined
  }

  voters(): Member[] {
    const voters = new Set(votersOf(this.#membership.view().members).map(({ peer }) => peer))
    return this.#membership.members().filter(({ peer }) => voters.has(peer))
  }

  /** Counts all of these members, or only the standby members if just those have a majority. */
  #count(joined: Member[]): Count {
    const among = (members: Member[]): Count => ({
      joined: members.length,
      seen: members.filter((member) => this.#isSeen(member)).length,
    })

    const all = among(joined)
    const standby = among(joined.filter(({ peer }) => this.#standby(peer)))
    return !hasMajority(all) && hasMajority(standby) ? standby : all
  }

  // Suspected members do not count, because suspicion is the first sign of being cut off. A peer that has just started
  // assumes that all members are alive, so at first it counts only those that it has met.
  #isSeen({ peer, liveness }: Member): boolean {
    if (peer === this.#membership.self) return true
    const isNew = this.#clock.monotonicMs() - this.#openedAtMs < pinTimes.membersSeenMs
    return liveness === 'alive' && (!isNew || this.#membership.proven(peer))
  }
}
