// Handles SQLite journals that are entries of the folder, because they were uploaded or shared by potluck 0.1. They are
// normally not written to disk, and their absence there must not count as a deletion. They follow a renamed database.
// If their database is overwritten, they are kept under another name, with a copy of its old content.
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { nameBeside, timeInName } from '../../map/conflict-names.ts'
import type { Edit, Item } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Read } from '../scan/read-items.ts'
import type { Databases } from './databases.ts'
import { hasDatabaseSize, journalPaths } from './journals.ts'
import { walHeaderBytes } from './wal.ts'

interface StoredJournalsDeps {
  index: FileIndex
  databases: Databases
  clock: Clock
}

/** A database that has left its path. */
interface Departure {
  path: string
  journals: IndexEntry[]
}

export class StoredJournals {
  readonly #deps: StoredJournalsDeps
  /**
   * Databases that have left a path, by `identityOf`; null if several have the same identity. They are matched with the
   * new paths in `#arrived`, since either half of a rename may be noticed first.
   */
  readonly #departed = new Lru<string, Departure | null>(diskLimits.databaseMovesKept)
  readonly #arrived = new Lru<string, string>(diskLimits.databaseMovesKept)

  /** By path, the content of a database that has gone and left its journals in the folder. */
  readonly #vacated = new Lru<string, Item>(diskLimits.databaseMovesKept)

  constructor(deps: StoredJournalsDeps) {
    this.#deps = deps
  }

  /**
   * The edits of journals to commit together with `edited`. The caller must drop their paths from the index, so that
   * the results are pulled.
   */
  async editsFor(edited: readonly Read[]): Promise<Edit[]> {
    const edits: Edit[] = []
    // The databases that have arrived at a path or left one in this batch.
    const identities = new Set<string>()

    for (const read of edited) {
      const overwrite = this.#noteChange(read, identities)
      if (overwrite) edits.push(...(await this.#editsForOverwrite(read.inspected.path, overwrite.oldContent)))
    }

    // Match the two halves of each rename.
    const arriving = new Set(edited.filter(({ item }) => item).map(({ inspected }) => inspected.path))
    for (const identity of identities) {
      const from = this.#departed.get(identity)
      const to = this.#arrived.get(identity)
      if (!from || to === undefined || to === from.path) continue
      if (!arriving.has(to) && !this.#deps.index.get(to)) continue

      edits.push(...(await this.#editsForRename(from, to)))
      this.#departed.delete(identity)
    }

    return edits
  }

  /**
   * Notes a database that has arrived at a path or left it, and adds it to `identities`. Returns a result only if the
   * path has new content, to which its stored journals do not belong.
   */
  #noteChange({ inspected, item }: Read, identities: Set<string>): { oldContent: Item | undefined } | undefined {
    const { path, entry, diskStat } = inspected
    if (entry && item && isSameContent(entry.item, item)) return undefined

    if (diskStat !== undefined && isDatabaseLike(item)) {
      const identity = identityOf(item, diskStat)
      identities.add(identity)
      this.#arrived.set(identity, path)
    }

    if (!entry) {
      // A new file must not get the journals that another database has left at its path.
      const previousContent = item && this.#vacated.get(path)
      const isOtherFile = previousContent && !isSameContent(previousContent, item)
      return isOtherFile ? { oldContent: undefined } : undefined
    }

    if (!isDatabaseLike(entry.item)) return undefined
    const journals = this.#journalsOf(path)
    if (journals.length === 0) return undefined
    if (item) return { oldContent: entry.item }

    // A database with stored journals has left its path.
    const identity = identityOf(entry.item, entry.stat)
    identities.add(identity)
    this.#vacated.set(path, entry.item)
    this.#noteDeparture(identity, { path, journals })
    return undefined
  }

  #noteDeparture(identity: string, departure: Departure): void {
    const other = this.#departed.get(identity)
    const isUnique = other === undefined || other?.path === departure.path
    this.#departed.set(identity, isUnique ? departure : null)
  }

  #journalsOf(database: string): IndexEntry[] {
    return journalPaths(database)
      .flatMap((path) => this.#deps.index.get(path) ?? [])
      .filter(({ tag, item }) => tag !== undefined && item.type === 'file')
  }

  async #editsForRename(from: Departure, to: string): Promise<Edit[]> {
    const { index, databases } = this.#deps
    const edits: Edit[] = []
    for (const journal of from.journals) {
      const path = to + journal.path.slice(from.path.length)
      if (index.get(path)) continue

      const { removal, addition } = moveEdits(journal, path)
      if (isSkipped(journal)) {
        if (index.get(journal.path)?.tag === journal.tag) edits.push(removal, addition)
      } else if (!hasPages(journal) && (await databases.isJournal(path))) {
        // This journal is on disk because it was received before its database. The scan reports the deletion of its old
        // path but skips the new one, so add only the new entry.
        edits.push(addition)
      }
    }
    return edits
  }

  /**
   * The edits that move journals away from an overwritten database, since SQLite would apply their old pages to the new
   * content. `item`: the old content, which is kept beside them.
   */
  async #editsForOverwrite(path: string, item: Item | undefined): Promise<Edit[]> {
    const { databases, clock } = this.#deps
    const name = nameBeside(nameOf(path), `with its journal, ${timeInName(clock.nowMs())}`)
    const copy = pathIn(parentOf(path), name)

    const edits: Edit[] = []
    for (const journal of this.#journalsOf(path).filter(hasPages)) {
      if (isSkipped(journal)) {
        const { removal, addition } = moveEdits(journal, copy + journal.path.slice(path.length))
        edits.push(removal, addition)
      } else if (await databases.isJournal(journal.path)) {
        // This journal is on disk, so the database's new content includes its commits. Delete its entry.
        edits.push({ path: journal.path, before: journal.tag, now: undefined })
      }
    }

    const hasMovedJournal = edits.some(({ now }) => now)
    if (item && hasMovedJournal) edits.unshift({ path: copy, before: undefined, now: item })
    return edits
  }
}

function moveEdits({ path, tag, item }: IndexEntry, to: string): { removal: Edit; addition: Edit } {
  return {
    removal: { path, before: tag, now: undefined },
    addition: { path: to, before: undefined, now: item, from: { path, tag: tag! } },
  }
}

type FileItem = Extract<Item, { type: 'file' }>

function isDatabaseLike(item: Item | undefined): item is FileItem {
  return item?.type === 'file' && hasDatabaseSize(item)
}

/**
 * Identifies a database across a rename. It includes the fingerprint, because databases whose data is still all in
 * their logs often have equal content.
 */
function identityOf({ cid }: FileItem, { fingerprint }: FileStat): string {
  return `${cid} ${fingerprint}`
}

/** True for a journal that is indexed but was not written to the disk. */
function isSkipped({ losses }: IndexEntry): boolean {
  return losses?.includes('journal') ?? false
}

function hasPages({ path, item }: IndexEntry): boolean {
  return !path.endsWith('-shm') && item.type === 'file' && item.sizeBytes > walHeaderBytes
}
