// Tracks two conditions in which this peer's records cannot be trusted.
//
// `isIncomplete`: the store is new or was wiped. It must first compare its records with every member that stores any.
//
// `wasAway`: the peer was away so long that the others may have deleted tombstones (the markers of removed values) that
// it never received. Keys that it still owns are safe, because deleting a tombstone needs every owner's confirmation.
// But its copies of other keys could bring removed values back. Absence is measured in wall time, so a wrong clock can
// make the peer cautious, but never makes it forget records.

import type { Clock } from '../../base/clock.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { count, message } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { invalid, RecordsError } from './errors.ts'
import type { Formation } from './formation.ts'
import { completeRow, lastMetRow } from './rows.ts'

export interface ReadinessDeps extends ActivityDeps {
  membership: Membership
  table: Table
  formation: Formation
  clock: Clock
}

const wallTime = message(count('time'), { refuse: invalid })

export class Readiness {
  readonly #deps: ReadinessDeps
  readonly #isInvited: boolean
  /** The wall time of the last contact with another owner. */
  #lastContactMs: number | undefined
  /** Set when `wasAway` first notices a long absence, and cleared only by `met`. */
  #wasAway = false
  /** Members that a new store has compared with; undefined once it has compared with all. */
  #comparedWith: Set<PeerId> | undefined

  constructor(deps: ReadinessDeps, { isInvited }: { isInvited: boolean }) {
    const { table } = deps
    this.#deps = deps
    this.#isInvited = isInvited
    const row = table.get(lastMetRow)
    this.#comparedWith = table.get(completeRow) ? undefined : new Set()
    this.#lastContactMs = row ? wallTime.decode(row) : undefined
  }

  /**
   * True if this peer has been out of contact with other owners for longer than `times.absenceMs`. It stays true until
   * the peer has compared records with another owner and has handed off the partitions that it no longer owns.
   */
  get wasAway(): boolean {
    if (this.#wasAway) return true
    if (this.#lastContactMs === undefined) return false

    const sinceContactMs = this.#deps.clock.nowMs() - this.#lastContactMs
    this.#wasAway = sinceContactMs > times.absenceMs
    return this.#wasAway
  }

  /** True if no other owner remains to compare with, and this peer has reached another member or is the only one. */
  get isLastOwner(): boolean {
    const { membership } = this.#deps
    const others = membership.members().filter(({ peer, state }) => peer !== membership.self && state !== 'left')
    const hasOtherOwner = others.some(({ capacity }) => capacity > 0)
    const hasHadContact = this.#lastContactMs !== undefined
    if (hasOtherOwner || !hasHadContact) return false

    return others.length === 0 || others.some(({ peer }) => membership.proven(peer))
  }

  /** True for an invited peer that knows no other member yet. If it left now, no member would learn of it. */
  get hasMetNobody(): boolean {
    if (!this.#isInvited || !this.isIncomplete) return false

    // Each known member has a signed claim, including this peer.
    return this.#deps.membership.claims().length < 2
  }

  /** True while a new store has not compared with all others that hold partitions. */
  get isIncomplete(): boolean {
    return this.#comparedWith !== undefined
  }

  /** Records a completed comparison with `peer`, which is undefined if there was no member to compare with. */
  async compared(peer: PeerId | undefined): Promise<void> {
    const { membership, table } = this.#deps
    if (!this.#comparedWith) return

    // Stay incomplete while this peer knows too little of its cluster. An invited peer must have other members, even if
    // it has not learned of them yet or has lost them in a crash. `formation` waits for enough of the planned members.
    if (this.hasMetNobody || this.#deps.formation.isWaiting) return

    if (peer) this.#comparedWith.add(peer)

    const owners = membership.view().members.filter(({ capacity }) => capacity > 0)
    const isPending = (other: PeerId) => other !== membership.self && !this.#comparedWith?.has(other)
    if (owners.some((owner) => isPending(owner.peer))) return

    await table.write([{ put: completeRow, value: new Uint8Array(0) }])
    this.#comparedWith = undefined
  }

  /**
   * Records contact with other owners. That ends `wasAway`, but only if `isHandOffDone`: this peer has handed off all
   * partitions that it no longer owns.
   */
  async met(isHandOffDone: boolean): Promise<void> {
    if (this.wasAway && !isHandOffDone) return
    this.#wasAway = false

    // Save the time of the contact, but not while the peer is idle, and at most once per `presenceEveryMs`.
    const { clock, table, activity } = this.#deps
    if (activity?.isIdle) return

    const nowMs = Math.max(0, Math.round(clock.nowMs()))
    const isRecorded =
      this.#lastContactMs !== undefined && Math.abs(nowMs - this.#lastContactMs) < times.presenceEveryMs
    if (isRecorded) return

    this.#lastContactMs = nowMs
    await table.write([{ put: lastMetRow, value: wallTime.encode(nowMs) }])
  }
}

/**
 * A wiped store has lost writes that it acknowledged, so it cannot vote until it has compared with all other members.
 */
export function requireComplete({ isIncomplete }: Readiness): void {
  if (!isIncomplete) return

  const sentence = 'this store is new and refuses strict operations until it has compared records with all other owners'
  throw new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
}
