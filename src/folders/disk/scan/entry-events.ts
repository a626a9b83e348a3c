// Remembers the order in which names have appeared and vanished. A `stat` shows that a path has another inode, but only
// that order shows whether an editor has saved the file, or it has left and another has taken its name.
import { Lru } from '../../../base/lru.ts'
import type { FileIndex } from '../index/file-index.ts'

/** A name has appeared or vanished. Watchers do not say which. */
export interface EntryEvent {
  path: string
  isIndexed: boolean
}

/** The recent events. Those from the position `first` on came after a path was last indexed. */
export interface EventsSince {
  events: readonly EntryEvent[]
  first: number
}

/** Enough for the changes between two scans of a busy folder. Beyond it, the times of a file must decide. */
const eventsKept = 4_096

export class EntryEvents {
  readonly #index: Pick<FileIndex, 'get'>
  readonly #events: EntryEvent[] = []
  #droppedCount = 0
  /** For each indexed path that has changed since, the number of events before that change. */
  readonly #countsBefore = new Lru<string, number>(eventsKept)

  constructor(index: Pick<FileIndex, 'get' | 'onWrite'>) {
    this.#index = index
    index.onWrite((change) => {
      if ('entry' in change) this.#countsBefore.delete(change.entry.path)
    })
  }

  /** Takes a watcher's event. Without `path`, events have been lost. */
  note(path: string | undefined, changesEntry: boolean): void {
    if (path === undefined) {
      this.#drop(this.#events.length)
      this.#droppedCount++
      return
    }

    const isTracked = this.#countsBefore.peek(path) !== undefined
    if (isTracked && !changesEntry) return

    const isIndexed = this.#index.get(path) !== undefined
    if (isIndexed && !isTracked) this.#countsBefore.set(path, this.#droppedCount + this.#events.length)
    if (changesEntry) this.#events.push({ path, isIndexed })
    if (this.#events.length > 2 * eventsKept) this.#drop(eventsKept)
  }

  /** Undefined if the path has changed unwatched, or some of its events are lost. */
  since(path: string): EventsSince | undefined {
    const countBefore = this.#countsBefore.peek(path)
    if (countBefore === undefined || countBefore < this.#droppedCount) return undefined

    return { events: this.#events, first: countBefore - this.#droppedCount }
  }

  #drop(count: number): void {
    this.#events.splice(0, count)
    this.#droppedCount += count
  }
}
