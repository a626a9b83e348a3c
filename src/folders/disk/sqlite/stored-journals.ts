// Handles *stored journals*: SQLite journals (such as `app.db-wal`) that are entries of the shared folder, because they
// were uploaded, or shared by potluck 0.1. They are normally not written to disk, so a scan cannot see them change:
// - If their database is renamed, they are renamed with it.
// - If it is overwritten, they are kept under another name, with a copy of its old content.
//
// In the `Read` of a scanned path, `item` is its new content, and is undefined if the file is gone. `inspected.entry`
// is its index entry, which still describes the old content.
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { nameBeside, timeInName } from '../../map/conflict-names.ts'
import type { Edit, Item } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Read } from '../scan/reading.ts'
import { DatabaseRenames, type Departure } from './database-renames.ts'
import type { Databases } from './databases.ts'
import { hasDatabaseSize, journalPaths } from './journals.ts'
import { walHeaderBytes } from './wal.ts'

interface StoredJournalsDeps {
  index: FileIndex
  databases: Databases
  clock: Clock
}

/** A path has new content, to which its stored journals do not belong. */
interface Overwrite {
  /** The database that they do belong to. Undefined if it had left the path before. */
  oldContent: Item | undefined
}

export class StoredJournals {
  readonly #deps: StoredJournalsDeps
  readonly #renames = new DatabaseRenames()
  /** By path, the content of a database that has gone and left its journals in the folder. */
  readonly #lastContentAt = new Lru<string, Item>(diskLimits.databaseMovesKept)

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

    for (const read of edited.filter(hasOtherContent)) {
      const arrived = this.#noteArrival(read)
      if (arrived) identities.add(arrived)

      const departed = this.#noteDeparture(read)
      if (departed) identities.add(departed)

      const overwrite = this.#overwriteBy(read)
      if (overwrite) edits.push(...(await this.#editsForOverwrite(read.inspected.path, overwrite.oldContent)))
    }

    // Match the two halves of each rename.
    const writtenPaths = new Set(edited.filter(({ item }) => item).map(({ inspected }) => inspected.path))
    for (const identity of identities) {
      const rename = this.#renames.find(identity)
      if (!rename) continue
      const { from, to } = rename

      // The arrival may be from an earlier batch, and the file may have left that path since.
      const isStillThere = writtenPaths.has(to) || this.#deps.index.get(to)
      if (!isStillThere) continue

      edits.push(...(await this.#editsForRename(from, to)))
      this.#renames.forget(identity)
    }

    return edits
  }

  /** If the path now has a file that may be a database, remembers that and returns its identity. */
  #noteArrival({ inspected: { path, diskStat }, item }: Read): string | undefined {
    if (diskStat === undefined || !isDatabaseLike(item)) return undefined

    const identity = identityOf(item, diskStat)
    this.#renames.noteArrival(identity, path)
    return identity
  }

  /** If a database with stored journals has left the path, remembers that and returns its identity. */
  #noteDeparture({ inspected: { path, entry }, item }: Read): string | undefined {
    const isGone = !item
    if (!isGone || !entry || !isDatabaseLike(entry.item)) return undefined

    const journals = this.#journalsOf(path)
    if (journals.length === 0) return undefined

    const identity = identityOf(entry.item, entry.stat)
    this.#lastContentAt.set(path, entry.item)
    this.#renames.noteDeparture(identity, { path, journals })
    return identity
  }

  #overwriteBy({ inspected: { path, entry }, item }: Read): Overwrite | undefined {
    if (!item) return undefined

    if (entry) {
      const hasStoredJournals = isDatabaseLike(entry.item) && this.#journalsOf(path).length > 0
      return hasStoredJournals ? { oldContent: entry.item } : undefined
    }

    // A new file must not get the journals that another database has left at its path.
    const previousContent = this.#lastContentAt.get(path)
    if (!previousContent || isSameContent(previousContent, item)) return undefined
    return { oldContent: undefined }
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
      const path = pathBeside(journal, { from: from.path, to })
      if (index.get(path)) continue

      const { removal, addition } = moveEdits(journal, path)
      if (isNotOnDisk(journal)) {
        // This journal exists only in the shared folder. Move its entry, unless that has changed since the departure.
        const isUnchanged = index.get(journal.path)?.tag === journal.tag
        if (isUnchanged) edits.push(removal, addition)
      } else if (!hasPages(journal) && (await databases.isJournal(path))) {
        // This journal is on disk because it was received before its database. The scan reports the deletion of its old
        // path but skips the new one, so add only the new entry. A journal with pages needs none: the database's
        // content, as read from this disk, includes its commits.
        edits.push(addition)
      }
    }
    return edits
  }

  /**
   * The edits that move journals away from an overwritten database, since SQLite would apply their old pages to the new
   * content. `oldContent` is kept beside them.
   */
  async #editsForOverwrite(path: string, oldContent: Item | undefined): Promise<Edit[]> {
    const { databases, clock } = this.#deps
    const name = nameBeside(nameOf(path), `with its journal, ${timeInName(clock.nowMs())}`)
    const copy = pathIn(parentOf(path), name)

    const edits: Edit[] = []
    for (const journal of this.#journalsOf(path).filter(hasPages)) {
      if (isNotOnDisk(journal)) {
        const { removal, addition } = moveEdits(journal, pathBeside(journal, { from: path, to: copy }))
        edits.push(removal, addition)
      } else if (await databases.isJournal(journal.path)) {
        // This journal is on disk, so the database's new content includes its commits. Delete its entry.
        edits.push({ path: journal.path, before: journal.tag, now: undefined })
      }
    }

    // An edit without `now` is a deletion. The others add a journal at its new path.
    const hasMovedJournal = edits.some(({ now }) => now)
    if (oldContent && hasMovedJournal) edits.unshift({ path: copy, before: undefined, now: oldContent })
    return edits
  }
}

/** False if the path still has its indexed content, as when only its mode or time has changed. */
function hasOtherContent({ inspected: { entry }, item }: Read): boolean {
  return !entry || !item || !isSameContent(entry.item, item)
}

/** A journal's path after its database has moved: `a.db-wal` becomes `b.db-wal` if `a.db` moves to `b.db`. */
function pathBeside(journal: IndexEntry, { from, to }: { from: string; to: string }): string {
  const suffix = journal.path.slice(from.length)
  return to + suffix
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
function isNotOnDisk({ losses }: IndexEntry): boolean {
  return losses?.includes('journal') ?? false
}

/** True if a journal holds database pages. A `-shm` file is only an index, and an empty log has at most a header. */
function hasPages({ path, item }: IndexEntry): boolean {
  return !path.endsWith('-shm') && item.type === 'file' && item.sizeBytes > walHeaderBytes
}
