// Caches decoded nodes of a map. Once the cache is full, a new node enters its main part only if it is decoded twice in
// a short time. A pass over a large folder therefore evicts nothing from there, and V8 frees the pass's nodes cheaply,
// in the young generation.
import { Lru } from '../../base/lru.ts'

export class NodeCache<V extends { weight: number }> {
  readonly #main: Lru<string, V>
  /** The last few nodes, which a pass reads several times in a row. */
  readonly #recent: Lru<string, V>
  /** The weights of nodes that were recently denied a place in `#main`. Such a node gets one if it is set again. */
  readonly #denied: Lru<string, number>
  #isFull = false

  constructor({ keptWeight, recentWeight }: { keptWeight: number; recentWeight: number }) {
    this.#main = new Lru(keptWeight, ({ weight }) => weight)
    this.#recent = new Lru(recentWeight, ({ weight }) => weight)
    this.#denied = new Lru(keptWeight, (weight) => weight)
  }

  get(key: string): V | undefined {
    return this.#recent.get(key) ?? this.#main.get(key)
  }

  set(key: string, value: V): void {
    const wasDenied = this.#isFull && this.#denied.delete(key)
    if (this.#isFull && !wasDenied) {
      this.#denied.set(key, value.weight)
      this.#recent.set(key, value)
      return
    }

    this.#recent.delete(key)
    const evicted = this.#main.set(key, value)
    if (evicted.length > 0) this.#isFull = true
  }

  delete(key: string): void {
    this.#recent.delete(key)
    this.#main.delete(key)
  }
}
