// Chooses the member that should commit the writes to a bucket. Every member that commits adds a state that all others
// must merge, so it is cheaper if only one does. Members therefore forward small writes to the *preferred* member,
// which is named in the *register* (the record that orders commits). That is only a hint: any member may commit at any
// time, and names itself if the preferred one has failed it.
//
// For example, A forwards a write to the preferred member B, with a random ID called a *ticket*. B commits the write
// and lists the ticket in the register. If B's answer is lost, A looks for its ticket there to learn the outcome.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { sleepersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { commitLimits, commitTimes } from './limits.ts'
import type { Register } from './register.ts'

interface PreferenceDeps {
  membership: Membership
  clock: Clock
  random: Random
}

export class Preference {
  /** The register as this member last read or wrote it. */
  register: Register | undefined
  /** The number of writes that this member is forwarding now. */
  forwarding = 0
  readonly #deps: PreferenceDeps
  readonly #avoidedUntilMs = new Map<PeerId, number>()
  /** The member through which the latest write came, and how many writes in a row came through it. */
  #streak: { peer?: PeerId; writes: number } = { writes: 0 }

  constructor(deps: PreferenceDeps) {
    this.#deps = deps
  }

  /** Whether the cluster has enough members to forward writes. A smaller one has no preferred member. */
  get isUsed(): boolean {
    return this.#deps.membership.view().members.length >= commitLimits.forwardingMembersMin
  }

  /** The preferred member. Returns this member instead if that one is missing, not alive, avoided or often asleep. */
  choose(register = this.register): PeerId {
    const { membership, clock } = this.#deps
    const member = register?.preferred && membership.member(register.preferred.peer)
    if (member?.state !== 'joined' || member.liveness !== 'alive') return membership.self

    const isAvoided = clock.monotonicMs() < (this.#avoidedUntilMs.get(member.peer) ?? 0)
    return isAvoided || sleepersOf(membership.view()).has(member.peer) ? membership.self : member.peer
  }

  /** Makes `choose` pass over `peer` for a while, so that this member's next commit names itself as preferred. */
  avoid(peer: PeerId): void {
    this.#avoidedUntilMs.set(peer, this.#deps.clock.monotonicMs() + commitTimes.slowMs)
  }

  /** Counts a write that came through `peer`. True if so many in a row did that `peer` should become preferred. */
  countWrite(peer: PeerId): boolean {
    const earlierWriteCount = this.#streak.peer === peer ? this.#streak.writes : 0
    this.#streak = { peer, writes: earlierWriteCount + 1 }
    return earlierWriteCount >= commitLimits.handOverWrites
  }

  newTicket(): Uint8Array {
    return this.#deps.random.bytes(commitLimits.ticketBytes)
  }

  /** The next value of `register.preferred`, for a commit that includes the forwarded writes with these `tickets`. */
  next(register: Register, tickets: readonly Uint8Array[]): Register['preferred'] {
    if (!this.isUsed) return undefined

    // Only the newest tickets are kept, so a missing ticket may have been committed and then pushed out. A sender rules
    // that out by finding an older ticket still listed (`outcomeOf`). A new list starts with a dummy for that purpose.
    const earlierTickets = register.preferred?.tickets ?? [this.newTicket()]
    const newestTickets = [...earlierTickets, ...tickets].slice(-commitLimits.ticketsMax)
    return { peer: this.choose(register), tickets: newestTickets }
  }
}
