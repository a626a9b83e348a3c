// Reads SQLite databases in a folder. A journal is valid only beside the exact database file that it was written for,
// so a scan never shares journals. A database is shared as one file that includes the commits in its write-ahead log.
import { codeOf } from '../../../base/errors.ts'
import { Turns } from '../../../base/turns.ts'
import type { AddRun } from '../../../content/files/add/add-run.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { FileLayout } from '../../../content/files/unixfs/layout.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { parseTag } from '../../map/tags.ts'
import { hasSameBytes } from '../decide.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { databaseOf, type Examined, hasDatabaseSize, isHotJournal, isJournalOf, journalPaths } from './journals.ts'
import { checkpointed, indexWal, walHeaderBytes } from './wal.ts'

/**
 * Serializes reads of a database with its log. Each read holds two of the process's limited file slots, so many
 * concurrent ones could deadlock.
 */
const snapshotLock = new Turns()

/**
 * A log cannot belong to its database if it claims more than this many times the pages that both files hold. Some
 * excess is normal, because free pages may be in neither file.
 */
const claimedPagesFactorMax = 1_000

/** The journals beside a database. */
export interface Journals {
  paths: readonly string[]
  /** The write-ahead log, if it may hold commits made on this machine. */
  wal: FileStat | undefined
  /** A transaction has changed the database file and has neither committed nor rolled back. */
  isHot: boolean
}

export const noJournals: Journals = { paths: [], wal: undefined, isHot: false }

interface DatabasesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  /** The writer ID of this disk. */
  writer: string
}

export class Databases {
  readonly #deps: DatabasesDeps

  constructor(deps: DatabasesDeps) {
    this.#deps = deps
  }

