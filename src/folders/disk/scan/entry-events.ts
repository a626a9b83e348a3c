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

/** What the events say about a path that is not indexed yet. */
interface Newcomer {
  /** The indexed path that it may have been renamed from. */
  from: string | undefined
  /** A temporary file has been renamed over it. */
  isSaved: boolean
}

/** Enough for the changes between two scans of a busy folder. Beyond it, the times of a file must decide. */
const eventsKept = 4_096

export class EntryEvents {
  readonly #index: Pick<FileIndex, 'get'>
  readonly #events: EntryEvent[] = []
  #droppedCount = 0
  /** For each indexed path that has changed since, the number of events before that change. */
  readonly #countsBefore = new Lru<string, number>(eventsKept)
  #newcomers = new Lru<string, Newcomer>(eventsKept)

  constructor(index: Pick<FileIndex, 'get' | 'onWrite'>) {
    this.#index = index
    index.onWrite((change) => {
      if (!('entry' in change)) return

      this.#countsBefore.delete(change.entry.path)
      this.#newcomers.delete(change.entry.path)
    })
  }

  /** Takes a watcher's event. Without `path`, events have been lost. */
  note(path: string | undefined, changesEntry: boolean): void {
    if (path === undefined) {
      this.#drop(this.#events.length)
      this.#droppedCount++
      this.#newcomers = new Lru(eventsKept)
      return
    }

    const isTracked = this.#countsBefore.peek(path) !== undefined
    if (isTracked && !changesEntry) return

    const isIndexed = this.#index.get(path) !== undefined
    if (isIndexed && !isTracked) this.#countsBefore.set(path, this.#droppedCount + this.#events.length)
    if (!isIndexed) this.#noteNewcomer(path, changesEntry)
    if (changesEntry) this.#events.push({ path, isIndexed })
    if (this.#events.length > 2 * eventsKept) this.#drop(eventsKept)
  }

  /** Undefined if the path has changed unwatched, or some of its events are lost. */
  since(path: string): EventsSince | undefined {
    const countBefore = this.#countsBefore.peek(path)
    if (countBefore === undefined || countBefore < this.#droppedCount) return undefined

    return { events: this.#events, first: countBefore - this.#droppedCount }
  }

  /**
   * The old path of a file that was renamed and then saved, so that neither its inode nor its content shows the rename.
   * The events of `mv a b; sed -i … b` are `a b t t b`. Those of `rm a; echo > b` differ by the write to `b`.
   */
  renamedFrom(path: string): string | undefined {
    const newcomer = this.#newcomers.peek(path)
    return newcomer?.isSaved ? newcomer.from : undefined
  }

  #noteNewcomer(path: string, changesEntry: boolean): void {
    const newcomer = this.#newcomers.peek(path)
    const previous = this.#events.at(-1)

    if (!newcomer) {
      const from = changesEntry && previous?.isIndexed ? previous.path : undefined
      this.#newcomers.set(path, { from, isSaved: false })
      return
    }
    if (newcomer.from === undefined) return

    const isSave = changesEntry && previous?.path !== path && followsTemporary(this.#events, this.#events.length)
    if (isSave) newcomer.isSaved = true
    else if (changesEntry || !newcomer.isSaved) newcomer.from = undefined
  }

  #drop(count: number): void {
    this.#events.splice(0, count)
    this.#droppedCount += count
  }
}

/** True if the event before this one is the second of a name that the folder does not have. */
export function followsTemporary(events: readonly EntryEvent[], at: number): boolean {
  const previous = events[at - 1]
  return previous?.isIndexed === false && events.findIndex(({ path }) => path === previous.path) < at - 1
}
