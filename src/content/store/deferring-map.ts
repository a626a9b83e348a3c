// A map of the catalog whose readers also see the deferred changes that have not been committed yet.
import { copyOf } from '../../base/bytes.ts'
import type { CommitQueue } from './commit-queue.ts'
import type { Keys } from './memory-map.ts'
import type { OrderedMap } from './ordered-map.ts'

type Range<Key> = Parameters<OrderedMap<Uint8Array, Key>['getRange']>[0]

interface Row<Key, Value = Uint8Array> {
  key: Key
  value: Value
}

export class DeferringMap<Key> implements OrderedMap<Uint8Array, Key> {
  /** While it is true, changes are deferred and need no transaction. */
  defers = false
  readonly #stored: OrderedMap<Uint8Array, Key>
  readonly #keys: Keys<Key>
  readonly #queue: CommitQueue
  /** The uncommitted changes. A row without a value stands for a removal. */
  readonly #deferred = new Map<string, Row<Key, Uint8Array | undefined>>()

  constructor(stored: OrderedMap<Uint8Array, Key>, keys: Keys<Key>, queue: CommitQueue) {
    this.#stored = stored
    this.#keys = keys
    this.#queue = queue
  }

  get(key: Key): Uint8Array | undefined {
    const row = this.#deferred.size > 0 && this.#deferred.get(this.#keys.textOf(key))
    return row ? row.value && copyOf(row.value) : this.#stored.get(key)
  }

  doesExist(key: Key): boolean {
    return this.get(key) !== undefined
  }

  getCount(): number {
    let count = this.#stored.getCount()
    for (const { key, value } of this.#deferred.values())
      count += Number(value !== undefined) - Number(this.#stored.doesExist(key))
    return count
  }

  getRange(range: Range<Key>): Iterable<Row<Key>> {
    if (this.#deferred.size === 0) return this.#stored.getRange(range)
    const [start = '', end] = [range.start, range.end].map((key) => (key ? this.#keys.textOf(key) : undefined))
    const within = [...this.#deferred].filter(
      ([text]) => (range.exclusiveStart ? text > start : text >= start) && (end === undefined || text < end),
    )
    if (within.length === 0) return this.#stored.getRange(range)
    const { limit = Number.POSITIVE_INFINITY, ...bounds } = range
    within.sort(([a], [b]) => (a < b ? -1 : 1))
    return this.#merged(bounds, within)
      .filter((row): row is Row<Key> => row.value !== undefined)
      .take(limit)
  }

  put(key: Key, value: Uint8Array): unknown {
    return this.defers ? this.#defer(key, copyOf(value)) : this.#stored.put(key, value)
  }

  remove(key: Key): unknown {
    return this.defers ? this.#defer(key, undefined) : this.#stored.remove(key)
  }

  *#merged(
    bounds: Range<Key>,
    deferred: [text: string, Row<Key, Uint8Array | undefined>][],
  ): Generator<Row<Key, Uint8Array | undefined>> {
    for (const row of this.#stored.getRange(bounds)) {
      const text = this.#keys.textOf(row.key)
      while (deferred[0] && deferred[0][0] < text) yield deferred.shift()![1]
      yield deferred[0]?.[0] === text ? deferred.shift()![1] : row
    }
    for (const [, row] of deferred) yield row
  }

  #defer(key: Key, value: Uint8Array | undefined): void {
    const text = this.#keys.textOf(key)
    const row = { key, value }
    this.#deferred.set(text, row)
    this.#queue.defer(
      () => (value ? this.#stored.put(key, value) : this.#stored.remove(key)),
      () => this.#deferred.get(text) === row && this.#deferred.delete(text),
    )
  }
}
