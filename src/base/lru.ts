// A cache that evicts the least recently used entries once their total weight exceeds `most`. A read counts as a use.
// Entries weigh 1 by default; weigh them in bytes if other peers control their size.
import { LRUCache } from 'lru-cache'

export class Lru<K, V> {
  readonly #entries: LRUCache<K & {}, V & {}>
  readonly #evicted: [K, V][] = []

  /** `most` must be a positive integer. Weights are rounded up to positive integers. */
  constructor(most: number, weigh: (value: V) => number = () => 1) {
    // The option `max` would allocate every slot at once, and most caches stay nearly empty.
    this.#entries = new LRUCache({
      maxSize: most,
      sizeCalculation: (value) => Math.max(1, Math.ceil(weigh(value))),
      dispose: (value, key, reason) => {
        if (reason === 'evict') this.#evicted.push([key, value])
      },
    })
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: K): V | undefined {
    return this.#entries.get(key!)
  }

  /** Reads without counting as a use. */
  peek(key: K): V | undefined {
    return this.#entries.peek(key!)
  }

  /** Stores the value and returns the evicted entries. A value that alone exceeds the limit evicts only itself. */
  set(key: K, value: V): [K, V][] {
    this.#entries.set(key!, value!)
    if (!this.#entries.has(key!)) return [[key, value]]

    return this.#evicted.splice(0)
  }

  delete(key: K): boolean {
    const isLast = this.#entries.size === 1 && this.#entries.has(key!)
    if (!isLast) return this.#entries.delete(key!)

    // The library's `delete` of the last entry would clear every slot that the cache has ever used. Evict it instead.
    this.#entries.pop()
    this.#evicted.length = 0
    return true
  }

  /** Least recently used first. */
  values(): IterableIterator<V> {
    return this.#entries.rvalues() as IterableIterator<V>
  }

  /** Least recently used first. The current entry may be deleted during the iteration. */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#entries.rentries() as IterableIterator<[K, V]>
  }
}
