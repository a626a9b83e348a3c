// A cache that evicts the least recently used entries once their total weight exceeds `most`. A read counts as a use.
// Entries weigh 1 by default; weigh them in bytes if other peers control their size.

export class Lru<K, V> {
  readonly #entries = new Map<K, V>()
  readonly #weightMax: number
  readonly #weigh: (value: V) => number
  #weight = 0
  /** The most recently used key. `get` does not reinsert it, since that costs many times as much as a read. */
  #newest: K | undefined
  /**
   * An iterator whose next entry is the oldest. It is reused because a new one would first have to skip all deleted
   * entries, which would make each eviction linear in the map's size.
   */
  #evictionIterator: MapIterator<[K, V]> | undefined
  #appendsSinceEviction = 0

  /** `weigh` must always return the same weight for a value. */
  constructor(most: number, weigh: (value: V) => number = () => 1) {
    this.#weightMax = most
    this.#weigh = weigh
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: K): V | undefined {
    const value = this.#entries.get(key)
    if (value !== undefined && key !== this.#newest) {
      this.#entries.delete(key)
      this.#append(key, value)
    }
    return value
  }

  /** Reads without counting as a use. */
  peek(key: K): V | undefined {
    return this.#entries.get(key)
  }

  /** Stores the value and returns the evicted entries. They include the new one if it alone exceeds the limit. */
  set(key: K, value: V): [K, V][] {
    this.delete(key)
    this.#append(key, value)
    this.#weight += this.#weigh(value)

    const evicted: [K, V][] = []
    while (this.#weight > this.#weightMax) {
      this.#evictionIterator ??= this.#entries.entries()
      this.#appendsSinceEviction = 0
      const oldest = this.#evictionIterator.next().value as [K, V]
      this.delete(oldest[0])
      evicted.push(oldest)
    }

    return evicted
  }

  #append(key: K, value: V): void {
    this.#entries.set(key, value)
    this.#newest = key

    // Drop an iterator that is not being advanced, because it keeps all earlier hash tables of the map in memory.
    this.#appendsSinceEviction++
    if (this.#appendsSinceEviction > this.#entries.size) this.#evictionIterator = undefined
  }

  delete(key: K): boolean {
    const value = this.#entries.get(key)
    if (!this.#entries.delete(key)) return false
    this.#weight -= this.#weigh(value as V)
    return true
  }

  values(): IterableIterator<V> {
    return this.#entries.values()
  }

  /** Least recently used first. Entries deleted during the iteration are skipped. */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#entries.entries()
  }
}
