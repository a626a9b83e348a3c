// SQLite databases in a mount. As in a shared directory, journals never travel: a journal is valid only beside the exact file that it
// was written for. A database keeps its version while it has one, and is shared as one file with the commits of its log.

import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import {
  databaseOf,
  type Examined,
  hasDatabaseSize,
  hasJournalMagic,
  inTransactionText,
  isCleared,
  isHotJournal,
  isJournalOf,
  journalPaths,
} from '../../folders/disk/sqlite/journals.ts'
import { indexWal, walHeaderBytes } from '../../folders/disk/sqlite/wal.ts'
import type { ContentReader } from './content-reader.ts'
import type { EntryCache } from './entry-cache.ts'
import { overwrite, within } from './extents.ts'
import { type Content, type Inode, type Place, setInode } from './inode.ts'
import type { Journal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import type { Staging } from './staging.ts'

interface DatabasesDeps {
  clock: Clock
  entries: EntryCache
  overlay: Overlay
  journal: Journal
  staging: Staging
  local: LocalFiles
  contents: ContentReader
}

export class Databases {
  readonly #deps: DatabasesDeps
  /** When files of a database's size were last written here. Their logs may still be being copied. */
  readonly #written = new Lru<string, number>(mountLimits.pageEntries)

  constructor(deps: DatabasesDeps) {
    this.#deps = deps
  }

  /** A program has opened this path for writing. */
  opened(path: string): void {
    const database = this.#databaseAt(path)
    if (database?.inode?.writers) this.#pin(database, true)
  }

  /**
   * Pins the databases of the logs that an earlier process has staged: release 0.3.0 did not. If another machine has changed the
   * database or its shared log since, the pages do not fit, and the log stays local.
   */
  async pinInherited(): Promise<void> {
    const { overlay, entries } = this.#deps
    for (const { path, inode, before } of [...overlay.changed]) {
      if (inode?.type !== 'file' || !isLogWithPages(path, inode.content)) continue
      using holds = new DisposableStack()
      const database = await overlay.hold(databaseOf(path)!, holds)
      if (database.inode?.type !== 'file' || !hasDatabaseSize(database.inode.content)) continue
      const isUntouched = ((await entries.lookup(path))?.tag ?? null) === before
      if (isUntouched && database.inode.mtimeMs <= inode.mtimeMs) this.#pin(database, true)
    }
  }

  /** True for a database that has journals, and for those. */
  isHeldBack({ path, inode, isPinned }: Place): boolean {
    return isPinned === true || (inode !== undefined && this.#databaseAt(path)?.isPinned === true)
  }

  async isJournal(path: string, content: Content): Promise<boolean> {
    const database = databaseOf(path)
    if (database === undefined) return false
    using holds = new DisposableStack()
    const { inode } = await this.#deps.overlay.hold(database, holds)
    return await isJournalOf(
      this.#examined(content),
      inode?.type === 'file' ? this.#examined(inode.content) : undefined,
    )
  }

  /** Deals with the journals of databases that no program uses any more. `onChanged` gets what that changes. Returns what hinders one. */
  async settle(onChanged: (places: Place[]) => void): Promise<string | undefined> {
    const { overlay, local, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const paths = new Set<string>()
    for (const { path, inode, isPinned } of overlay.changed) {
      const isWritten = inode?.type === 'file' && !inode.content.stored && hasDatabaseSize(inode.content)
      if (isWritten) this.#written.set(path, nowMs)
      const hasJournal = (): boolean =>
        journalPaths(path).some((one) => overlay.placeAt(one)?.inode ?? local.entryAt(one))
      if (isPinned || (isWritten && hasJournal())) paths.add(path)
      const writtenMs = inode && this.#written.get(databaseOf(path) ?? '')
      if (writtenMs !== undefined && nowMs - writtenMs < mountLimits.databaseCopyMs) paths.add(databaseOf(path)!)
    }
    let why: string | undefined
    for (const path of paths) if (await this.#settle(path, onChanged)) why ??= `'${path}': ${inTransactionText}`
    return why
  }

  /** True if it is in the middle of a transaction that no program is going to end. */
  async #settle(path: string, onChanged: (places: Place[]) => void): Promise<boolean> {
    const { overlay } = this.#deps
    using holds = new DisposableStack()
    const all: Place[] = []
    for (const one of [path, ...journalPaths(path)]) all.push(await overlay.hold(one, holds))
    const [database, ...beside] = all as [Place, Place, Place, Place]
    const before = all.map(({ inode }) => inode?.content)
    const isInUse = (): boolean =>
      Boolean(database.inode?.writers) ||
      beside.some(({ inode }) => inode?.handles) ||
      all.some(({ inode }, at) => inode?.content !== before[at])
    if (isInUse()) return false
    const headers = new Map<Place, Uint8Array>()
    for (const place of database.inode?.type === 'file' ? beside : []) {
      const content = place.inode?.type === 'file' && place.inode.content
      if (content && (await this.isJournal(place.path, content)))
        headers.set(place, await this.#examined(content).header())
    }
    const isHot = headers.values().some(isHotJournal)
    const log = !isHot && headers.has(beside[0]) ? beside[0].inode : undefined
    const content = log && (await this.#withLog(database.inode!.content, log.content))
    if (isInUse()) return false
    this.#pin(database, isHot)
    if (isHot) return true
    if (content) replaceContent(database.inode!, content, log.mtimeMs)
    // What is left has nothing that the database lacks.
    const spent = [...headers].flatMap(([place, header]) => (hasJournalMagic(header) || isCleared(header) ? place : []))
    for (const place of spent) setInode(place, undefined)
    if (spent.length > 0) onChanged([...(content ? [database] : []), ...spent])
    return false
  }

  /** The file that a checkpoint would produce; undefined if the log has no commit. */
  async #withLog(database: Content, log: Content): Promise<Content | undefined> {
    const { contents, staging } = this.#deps
    const read = (offset: number, length: number): Promise<Uint8Array> => contents.bytes(log, offset, length)
    const index = await indexWal({ read }, await read(0, walHeaderBytes))
    if (!index) return undefined
    const { pageBytes, pages, offsets } = index
    const content = { sizeBytes: pages * pageBytes, extents: within(database.extents, 0, pages * pageBytes) }
    const file = staging.create()
    using _ = { [Symbol.dispose]: () => staging.close(file) }
    for (const [page, offset] of [...offsets].filter(([page]) => page <= pages)) {
      const start = (page - 1) * pageBytes
      if (staging.write(file, await read(offset, pageBytes), start) < pageBytes) throw new Error('the disk is full')
      overwrite(content.extents, [start, start + pageBytes, file.name])
    }
    return content
  }

  #pin(place: Place, isPinned: boolean): void {
    if (isPinned === (place.isPinned ?? false)) return
    place.isPinned = isPinned || undefined
    this.#deps.overlay.settle(place)
    if (isPinned) this.#deps.journal.append([place])
  }

  #databaseAt(path: string): Place | undefined {
    const database = databaseOf(path)
    return database === undefined ? undefined : this.#deps.overlay.placeAt(database)
  }

  #examined(content: Content): Examined {
    return { sizeBytes: content.sizeBytes, header: () => this.#deps.contents.bytes(content, 0, 16) }
  }
}

/** Such a log may have commits that its database lacks. */
export function isLogWithPages(path: string, { sizeBytes }: Pick<Content, 'sizeBytes'>): boolean {
  return path === `${databaseOf(path)}-wal` && sizeBytes > walHeaderBytes
}

/** The kernel has not seen this change, so the file counts as untouched. */
function replaceContent(inode: Inode, content: Content, mtimeMs: number): void {
  Object.assign(inode, {
    content,
    saved: content,
    closed: content,
    isTouched: false,
    mtimeMs: Math.max(inode.mtimeMs, mtimeMs),
  })
}