  /** True if the path is a SQLite journal. `readFrom` is the temporary path of a file that is still being received. */
  async isJournal(path: string, readFrom = this.#deps.root.at(path)): Promise<boolean> {
    const { files, root } = this.#deps
    const database = databaseOf(path)
    if (database === undefined) return false

    // A path that cannot be examined cannot be read or written either, which is reported.
    const tryStat = (fullPath: string) => files.stat(fullPath).catch(() => undefined)
    const [journalStat, databaseStat] = await Promise.all([tryStat(readFrom), tryStat(root.at(database))])
    if (journalStat && journalStat.kind !== 'file') return false

    return await isJournalOf(this.#examined(readFrom, journalStat), this.#examined(root.at(database), databaseStat))
  }

  /** A file's size, and a way to read its header if that is needed. Undefined for anything but a regular file. */
  #examined(fullPath: string, stat: FileStat | undefined): Examined | undefined {
    if (stat?.kind !== 'file') return undefined
    return { sizeBytes: stat.sizeBytes, header: () => this.#header(fullPath) }
  }

  /** The journals of each database that has any. */
  async journalsOf(databases: readonly string[]): Promise<Map<string, Journals>> {
    const { files, root } = this.#deps
    const paths = databases.flatMap(journalPaths)
    const stats = paths.length === 0 ? [] : await files.statAll(paths.map((path) => root.at(path)))

    const journalsByDatabase = new Map<string, Journals>()
    for (const [at, path] of paths.entries()) {
      const diskStat = stats[at]
      if (!diskStat || diskStat instanceof Error || !(await this.isJournal(path))) continue

      const database = databaseOf(path)!
      const journals = journalsByDatabase.get(database) ?? { ...noJournals }
      journalsByDatabase.set(database, journals)

      journals.paths = [...journals.paths, path]
      if (this.#mayHaveLocalCommits(path, diskStat)) journals.wal = diskStat
      if (path.endsWith('-journal')) journals.isHot = isHotJournal(await this.#header(root.at(path)))
    }

    return journalsByDatabase
  }

  /** True for a write-ahead log that may hold commits made on this machine. */
  #mayHaveLocalCommits(path: string, diskStat: FileStat): boolean {
    const isLogWithContent = path.endsWith('-wal') && diskStat.sizeBytes > walHeaderBytes
    return isLogWithContent && !this.#isForeign(path, diskStat)
  }

  /**
   * The databases whose files may have uncommitted pages although no journal shows it, as with `journal_mode=MEMORY` or
   * `OFF`. The result is valid while a file's stat is unchanged.
   */
  async inTransaction(all: readonly { path: string; diskStat: FileStat | undefined }[]): Promise<Set<string>> {
    const { files, root } = this.#deps
    const possibleDatabases = all.filter(
      ({ diskStat }) => diskStat?.kind === 'file' && diskStat.sizeBytes > 0 && hasDatabaseSize(diskStat),
    )
    const locked = await files.lockedBySqlite(possibleDatabases.map(({ path }) => root.at(path)))

    const inTransaction = new Set<string>()
    for (const { path, diskStat } of possibleDatabases) {
      const fullPath = root.at(path)
      if (!locked.has(fullPath)) continue

      // With a write-ahead log, uncommitted pages go to the log and not to the database file.
      const [wal, journal] = await files.statAll([`${fullPath}-wal`, `${fullPath}-journal`])
      if (wal) continue

      // A lock alone does not prove a transaction. With `locking_mode=EXCLUSIVE`, SQLite keeps the lock and the journal
      // between transactions, and each commit clears the journal's header. A journal that is at least as new as the
      // database therefore indicates a commit.
      const hasCommitted = journal && !(journal instanceof Error) && journal.mtimeMs >= diskStat!.mtimeMs
      if (!hasCommitted) inTransaction.add(path)
    }
    return inTransaction
  }

  /**
   * Adds the file that `stat` describes, with the commits of its log, if any. Throws FILE_CHANGED and read errors. The
   * result is valid only if the file still has that stat afterwards: a checkpoint or a transaction may have begun.
   */
  async add(run: AddRun, path: string, stat: FileStat): Promise<Part> {
    const { files, root } = this.#deps
    const fullPath = root.at(path)

    // `withJournal` sets `stat.journal` for a database that has a write-ahead log.
    const hasLog = stat.journal !== undefined
    const snapshot = hasLog ? await snapshotLock.run(() => this.#snapshot(run, fullPath, stat)) : undefined
    return snapshot ?? (await files.add(run, fullPath))
  }

  /** Adds the database as a checkpoint would leave it. Undefined if its log has no commit. */
  async #snapshot(run: AddRun, fullPath: string, { sizeBytes }: FileStat): Promise<Part | undefined> {
    const { files } = this.#deps
    await using database = await files.open(fullPath)
    await using wal = await files.open(`${fullPath}-wal`)

    const header = await wal.read(0, walHeaderBytes)
    const walIndex = await indexWal(wal, header)
    if (!walIndex) return undefined

    const storedPages = sizeBytes / walIndex.pageBytes + walIndex.offsets.size
    if (walIndex.pages > claimedPagesFactorMax * storedPages)
      throw new FilesError('DISK_FAILED', `'${fullPath}-wal' does not belong to its database`)

    const layout = new FileLayout(run.profile)
    for await (const chunk of checkpointed({ database, wal }, walIndex, run.profile.chunkBytes)) {
      // The chunk combines two files, so it has no offset of its own in either. 0 is a placeholder.
      const leaf = await run.putLeaf(chunk, 0, fullPath)
      await run.putAll(layout.add(leaf))
    }

    // SQLite changes the log's header before it overwrites frames, so an equal header proves a consistent read.
    if (Buffer.compare(header, await wal.read(0, walHeaderBytes)) !== 0) throw changedWhileRead(fullPath)

    const finished = layout.finish()
    await run.putAll(finished.done)
    return finished.root
  }

  /**
   * True for a log that potluck 0.1 copied from another machine. It has no local commit, and may not match the
   * database.
   */
  #isForeign(path: string, diskStat: FileStat): boolean {
    const entry = this.#deps.index.get(path)
    if (entry?.tag === undefined || !hasSameBytes(entry.stat, diskStat)) return false

    // A tag lists the writes ("dots") that made a version. Each begins with the ID of its writer.
    const ownPrefix = `${this.#deps.writer}.`
    const hasOwnWrite = [...parseTag(entry.tag).dots].some((dot) => dot.startsWith(ownPrefix))
    return !hasOwnWrite
  }

  /** The first 16 bytes of a file; empty if it is gone or unreadable. */
  async #header(fullPath: string): Promise<Uint8Array> {
    try {
      await using file = await this.#deps.files.open(fullPath)
      return await file.read(0, 16)
    } catch (error) {
      if (codeOf(error) === undefined) throw error
      return new Uint8Array(0)
    }
  }
}

/** The combined stat of a database and its write-ahead log. */
export function withJournal(stat: FileStat, { wal }: Journals): FileStat {
  if (!wal) return stat
  return { ...stat, mtimeMs: Math.max(stat.mtimeMs, wal.mtimeMs), journal: `${wal.fingerprint} ${wal.sizeBytes}` }
}

export function changedWhileRead(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' changed while it was being read`, { retryable: true })
}
