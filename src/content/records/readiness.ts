// Tracks whether this peer's records can be trusted. A new or wiped store must first compare with every member that may
// hold records that it lacks. A peer may also have been away so long that others have deleted tombstones that it never
// received. Keys that it still owns are safe, because deleting a tombstone needs every owner's confirmation, but its
// copies of other keys could resurrect removed values. Absence is measured in wall time; a wrong clock makes the peer
// cautious, but does not make it forget records.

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
    if (this.#wasAway || this.#lastContactMs === undefined) return this.#wasAway

    const sinceContactMs = this.#deps.clock.nowMs() - this.#lastContactMs
    this.#wasAway = sinceContactMs > times.absenceMs
    return this.#wasAway
  }

  /** True if no other owner remains to compare with, and this peer has reached another member or is the only one. */
  get isLastOwner(): boolean {
    const { membership } = this.#deps
    const others = membership.members().filter(({ peer, state }) => peer !== membership.self && state !== 'left')
    if (this.#lastContactMs === undefined || others.some(({ capacity }) => capacity > 0)) return false
    return others.length === 0 || others.some(({ peer }) => membership.proven(peer))
  }

  /** True for an invited peer that knows no other member yet. If it left now, no member would learn of it. */
  get hasMetNobody(): boolean {
    return this.#isInvited && this.isIncomplete && this.#deps.membership.claims().length < 2
  }

  /** True while a new store has not compared with all others that hold partitions. */
  get isIncomplete(): boolean {
    return this.#comparedWith !== undefined
  }

  /** Records a completed comparison with `peer`, which is undefined if there was no member to compare with. */
  async compared(peer: PeerId | undefined): Promise<void> {
    const { membership, table } = this.#deps
    if (!this.#comparedWith) return
    // Stay incomplete while an invited peer knows no other member. There must be some: it has not learned of them yet,
    // or has lost them in a crash.
    if (this.hasMetNobody || this.#deps.formation.isWaiting) return

    if (peer) this.#comparedWith.add(peer)
    const isPending = (other: PeerId) => other !== membership.self && !this.#comparedWith?.has(other)
    if (membership.view().members.some((member) => member.capacity > 0 && isPending(member.peer))) return

    await table.write([{ put: completeRow, value: new Uint8Array(0) }])
    this.#comparedWith = undefined
  }

  /**
   * Records contact with other owners, which ends `wasAway`. After a long absence it does nothing until `isHandOffDone`
   * is true, which means that no partition is left to hand off.
   */
  async met(isHandOffDone: boolean): Promise<void> {
    if (this.wasAway && !isHandOffDone) return
    this.#wasAway = false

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
