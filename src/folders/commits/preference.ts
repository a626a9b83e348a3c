// Chooses the member that should commit the writes to a bucket. With each further writer, all others have one more
// state to merge and more groups to prove. Members therefore forward small writes to the *preferred* member, which the
// register (the record that orders commits) names. That is only a hint: any member may commit at any time, and names
// itself if the preferred one has failed it. A *ticket* is the random ID of a forwarded write.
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
  /** The member through which the latest writes came, and their number. */
  #streak: { peer?: PeerId; writes: number } = { writes: 0 }

  constructor(deps: PreferenceDeps) {
    this.#deps = deps
  }

  get isUsed(): boolean {
    return this.#deps.membership.view().members.length >= commitLimits.forwardingMembersMin
  }

  /** The preferred member, or this one if it should take that place. */
  choose(register = this.register): PeerId {
    const { membership, clock } = this.#deps
    const member = register?.preferred && membership.member(register.preferred.peer)
    if (member?.state !== 'joined' || member.liveness !== 'alive') return membership.self

    const isAvoided = clock.monotonicMs() < (this.#avoidedUntilMs.get(member.peer) ?? 0)
    return isAvoided || sleepersOf(membership.view()).has(member.peer) ? membership.self : member.peer
  }

  /** Makes this member's next commit take the place of `peer`. */
  avoid(peer: PeerId): void {
    this.#avoidedUntilMs.set(peer, this.#deps.clock.monotonicMs() + commitTimes.slowMs)
  }

  /** Counts a write that came through `peer`. True if that member is the only one in use, and so should take over. */
  countWrite(peer: PeerId): boolean {
    const before = this.#streak.peer === peer ? this.#streak.writes : 0
    this.#streak = { peer, writes: before + 1 }
    return before >= commitLimits.handOverWrites
  }

  newTicket(): Uint8Array {
    return this.#deps.random.bytes(commitLimits.ticketBytes)
  }

  /** The register's field `preferred` after a commit with these forwarded writes. */
  next(register: Register, tickets: readonly Uint8Array[]): Register['preferred'] {
    if (!this.isUsed) return undefined

    // The list is never empty, so that `outcomeOf` can always tell whether it is complete.
    const earlier = register.preferred?.tickets ?? [this.newTicket()]
    return { peer: this.choose(register), tickets: [...earlier, ...tickets].slice(-commitLimits.ticketsMax) }
  }
}
