// SQLite databases in a mount. As in a shared directory, SQLite's journals are never shared, because a journal is valid
// only with the exact file that it was written for. While a database has a journal, it is "pinned" (unrelated to the
// cluster's pins): the mount neither shares it nor shows newer versions of it. Afterwards it is shared as one file that
// includes the commits of its write-ahead log.
//
// A `Place` is a path that is open or changed in the mount. `overlay.hold` keeps one from changing underneath while it
// is used. A journal is "hot" if its transaction has changed the database and has not ended.

import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import {
  databaseOf,
  type Examined,
  hasDatabaseSize,
  inTransactionText,
  isHotJournal,
  isJournalOf,
  journalPaths,
} from '../../folders/disk/sqlite/journals.ts'
import { walHeaderBytes } from '../../folders/disk/sqlite/wal.ts'
import type { ContentReader } from './content-reader.ts'
import type { EntryCache } from './entry-cache.ts'
import type { Content, Place } from './inode.ts'
import type { MountJournal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import type { StagedFiles } from './staging.ts'
import { mergedWithLog, removeJournals, replaceContent } from './wal-merge.ts'

interface DatabasesDeps {
  clock: Clock
  entries: EntryCache
  overlay: Overlay
  journal: MountJournal
  staging: StagedFiles
  local: LocalFiles
  contents: ContentReader
}

export class MountDatabases {
  readonly #deps: DatabasesDeps
  /**
   * When each file that could be a database, judging by its size, was last written. A program that has just copied a
   * database into the mount may copy its write-ahead log next, which must then be merged into it.
   */
  readonly #writtenAtMs = new Lru<string, number>(mountLimits.pageEntries)

  constructor(deps: DatabasesDeps) {
    this.#deps = deps
  }

  /**
   * Call this when a program opens a path for writing. If the path is an SQLite journal whose database is also open for
   * writing, the database is pinned.
   */
  opened(path: string): void {
    const database = this.#databaseAt(path)
    if (database?.inode?.writers) this.#pin(database)
  }

  /**
   * Pins the database of each write-ahead log that an earlier process staged, because potluck 0.3.0 did not pin them.
   * If another machine has since changed the database or its shared log, the staged log no longer matches, and stays
   * local.
   */
  async pinInherited(): Promise<void> {
    const { overlay, entries } = this.#deps
    for (const { path, inode, before: baseTag } of [...overlay.changed]) {
      if (inode?.type !== 'file' || !isLogWithPages(path, inode.content)) continue

      using holds = new DisposableStack()
      const database = await overlay.hold(databaseOf(path)!, holds)
      if (database.inode?.type !== 'file' || !hasDatabaseSize(database.inode.content)) continue

      // `baseTag` identifies the shared version on which the staged log is based, and is null if there was none.
      const sharedLog = await entries.lookup(path)
      const isSharedLogUnchanged = (sharedLog?.tag ?? null) === baseTag
      const isLogUpToDate = isSharedLogUnchanged && database.inode.mtimeMs <= inode.mtimeMs
      if (isLogUpToDate) this.#pin(database)
    }
  }

  /** True for a pinned database and for its journals, which must not be shared yet. */
  isHeldBack({ path, inode, isPinned }: Place): boolean {
    return isPinned === true || (inode !== undefined && this.#databaseAt(path)?.isPinned === true)
  }

  async isJournal(path: string, content: Content): Promise<boolean> {
    const database = databaseOf(path)
    if (database === undefined) return false

    using holds = new DisposableStack()
    const { inode } = await this.#deps.overlay.hold(database, holds)
    const examinedDatabase = inode?.type === 'file' ? this.#examined(inode.content) : undefined
    return await isJournalOf(this.#examined(content), examinedDatabase)
  }

  /**
   * Merges and removes the journals of databases that are no longer in use, and passes the changed places to
   * `onChanged`. Returns a message if an unfinished transaction blocks a database.
   */
  async settle(onChanged: (places: Place[]) => void): Promise<string | undefined> {
    let why: string | undefined
    for (const path of this.#dueDatabases()) {
      const outcome = await this.#mergeJournals(path, onChanged)
      if (outcome === 'blocked') why ??= `'${path}': ${inTransactionText}`
    }

    return why
  }

  /** The paths of the databases that may have journals to merge. Also updates `#writtenAtMs`. */
  #dueDatabases(): Set<string> {
    const { overlay, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const paths = new Set<string>()

    for (const { path, inode, isPinned } of overlay.changed) {
      // The changed path may be a database. Its content is `stored` once the folder has exactly these bytes.
      const isWritten = inode?.type === 'file' && !inode.content.stored && hasDatabaseSize(inode.content)
      if (isWritten) this.#writtenAtMs.set(path, nowMs)
      if (isPinned || (isWritten && this.#hasJournal(path))) paths.add(path)

      // Or it may be a journal that was copied in after its database.
      const database = inode && databaseOf(path)
      if (database && this.#wasWrittenRecently(database, nowMs)) paths.add(database)
    }

    return paths
  }

  #wasWrittenRecently(database: string, nowMs: number): boolean {
    const writtenAtMs = this.#writtenAtMs.get(database)
    return writtenAtMs !== undefined && nowMs - writtenAtMs < mountLimits.databaseCopyMs
  }

  #hasJournal(database: string): boolean {
    const { overlay, local } = this.#deps
    return journalPaths(database).some((path) => overlay.placeAt(path)?.inode ?? local.entryAt(path))
  }

  /**
   * Merges one database's write-ahead log into it, removes its journals and unpins it. Does nothing while they are in
   * use. If an interrupted transaction has left a hot journal, the database is blocked, and is pinned instead.
   */
  async #mergeJournals(path: string, onChanged: (places: Place[]) => void): Promise<'merged' | 'in use' | 'blocked'> {
    const { overlay } = this.#deps
    using holds = new DisposableStack()
    const places: Place[] = []
    for (const placePath of [path, ...journalPaths(path)]) places.push(await overlay.hold(placePath, holds))
    const [database, wal, sharedMemory, rollbackJournal] = places as [Place, Place, Place, Place]
    const journals = [wal, sharedMemory, rollbackJournal]

    // Programs keep running during the reads below, so this is checked again before anything is changed.
    const initialContents = places.map(({ inode }) => inode?.content)
    const isInUse = (): boolean =>
      Boolean(database.inode?.writers) ||
      journals.some(({ inode }) => inode?.handles) ||
      places.some(({ inode }, at) => inode?.content !== initialContents[at])
    if (isInUse()) return 'in use'

    const headers = await this.#headersOf(journals, database)
    if (headers.values().some(isHotJournal)) {
      if (isInUse()) return 'in use'
      this.#pin(database)
      return 'blocked'
    }

    const log = headers.has(wal) ? wal.inode : undefined
    const merged = log && (await mergedWithLog(this.#deps, database.inode!.content, log.content))
    if (isInUse()) return 'in use'

    this.#unpin(database)
    if (merged) replaceContent(database.inode!, merged, log.mtimeMs)

    // The database now has every commit, so its journals can be removed.
    const removed = removeJournals(headers)
    if (removed.length > 0) onChanged(merged ? [database, ...removed] : removed)

    return 'merged'
  }

  /** Reads the header of each of these files that really is a journal of the database. */
  async #headersOf(journals: readonly Place[], database: Place): Promise<Map<Place, Uint8Array>> {
    const headers = new Map<Place, Uint8Array>()
    if (database.inode?.type !== 'file') return headers

    for (const place of journals) {
      if (place.inode?.type !== 'file') continue
      const { content } = place.inode
      if (await this.isJournal(place.path, content)) headers.set(place, await this.#examined(content).header())
    }
    return headers
  }

  #pin(place: Place): void {
    if (place.isPinned) return

    place.isPinned = true
    this.#deps.overlay.settle(place)
    // This is the mount's own journal, not SQLite's. It keeps the pin across a restart.
    this.#deps.journal.append([place])
  }

  #unpin(place: Place): void {
    if (!place.isPinned) return

    place.isPinned = undefined
    this.#deps.overlay.settle(place)
  }

  #databaseAt(path: string): Place | undefined {
    const database = databaseOf(path)
    return database === undefined ? undefined : this.#deps.overlay.placeAt(database)
  }

  #examined(content: Content): Examined {
    return { sizeBytes: content.sizeBytes, header: () => this.#deps.contents.bytes(content, 0, 16) }
  }
}

/** True for a write-ahead log that is longer than its header, and so may have commits that its database lacks. */
export function isLogWithPages(path: string, { sizeBytes }: Pick<Content, 'sizeBytes'>): boolean {
  return path === `${databaseOf(path)}-wal` && sizeBytes > walHeaderBytes
}
