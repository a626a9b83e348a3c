// Whether this peer may speak for the records that it owns. A new store, after a wiped disk too, has first to compare with
// everybody who may hold what it lacks. And a peer may have been away so long that others have deleted tombstones which it never
// heard of: what it still owns is safe, because nothing is deleted without its word; what others own by now is not, and could
// come back with what it has. Wall time decides that, so a clock that is wrong makes it careful, not forgetful.
import type { Clock } from '../../base/clock.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { count, message } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { invalid } from './errors.ts'
import { completeRow, lastMetRow } from './rows.ts'

export interface ReadinessDeps extends ActivityDeps {
  membership: Membership
  table: Table
  clock: Clock
}

const wallTime = message(count('time'), { refuse: invalid })

export class Readiness {
  readonly #deps: ReadinessDeps
  readonly #isInvited: boolean
  #lastMs: number | undefined
  #wasAway = false
  /** Members that a new store has compared with; undefined once it has met all. */
  #met: Set<PeerId> | undefined

  constructor(deps: ReadinessDeps, { isInvited }: { isInvited: boolean }) {
    const { table } = deps
    this.#deps = deps
    this.#isInvited = isInvited
    const row = table.get(lastMetRow)
    this.#met = table.get(completeRow) ? undefined : new Set()
    this.#lastMs = row ? wallTime.decode(row) : undefined
  }

  /** True from a long absence until this peer has met another owner and holds nothing that others own alone. */
  get wasAway(): boolean {
    this.#wasAway ||= this.#lastMs !== undefined && this.#deps.clock.nowMs() - this.#lastMs > times.absenceMs
    return this.#wasAway
  }

  /** True if the other owners have gone. There is none to meet, so any member will do, or none if it is the last. */
  get isLastOwner(): boolean {
    const { membership } = this.#deps
    const others = membership.members().filter(({ peer, state }) => peer !== membership.self && state !== 'left')
    if (this.#lastMs === undefined || others.some(({ capacity }) => capacity > 0)) return false
    return others.length === 0 || others.some(({ peer }) => membership.proven(peer))
  }

  /** True for a peer that was invited and has heard of nobody yet: nobody would hear that it leaves either. */
  get hasMetNobody(): boolean {
    return this.#isInvited && this.isIncomplete && this.#deps.membership.claims().length < 2
  }

  /** True while a new store has not compared with all others that hold partitions. */
  get isIncomplete(): boolean {
    return this.#met !== undefined
  }

  /** All is the same as at `peer` now; undefined if there is nobody to compare with. */
  async compared(peer: PeerId | undefined): Promise<void> {
    const { membership, table } = this.#deps
    if (!this.#met) return
    // Whoever was invited is never alone: it has not heard of the others yet, or a crash has made it forget them.
    if (this.hasMetNobody) return
    if (peer) this.#met.add(peer)
    const isOpen = (other: PeerId) => other !== membership.self && !this.#met?.has(other)
    if (membership.view().members.some((member) => member.capacity > 0 && isOpen(member.peer))) return
    await table.write([{ put: completeRow, value: new Uint8Array(0) }])
    this.#met = undefined
  }

  /** This peer is in touch with other owners; `isClear`: and holds nothing that they own alone. */
  async met(isClear: boolean): Promise<void> {
    if (this.wasAway && !isClear) return
    this.#wasAway = false
    const { clock, table, activity } = this.#deps
    if (activity?.isIdle) return
    const nowMs = Math.max(0, Math.round(clock.nowMs()))
    if (this.#lastMs !== undefined && Math.abs(nowMs - this.#lastMs) < times.presenceEveryMs) return
    this.#lastMs = nowMs
    await table.write([{ put: lastMetRow, value: wallTime.encode(nowMs) }])
  }
}
