// Tracks which owners have missed which records, in table rows that are mirrored in memory. A hint holds no copy: it
// refers to the record that this peer stores as an owner or stand-in. A hint is deleted once the owner has the record
// durably, or when the record is passed to other owners instead.

import type { PeerId } from '../../core/peer.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { recordLimits } from './limits.ts'
import { hintRow, hintRows, partsOfHintRow } from './rows.ts'

const present = new Uint8Array(0)

export class Hints {
  readonly #keysOf = new Map<PeerId, Set<string>>()
  readonly #ownersOf = new Map<string, Set<PeerId>>()
  #size = 0

  constructor(table: Table) {
    for (const [row] of table.range(hintRows)) {
      const { owner, key } = partsOfHintRow(row)
      this.note(key, [owner as PeerId])
    }
  }

  get size(): number {
    return this.#size
  }

  get isFull(): boolean {
    return this.#size >= recordLimits.hintsMax
  }

  /** Owners that have missed something, sorted. */
  owners(): PeerId[] {
    return [...this.#keysOf.keys()].sort()
  }

  /** Up to `most` keys that an owner has missed. */
  keysOf(owner: PeerId, most: number): string[] {
    return this.#keysOf.get(owner)?.values().take(most).toArray() ?? []
  }

  ownersOf(key: string): ReadonlySet<PeerId> | undefined {
    return this.#ownersOf.get(key)
  }

  /** The table operations that store these hints, omitting those that exist. */
  operations(key: string, owners: readonly PeerId[]): TableOperation[] {
    const known = this.#ownersOf.get(key)
    return owners.filter((owner) => !known?.has(owner)).map((owner) => ({ put: hintRow(owner, key), value: present }))
  }

  /** Adds hints to the in-memory index, once their rows are durable. */
  note(key: string, owners: readonly PeerId[]): void {
    for (const owner of owners) {
      const keys = this.#keysOf.get(owner) ?? new Set()
      if (keys.has(key)) continue

      const missing = this.#ownersOf.get(key) ?? new Set()
      this.#keysOf.set(owner, keys.add(key))
      this.#ownersOf.set(key, missing.add(owner))
      this.#size++
    }
  }

  /** Removes a hint from the in-memory index, once its row is deleted. */
  forget(key: string, owner: PeerId): void {
    const keys = this.#keysOf.get(owner)
    if (!keys?.has(key)) return

    this.#size--
    keys.delete(key)
    if (keys.size === 0) this.#keysOf.delete(owner)

    const owners = this.#ownersOf.get(key)
    owners?.delete(owner)
    if (owners?.size === 0) this.#ownersOf.delete(key)
  }
}
