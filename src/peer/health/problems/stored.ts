// Stores one value in a table, by default `problems`, and logs errors instead of throwing them: a full disk is exactly when an
// alert must be sent.
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Table } from '../../../core/ports.ts'
import type { Message } from '../../../core/shapes.ts'

export class StoredRow<T> {
  readonly #table: Table
  readonly #log: Log
  readonly #key: string
  readonly #format: Message<T>

  constructor(
    { store, log }: { store: { table(name: string): Table }; log: Log },
    key: string,
    format: Message<T>,
    table = 'problems',
  ) {
    this.#table = store.table(table)
    this.#log = log
    this.#key = key
    this.#format = format
  }

  read(): T | undefined {
    try {
      const bytes = this.#table.get(this.#key)
      return bytes && this.#format.decode(bytes)
    } catch (error) {
      this.#log.warn(`${sentenceOf(error)}, so some alerts may be sent again`)
      return undefined
    }
  }

  /** Never throws. */
  async write(state: T): Promise<void> {
    try {
      await this.#table.write([{ put: this.#key, value: this.#format.encode(state) }])
    } catch (error) {
      this.#log.debug(`the health monitor could not save its '${this.#key}' state: ${sentenceOf(error)}`)
    }
  }
}
