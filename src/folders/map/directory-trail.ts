// Finds where a deleted file belongs now. Its versions stay in the row of its last path, even if a directory of that
// path is renamed later. Pure.
import { withAncestors } from './moved-directories.ts'

/** A rename of a directory, or without `to` its deletion. */
export interface DirectoryDeparture {
  from: string
  to: string | undefined
  atMs: number
}

export class DirectoryTrail {
  /** By path, the earliest first. */
  readonly #departures: Map<string, DirectoryDeparture[]>

  constructor(departures: readonly DirectoryDeparture[]) {
    const earliestFirst = departures.toSorted((a, b) => a.atMs - b.atMs)
    this.#departures = Map.groupBy(earliestFirst, ({ from }) => from)
  }

  /** What has become of a path through the renames of its directories at or after `sinceMs`. */
  presentPath(formerPath: string, sinceMs: number): string {
    let path = formerPath
    let move = this.#nextMove(path, sinceMs)

    while (move) {
      path = move.to + path.slice(move.from.length)
      // One change can swap two directories, so the next rename must be a later one.
      move = this.#nextMove(path, move.atMs + 1)
    }
    return path
  }

  /** Of renames at the same time, that of the innermost directory counts. */
  #nextMove(path: string, sinceMs: number): DirectoryDeparture | undefined {
    let next: DirectoryDeparture | undefined

    for (const directory of withAncestors([path])) {
      if (directory === path) continue

      // After a deletion, a directory of this name is another one.
      const first = this.#departures.get(directory)?.find(({ atMs }) => atMs >= sinceMs)
      if (first?.to !== undefined && (!next || first.atMs < next.atMs)) next = first
    }
    return next
  }
}
