// Orphans: copies that have no record when this machine returns from an absence that outlasted the tombstones. The pin may have
// been removed on purpose, or its record lost with the last other copies, so the blocks stay and nothing is published.
//
// The wall clock only chooses between publishing a lost record and asking an admin. A wrong clock never deletes a copy.
import { decode, encode } from '@ipld/dag-cbor'
import type { Clock } from '../../base/clock.ts'
import type { Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { isGroupKey, isOfPin, setOfKey } from '../group-keys.ts'
import type { Holdings } from '../holdings.ts'
import type { Orphan } from '../messages.ts'
import type { Pin } from '../pin.ts'
import type { Presence } from '../presence.ts'

export interface OrphansDeps {
  holdings: Holdings
  presence: Presence
  table: Table
  clock: Clock
}

const seenRow = 'seen'

export class Orphans {
  readonly #deps: OrphansDeps
  readonly #keys = new Set<string>()
  /** Wall time when this machine was last among other members. */
  #seenMs: number | undefined
  /** Monotonic time until which a missing record is attributed to the absence. */
  #returningUntilMs = Number.NEGATIVE_INFINITY

  constructor(deps: OrphansDeps) {
    const stored = deps.table.get(seenRow)
    this.#deps = deps
    this.#seenMs = stored && Number(decode(stored))
  }

  /** True if a missing record of this key may have been removed during an absence. */
  wasAway(key: string): boolean {
    return this.#isReturning() || this.#keys.has(key)
  }

  set(key: string, isOrphan: boolean): void {
    if (isOrphan) this.#keys.add(key)
    else this.#keys.delete(key)
  }

  /** One entry for each pin or folder. */
  list(): (Orphan & { keys: string[] })[] {
    const { holdings } = this.#deps
    const copies = [...this.#keys].flatMap((key) => {
      const pin = holdings.get(key)?.pin ?? holdings.ownPin(key)
      return pin ? [{ key, pin }] : []
    })
    return Array.from(Map.groupBy(copies, idOf), ([id, parts]) => {
      // The own copy of a large pin has the same blocks as its groups.
      const whole = parts.find(({ key }) => !isGroupKey(key))
      return {
        id,
        cid: whole?.pin.cid ?? parts.find(({ key, pin }) => isOfPin(key) && pin.group?.subject)?.pin.group?.subject,
        label: parts.find(({ pin }) => pin.label?.name)?.pin.label?.name,
        sizeBytes: whole?.pin.sizeBytes ?? parts.reduce((sum, { pin }) => sum + pin.sizeBytes, 0),
        keys: parts.map(({ key }) => key),
      }
    })
  }

  /** The stored time stays old until the return is complete and no orphan is left, so that a restart finds the same orphans. */
  async notePresence(): Promise<void> {
    const { clock, presence, table } = this.#deps
    const isUnsettled = this.#isReturning() || this.list().length > 0
    const nowMs = Math.max(0, Math.round(clock.nowMs()))
    const { joined, seen } = presence.counted
    if (this.#seenMs !== undefined && joined > 1 && seen <= 1) return
    if (Math.abs(nowMs - (this.#seenMs ?? Number.NEGATIVE_INFINITY)) < times.presenceEveryMs) return
    this.#seenMs = nowMs
    if (!isUnsettled) await table.write([{ put: seenRow, value: encode(nowMs) }])
  }

  #isReturning(): boolean {
    const { clock } = this.#deps
    const awayMs = clock.nowMs() - (this.#seenMs ?? Number.POSITIVE_INFINITY)
    if (awayMs > times.absenceMs) this.#returningUntilMs = clock.monotonicMs() + times.returningMs
    return clock.monotonicMs() < this.#returningUntilMs
  }
}

/** The ID of a set of groups, or the CID of a pin that has none. It is the same on every machine. */
function idOf({ key, pin }: { key: string; pin: Pin }): string {
  return isGroupKey(key) ? setOfKey(key) : (pin.set?.id ?? pin.cid)
}
