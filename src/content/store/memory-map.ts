// An in-memory version of the database's ordered maps. Reads are direct, while `put` and `remove` go through a
// callback, so that the simulated database can run them in transactions.

import { OrderedMap as SearchTree } from '@js-sdsl/ordered-map'
import { textOf } from '../../base/bytes.ts'
import type { OrderedMap } from './ordered-map.ts'

/** Keys are kept as text that sorts as they do. */
export interface Keys<Key> {
  textOf(key: Key): string
  keyOf(text: string): Key
}

export const textKeys: Keys<string> = {
  textOf: (key) => textOf(Buffer.from(key)),
  keyOf: (text) => Buffer.from(text, 'latin1').toString(),
}
export const binaryKeys: Keys<Uint8Array> = {
  textOf,
  keyOf: (text) => new Uint8Array(Buffer.from(text, 'latin1')),
}

interface Range<Key> {
  start?: Key
  exclusiveStart?: boolean
  end?: Key
  limit?: number
}

export class MemoryMap<Value, Key> implements OrderedMap<Value, Key> {
  readonly name: string
  readonly #keys: Keys<Key>
  readonly #entries: Map<string, Value>
  /** The same entries, sorted by code unit, which for these strings is byte order. */
  readonly #sorted: SearchTree<string, Value>
  readonly #change: (text: string, value: Value | undefined) => void

  constructor(
    name: string,
    keys: Keys<Key>,
    durable: Map<string, Value> | undefined,
    change: (text: string, value: Value | undefined) => void,
  ) {
    this.name = name
    this.#keys = keys
    this.#entries = new Map(durable)
    this.#sorted = new SearchTree([...this.#entries])
    this.#change = change
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(this.#keys.textOf(key))
  }

  put(key: Key, value: Value): void {
    // Copy the value as a real database does, because the caller may reuse its buffer.
    const copy = value instanceof Uint8Array ? (new Uint8Array(value) as Value) : value
    this.#change(this.#keys.textOf(key), copy)
  }

  remove(key: Key): void {
    this.#change(this.#keys.textOf(key), undefined)
  }

  doesExist(key: Key): boolean {
    return this.#entries.has(this.#keys.textOf(key))
  }

  getCount(): number {
    return this.#entries.size
  }

  getRange({ start, exclusiveStart, end, limit = Number.POSITIVE_INFINITY }: Range<Key>): { key: Key; value: Value }[] {
    const from = start === undefined ? '' : this.#keys.textOf(start)
    const to = end === undefined ? undefined : this.#keys.textOf(end)
    const cursor = exclusiveStart && start !== undefined ? this.#sorted.upperBound(from) : this.#sorted.lowerBound(from)

    const rows: { key: Key; value: Value }[] = []
    for (; cursor.isAccessible() && rows.length < limit; cursor.next()) {
      const [text, value] = cursor.pointer
      if (to !== undefined && text >= to) break

      rows.push({ key: this.#keys.keyOf(text), value })
    }
    return rows
  }

  /** Sets an entry, or removes it if `value` is undefined. Returns the previous value. */
  set(text: string, value: Value | undefined): Value | undefined {
    const before = this.#entries.get(text)

    if (value === undefined) {
      this.#sorted.eraseElementByKey(text)
      this.#entries.delete(text)
    } else {
      this.#sorted.setElement(text, value)
      this.#entries.set(text, value)
    }
    return before
  }
}
