// Orphans: copies that have no record when this machine returns from an absence so long that tombstones may have been
// deleted. The pin may have been removed on purpose, or its record lost with the last other copies, so the blocks stay
// and nothing is published.
//
// The wall clock only chooses between publishing a lost record and asking an admin. A wrong clock never deletes a copy.

import { decode, encode } from '@ipld/dag-cbor'
import type { TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { times } from '../../../core/times.ts'
import type { Context } from '../context.ts'
import { isGroupKey, isOfPin, type Pin, setOfKey } from '../pin.ts'
import type { Orphan } from '../ports.ts'

const lastPresentRow = 'seen'
const unconfirmedPrefix = 'unconfirmed/'

interface KeyedPin {
  key: string
  pin: Pin
}

export class Orphans {
  readonly #deps: Context
  /** Keys held at the end of a long absence whose record has not been found since. */
  readonly #unconfirmed: Set<string>
  /** `#unconfirmed` as it is on disk. */
  #stored: ReadonlySet<string>
  /** The unconfirmed keys whose record this process has found missing. */
  readonly #orphans = new Set<string>()
  /** Wall time when this machine was last among other members. Undefined at its first start. */
  #lastPresentMs: number | undefined
  /** The start of the last absence for which the copies on disk were scanned. */
  #scannedAbsenceMs: number | undefined

  constructor(deps: Context) {
    const seen = deps.table.get(lastPresentRow)
    const rows = deps.table.range(rowsBelow(unconfirmedPrefix))
    this.#deps = deps
    this.#lastPresentMs = seen && Number(decode(seen))
    this.#stored = new Set(Array.from(rows, ([row]) => row.slice(unconfirmedPrefix.length)))
    this.#unconfirmed = new Set(this.#stored)
  }

  get unconfirmed(): ReadonlySet<string> {
    return this.#unconfirmed
  }

  /** After a long absence, marks every copy as unconfirmed. Call it before records are read. */
  detectAbsence(): void {
    const { clock, holdings } = this.#deps
    const nowMs = clock.nowMs()
    const awayMs = this.#lastPresentMs === undefined ? 0 : nowMs - this.#lastPresentMs
    if (awayMs <= times.absenceMs) return

    for (const key of holdings.ownKeys()) this.#unconfirmed.add(key)
    for (const { key } of holdings.all()) this.#unconfirmed.add(key)

    // The copies that are not in memory need one scan per absence. Those that leave memory later were marked above.
    if (this.#scannedAbsenceMs === this.#lastPresentMs) return
    this.#scannedAbsenceMs = this.#lastPresentMs
    for (const keys of holdings.storedKeys()) {
      for (const key of keys) this.#unconfirmed.add(key)
    }
  }

  add(key: string): void {
    this.#orphans.add(key)
  }

  /** Stops tracking a key that has a record again, or no local copy any more. */
  settle(key: string): void {
    this.#unconfirmed.delete(key)
    this.#orphans.delete(key)
  }

  /** One entry for each pin or folder. */
  list(): (Orphan & { keys: string[] })[] {
    const { holdings } = this.#deps
    const copies: KeyedPin[] = []
    for (const key of this.#orphans) {
      const { replica, own } = holdings.peek(key)
      const pin = replica?.pin ?? own
      if (pin) copies.push({ key, pin })
    }

    return Array.from(Map.groupBy(copies, idOf), ([id, parts]) => orphanOf(id, parts))
  }

  /** Stores the unconfirmed keys. When due, the same write updates `#lastPresentMs`, which ends an absence. */
  async store(): Promise<void> {
    const { clock, holdings, table } = this.#deps
    for (const key of this.#unconfirmed) if (!holdings.hasCopy(key)) this.settle(key)
    // The machine may have slept since the last detection.
    this.detectAbsence()

    const keys = new Set(this.#unconfirmed)
    const writes = rowChanges(this.#stored, keys)

    const nowMs = Math.max(0, Math.round(clock.nowMs()))
    const isDue = this.#isPresenceDue(nowMs)
    if (isDue) writes.push({ put: lastPresentRow, value: encode(nowMs) })

    if (writes.length > 0) await table.write(writes)
    if (isDue) this.#lastPresentMs = nowMs
    this.#stored = keys
  }

  /** True if this machine counts as present, and has not stored that recently. */
  #isPresenceDue(nowMs: number): boolean {
    // Both counts include this machine.
    const { joined, seen } = this.#deps.presence.counted
    if (this.#lastPresentMs === undefined) return true

    const isOnlyMember = joined <= 1
    const seesAnotherMember = seen > 1
    const isOutdated = Math.abs(nowMs - this.#lastPresentMs) >= times.presenceEveryMs
    return (isOnlyMember || seesAnotherMember) && isOutdated
  }
}

/** The writes that turn the `stored` unconfirmed keys into the `wanted` ones. */
function rowChanges(stored: ReadonlySet<string>, wanted: ReadonlySet<string>): TableOperation[] {
  const puts = Array.from(wanted.difference(stored), (key) => ({ put: unconfirmedPrefix + key, value: encode(true) }))
  const deletes = Array.from(stored.difference(wanted), (key) => ({ delete: unconfirmedPrefix + key }))
  return [...puts, ...deletes]
}

function orphanOf(id: string, parts: readonly KeyedPin[]): Orphan & { keys: string[] } {
  // If a large pin has an own copy, take the size from that alone, since its groups have the same blocks.
  const ungrouped = parts.find(({ key }) => !isGroupKey(key))
  const withSubject = parts.find(({ key, pin }) => isOfPin(key) && pin.group?.subject)
  const labeled = parts.find(({ pin }) => pin.label?.name)

  return {
    id,
    cid: ungrouped?.pin.cid ?? withSubject?.pin.group?.subject,
    label: labeled?.pin.label?.name,
    sizeBytes: ungrouped?.pin.sizeBytes ?? parts.reduce((sum, { pin }) => sum + pin.sizeBytes, 0),
    keys: parts.map(({ key }) => key),
  }
}

/** The ID of a set of groups, or the CID of a pin that has none. It is the same on every machine. */
function idOf({ key, pin }: KeyedPin): string {
  return isGroupKey(key) ? setOfKey(key) : (pin.set?.id ?? pin.cid)
}
