// Tracks orphans: local copies whose pin record cannot be found after this machine was away for a long time.
//
// Removing a pin leaves a tombstone, which is deleted after a while. So after a long absence, a missing record may mean
// that the pin was removed on purpose, or that the record was lost. The blocks then stay, and nothing is published.
// Every copy is first marked as *unconfirmed*. It is settled if its record is found, and becomes an orphan if not.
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
  #unconfirmedOnDisk: ReadonlySet<string>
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
    this.#unconfirmedOnDisk = new Set(Array.from(rows, ([row]) => row.slice(unconfirmedPrefix.length)))
    this.#unconfirmed = new Set(this.#unconfirmedOnDisk)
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

    // Mark the copies that are in memory: this machine's own copies, and its replicas.
    for (const key of holdings.ownKeys()) this.#unconfirmed.add(key)
    for (const { key } of holdings.all()) this.#unconfirmed.add(key)

    // The copies that are not in memory need one scan per absence. Those that leave memory later were marked above.
    const absenceStartMs = this.#lastPresentMs
    if (this.#scannedAbsenceMs === absenceStartMs) return
    this.#scannedAbsenceMs = absenceStartMs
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
    const writes = rowChanges(this.#unconfirmedOnDisk, keys)

    const nowMs = Math.max(0, Math.round(clock.nowMs()))
    const isDue = this.#isPresenceDue(nowMs)
    if (isDue) writes.push({ put: lastPresentRow, value: encode(nowMs) })

    if (writes.length > 0) await table.write(writes)
    if (isDue) this.#lastPresentMs = nowMs
    this.#unconfirmedOnDisk = keys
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

/** Describes one pin or folder. A folder or a large pin has several `parts`, because it is replicated in groups. */
function orphanOf(id: string, parts: readonly KeyedPin[]): Orphan & { keys: string[] } {
  // If a large pin has an own copy, take the size from that alone, since its groups have the same blocks.
  const ungrouped = parts.find(({ key }) => !isGroupKey(key))
  // The `subject` of a large pin's group is the pin's root.
  const groupOfPin = parts.find(({ key, pin }) => isOfPin(key) && pin.group?.subject)
  const labeled = parts.find(({ pin }) => pin.label?.name)

  return {
    id,
    cid: ungrouped?.pin.cid ?? groupOfPin?.pin.group?.subject,
    label: labeled?.pin.label?.name,
    sizeBytes: ungrouped?.pin.sizeBytes ?? parts.reduce((sum, { pin }) => sum + pin.sizeBytes, 0),
    keys: parts.map(({ key }) => key),
  }
}

/** The ID of a set of groups, or the CID of a pin that has none. It is the same on every machine. */
function idOf({ key, pin }: KeyedPin): string {
  return isGroupKey(key) ? setOfKey(key) : (pin.set?.id ?? pin.cid)
}
