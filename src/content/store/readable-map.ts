// A map of the catalog whose reads report damage as CATALOG_DAMAGED. Failed writes are reported by their transaction.
import { copyOf } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import { catalogDamaged, isDamage } from './errors.ts'
import type { OrderedMap } from './ordered-map.ts'

export class ReadableMap<Key> implements OrderedMap<Uint8Array, Key> {
  readonly #map: OrderedMap<Uint8Array, Key>
  readonly #directory: string

  constructor(map: OrderedMap<Uint8Array, Key>, directory: string) {
    this.#map = map
    this.#directory = directory
  }

  /** Returns a copy, which the caller may keep. */
  get(key: Key): Uint8Array | undefined {
    try {
      const lent = this.#map.getBinaryFast ? this.#map.getBinaryFast(key) : this.#map.get(key)
      return lent && copyOf(lent)
    } catch (error) {
      throw this.#translateError(error)
    }
  }

  doesExist(key: Key): boolean {
    try {
      return this.#map.doesExist(key)
    } catch (error) {
      throw this.#translateError(error)
    }
  }

  getCount(): number {
    try {
      const { entryCount } = (this.#map.getStats?.() ?? {}) as { entryCount?: number }
      return entryCount ?? this.#map.getCount()
    } catch (error) {
      throw this.#translateError(error)
    }
  }

  *getRange(
    options: Parameters<OrderedMap<Uint8Array, Key>['getRange']>[0],
  ): Generator<{ key: Key; value: Uint8Array }> {
    try {
      yield* this.#map.getRange(options)
    } catch (error) {
      throw this.#translateError(error)
    }
  }

  put(key: Key, value: Uint8Array): unknown {
    return this.#map.put(key, value)
  }

  remove(key: Key): unknown {
    return this.#map.remove(key)
  }

  #translateError(error: unknown): unknown {
    return isDamage(error) ? catalogDamaged(this.#directory, sentenceOf(error), error) : error
  }
}
