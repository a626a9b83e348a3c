// Restores single rows of a folder's map: it ends the entries that a row should not have, and adds those that it lacks.
import type { VersionPeriod } from '../bucket/past.ts'
import { addEntry, contentKey, endEntries } from './entries.ts'
import { chooseAmongConflicts } from './past-conflicts.ts'
import { type FileRows, pastOf } from './restore-sources.ts'
import type { RowRestoring } from './restore-types.ts'
import type { Dot, Entry, Row, State } from './types.ts'

interface RestoreSources {
  /** The path that the user has asked for. */
  namedPath: string
  /** The states in `RowRestoring.evidence`, merged into one. */
  holdersState: State | undefined
  /** The S3 versions of that time, by path. `restore` removes each from this map when it visits that path. */
  unvisitedS3Versions: Map<string, VersionPeriod> | undefined
}

/** Restores single rows, and counts the writes and changes of one restore. */
export class RowRestorer {
  /** The writer's total count of writes. */
  count: number
  /** The number of changed files and links. */
  changed = 0
  readonly #state: State
  readonly #how: RowRestoring
  readonly #sources: RestoreSources

  constructor(state: State, how: RowRestoring, sources: RestoreSources) {
    this.count = state.vector.get(how.writer) ?? 0
    this.#state = state
    this.#how = how
    this.#sources = sources
  }

  /** Restores a row without comparing it with a snapshot or with the holders' state. */
  readonly restoreAlone = (row: Row, path: string): Row => this.restore(row, path, row)

  /** Returns the restored row. `FileRows` describes the three rows. */
  readonly restore = (row: Row, path: string, referenceRow: Row, formerRow = row): Row => {
    const { deletedOnly, allows, entry } = this.#how
    const { namedPath, holdersState, unvisitedS3Versions } = this.#sources

    const s3Version = unvisitedS3Versions?.get(path)
    unvisitedS3Versions?.delete(path)
    if (deletedOnly && row.live.length > 0) return row

    // Choose the entries that the row should have.
    const file = { row, formerRow, referenceRow, isNamed: path === namedPath }
    const sources = { how: this.#how, state: this.#state, holdersState, s3Version }
    const { entries, gap } = entry ? { entries: [entry], gap: undefined } : pastOf(file, sources)
    const target = this.#targetOf(file, entries)

    // Compare them with the live ones.
    const wanted = contentKeysOf(target)
    const present = contentKeysOf(row.live)
    const coming = target.filter(({ item }) => !present.has(contentKey(item)))
    const going = row.live.filter(({ item }) => !wanted.has(contentKey(item)))
    const isChange = coming.length + going.length > 0

    // `allows` is also told of an existing name that stays as it is although its history has a gap.
    const hasGapToReport = gap !== undefined && row.live.length > 0
    if (!isChange && !hasGapToReport) return row

    const isFile = target.some(isFileEntry) || row.live.some(isFileEntry)
    const isAllowed = !allows || allows({ path, coming, going, gap, isKnown: entries !== undefined, isFile })
    return isAllowed && isChange ? this.#write(row, coming, going) : row
  }

  /** The entries to restore, given those that the file had then. `pastEntries` is undefined if they are unknown. */
  #targetOf({ row, isNamed }: FileRows, pastEntries: readonly Entry[] | undefined): readonly Entry[] {
    const { atMs, undo, deletedOnly, source, omitsUnknown } = this.#how
    if (!pastEntries) return omitsUnknown ? [] : row.live
    if (!isNamed || deletedOnly) return pastEntries

    // The user has named this file, so choose among its entries if they were in conflict. The requested time and `undo`
    // guide that choice, but do not apply to a snapshot.
    const hints = source ? {} : { atMs, undo }
    return chooseAmongConflicts(pastEntries, row, hints)
  }

  #write(row: Row, coming: readonly Entry[], going: readonly Entry[]): Row {
    const { nowMs } = this.#how
    this.changed += Math.max(coming.filter(isFileEntry).length, going.filter(isFileEntry).length)

    // A dot is the ID of one write. End the old entries and add the first new one with the same dot, so that the
    // history shows a change and not a deletion.
    const first = this.#nextDot()
    let restored = endEntries(row, (entry) => going.includes(entry), first, nowMs)
    for (const [at, { item, isCopy }] of coming.entries()) {
      const dot = at === 0 ? first : this.#nextDot()
      restored = addEntry(restored, { dot, item, atMs: nowMs, isCopy })
    }
    return restored
  }

  #nextDot(): Dot {
    this.count++
    return { writer: this.#how.writer, count: this.count }
  }
}

const isFileEntry = ({ item }: Entry): boolean => item.type !== 'folder'

const contentKeysOf = (entries: readonly Entry[]): Set<string> => new Set(entries.map(({ item }) => contentKey(item)))
