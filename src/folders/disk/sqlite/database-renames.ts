// Recognizes renames of SQLite databases. A scan sees a rename as a departure from one path and an arrival at another,
// in either order and possibly in different batches. The two halves have the same *identity* (see stored-journals.ts).
import { Lru } from '../../../base/lru.ts'
import type { IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'

/** A database that has left its path. */
export interface Departure {
  path: string
  journals: IndexEntry[]
}

export class DatabaseRenames {
  /** By identity. An identity is `ambiguous` if databases at several paths had it. */
  readonly #departed = new Lru<string, Departure | 'ambiguous'>(diskLimits.databaseMovesKept)
  /** The paths at which databases have appeared, by identity. */
  readonly #arrived = new Lru<string, string>(diskLimits.databaseMovesKept)

  noteArrival(identity: string, path: string): void {
    this.#arrived.set(identity, path)
  }

  noteDeparture(identity: string, { path, journals }: Departure): void {
    const earlier = this.#departed.get(identity)
    const isAmbiguous = earlier === 'ambiguous' || (earlier !== undefined && earlier.path !== path)
    this.#departed.set(identity, isAmbiguous ? 'ambiguous' : { path, journals })
  }

  /** The rename of a database, if both of its halves have been seen. */
  find(identity: string): { from: Departure; to: string } | undefined {
    const from = this.#departed.get(identity)
    const to = this.#arrived.get(identity)
    if (from === undefined || from === 'ambiguous') return undefined
    if (to === undefined || to === from.path) return undefined

    return { from, to }
  }

  /** Call when a rename has been handled. */
  forget(identity: string): void {
    this.#departed.delete(identity)
  }
}
