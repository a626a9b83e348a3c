// A registry of listeners, each for the records under one key prefix. The caller decides when to notify them.
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import type { Found } from './types.ts'

export class PrefixListeners {
  readonly #log: Log
  readonly #byPrefix = new Map<string, Listeners<Found>>()

  constructor(log: Log) {
    this.#log = log
  }

  /** The returned function removes the listener. */
  add(prefix: string, listener: (found: Found) => void): () => void {
    const listeners = this.#byPrefix.get(prefix) ?? new Listeners(this.#log, `'${prefix}'`)
    this.#byPrefix.set(prefix, listeners)
    const remove = listeners.add(listener)
    return () => {
      remove()
      if (listeners.size === 0 && this.#byPrefix.get(prefix) === listeners) this.#byPrefix.delete(prefix)
    }
  }

  prefixes(): string[] {
    return [...this.#byPrefix.keys()]
  }

  wants(key: string): boolean {
    return this.#byPrefix.keys().some((prefix) => key.startsWith(prefix))
  }

  notify(found: Found): void {
    for (const [prefix, listeners] of [...this.#byPrefix]) {
      if (found.key.startsWith(prefix)) listeners.emit(found)
    }
  }
}
