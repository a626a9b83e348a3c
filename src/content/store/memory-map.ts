// An in-memory version of the database's ordered maps. Reads are direct, while `put` and `remove` go through a
// callback, so that the simulated database can run them in transactions.

import { bisect } from '../../base/bisect.ts'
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
  /** The keys sorted by code unit, which for these strings is byte order. */
  readonly #sorted: string[]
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
    this.#sorted = [...this.#entries.keys()].sort()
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
    const first = start === undefined ? 0 : this.#firstIndexFrom(start, { exclusiveStart })
    const last = end === undefined ? this.#sorted.length : this.#indexOf(this.#keys.textOf(end))

    const stop = Math.min(last, first + limit)
    const texts = this.#sorted.slice(first, Math.max(first, stop))
    return texts.map((text) => ({ key: this.#keys.keyOf(text), value: this.#entries.get(text)! }))
  }

  /** Sets an entry, or removes it if `value` is undefined. Returns the previous value. */
  set(text: string, value: Value | undefined): Value | undefined {
    const before = this.#entries.get(text)
    const isKnown = this.#entries.has(text)

    if (value === undefined) {
      if (isKnown) this.#sorted.splice(this.#indexOf(text), 1)
      this.#entries.delete(text)
    } else {
      if (!isKnown) this.#sorted.splice(this.#indexOf(text), 0, text)
      this.#entries.set(text, value)
    }
    return before
  }

  /** The index in `#sorted` at which a range from `start` begins. */
  #firstIndexFrom(start: Key, { exclusiveStart }: { exclusiveStart: boolean | undefined }): number {
    const text = this.#keys.textOf(start)
    const index = this.#indexOf(text)
    return exclusiveStart && this.#sorted[index] === text ? index + 1 : index
  }

  /** The index of the text in `#sorted`, or the index at which to insert it. */
  #indexOf(text: string): number {
    return bisect(0, this.#sorted.length, (at) => this.#sorted[at]! < text)
  }
}
