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

/** A deferred change, with its key as text that sorts like the key. A row without a value stands for a removal. */
interface Deferred<Key> {
  text: string
  row: Row<Key, Uint8Array | undefined>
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
    const row = this.#deferred.size > 0 ? this.#deferred.get(this.#keys.textOf(key)) : undefined
    if (!row) return this.#stored.get(key)
    return row.value && copyOf(row.value)
  }

  doesExist(key: Key): boolean {
    return this.get(key) !== undefined
  }

  getCount(): number {
    let count = this.#stored.getCount()
    for (const { key, value } of this.#deferred.values()) {
      if (this.#stored.doesExist(key)) count--
      if (value !== undefined) count++
    }
    return count
  }

  getRange(range: Range<Key>): Iterable<Row<Key>> {
    if (this.#deferred.size === 0) return this.#stored.getRange(range)

    const deferred = this.#deferredIn(range)
    if (deferred.length === 0) return this.#stored.getRange(range)

    const { limit = Number.POSITIVE_INFINITY, ...bounds } = range
    return this.#merged(bounds, deferred)
      .filter((row): row is Row<Key> => row.value !== undefined)
      .take(limit)
  }

  put(key: Key, value: Uint8Array): unknown {
    return this.defers ? this.#defer(key, copyOf(value)) : this.#stored.put(key, value)
  }

  remove(key: Key): unknown {
    return this.defers ? this.#defer(key, undefined) : this.#stored.remove(key)
  }

  /** The deferred changes in a range, in key order. */
  #deferredIn(range: Range<Key>): Deferred<Key>[] {
    const start = range.start ? this.#keys.textOf(range.start) : ''
    const end = range.end ? this.#keys.textOf(range.end) : undefined

    const within: Deferred<Key>[] = []
    for (const [text, row] of this.#deferred) {
      const isFromStart = range.exclusiveStart ? text > start : text >= start
      const isBeforeEnd = end === undefined || text < end
      if (isFromStart && isBeforeEnd) within.push({ text, row })
    }
    return within.sort((a, b) => (a.text < b.text ? -1 : 1))
  }

  /** Merges the stored rows with the deferred changes, which it consumes. A change replaces the row of its key. */
  *#merged(bounds: Range<Key>, deferred: Deferred<Key>[]): Generator<Deferred<Key>['row']> {
    const takeFirst = () => deferred.shift()!.row

    for (const stored of this.#stored.getRange(bounds)) {
      const text = this.#keys.textOf(stored.key)
      while (deferred[0] && deferred[0].text < text) yield takeFirst()

      const isChanged = deferred[0]?.text === text
      yield isChanged ? takeFirst() : stored
    }

    for (const { row } of deferred) yield row
  }

  #defer(key: Key, value: Uint8Array | undefined): void {
    const text = this.#keys.textOf(key)
    const row = { key, value }
    this.#deferred.set(text, row)

    const write = () => (value ? this.#stored.put(key, value) : this.#stored.remove(key))
    const onCommitted = (): void => {
      // A later change of the key stays deferred.
      if (this.#deferred.get(text) === row) this.#deferred.delete(text)
    }
    this.#queue.defer(write, onCommitted)
  }
}
