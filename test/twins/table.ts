// An in-memory `Table`. Its data lasts as long as the object, so a test restarts a component by reopening it on the
// same table. `failWrites` simulates a failing disk.
import { compareByCodePoint, firstAtLeast } from '../../src/base/code-points.ts'
import type { Shareable, Table, TableOperation } from '../../src/core/ports.ts'

export class MemoryTable implements Table {
  readonly #entries = new Map<string, Uint8Array>()
  /** Sorted keys; undefined after a write that changed the set of keys, until the next range needs it. */
  #sorted: string[] | undefined = []
  /** While set, every write rejects with it and changes nothing. */
  failWrites: Error | undefined
  /** Writes that have succeeded: batches, not operations. */
  writes = 0

  get size(): number {
    return this.#entries.size
  }

  get(key: string): Uint8Array | undefined {
    return this.#entries.get(key)?.slice()
  }

  *range({
    from,
    to,
    limit = Number.POSITIVE_INFINITY,
  }: {
    from?: string
    to?: string
    limit?: number
  }): Iterable<[key: string, value: Uint8Array]> {
    this.#sorted ??= [...this.#entries.keys()].sort(compareByCodePoint)
    const keys = this.#sorted
    let given = 0
    for (let index = from === undefined ? 0 : firstAtLeast(keys, from); index < keys.length && given < limit; index++) {
      const key = keys[index]!
      if (to !== undefined && compareByCodePoint(key, to) >= 0) return
      const value = this.#entries.get(key)
      if (value === undefined) continue
      given++
      yield [key, value.slice()]
    }
  }

  async write(operations: TableOperation[], { commitWith }: Shareable = {}): Promise<void> {
    const rows = this.prepare(operations)
    if (commitWith) await commitWith(rows)
    else rows()
  }

  prepare(operations: TableOperation[]): () => void {
    if (this.failWrites) throw this.failWrites
    return () => {
      for (const operation of operations) {
        if ('put' in operation) {
          if (!this.#entries.has(operation.put)) this.#sorted = undefined
          this.#entries.set(operation.put, operation.value.slice())
        } else if (this.#entries.delete(operation.delete)) this.#sorted = undefined
      }
      this.writes++
    }
  }
}
