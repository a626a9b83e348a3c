// SQLite databases in a folder. A journal is valid only beside the exact database file that it was written for, so journals never
// travel. A database is shared as one self-contained file that includes the commits in its write-ahead log.
import { codeOf } from '../../../base/errors.ts'
import { Turns } from '../../../base/turns.ts'
import type { AddRun } from '../../../content/files/add/add-file.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { FileLayout } from '../../../content/files/unixfs/layout.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { parseTag } from '../../map/tags.ts'
import { hasSameBytes } from '../decide.ts'
import type { Memory } from '../index/file-index.ts'
import type { Root } from '../fs/root.ts'
import { databaseOf, hasDatabaseSize, isHotJournal, isJournalOf, journalPaths } from './journals.ts'
import { checkpointed, indexWal, walHeaderBytes } from './wal.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

/** A snapshot holds two files open, and those are rationed for the whole process: many at once could wait for each other. */
const snapshots = new Turns()

/** The journals beside a database. */
export interface Journals {
  paths: readonly string[]
  /** The write-ahead log, if it may hold commits made on this machine. */
  wal: Seen | undefined
  /** A transaction has changed the database file and has neither committed nor rolled back. */
  isHot: boolean
}

export const noJournals: Journals = { paths: [], wal: undefined, isHot: false }

interface DatabasesDeps {
  files: UserFiles
  memory: Memory
  root: Root
  /** The writer ID of this disk. */
  writer: string
}

export class Databases {
  readonly #deps: DatabasesDeps

  constructor(deps: DatabasesDeps) {
    this.#deps = deps
  }

  /** `at` is where its bytes are, if they are still on their way. */
  async isJournal(path: string, at = this.#deps.root.at(path)): Promise<boolean> {
    const { files, root } = this.#deps
    const database = databaseOf(path)
    if (database === undefined) return false
    const [own, base] = await Promise.all([at, root.at(database)].map((each) => files.look(each).catch(() => {})))
    if (own && own.kind !== 'file') return false
    const file = own ? { sizeBytes: own.sizeBytes, header: () => this.#header(at) } : undefined
    const beside =
      base?.kind === 'file' ? { sizeBytes: base.sizeBytes, header: () => this.#header(root.at(database)) } : undefined
    return await isJournalOf(file, beside)
  }

  /** For each of these paths that has any. */
  async journalsOf(databases: readonly string[]): Promise<Map<string, Journals>> {
    const { files, root } = this.#deps
    const paths = databases.flatMap(journalPaths)
    const seen = paths.length === 0 ? [] : await files.lookAll(paths.map((path) => root.at(path)))
    const found = new Map<string, Journals>()
    for (const [at, path] of paths.entries()) {
      const now = seen[at]
      if (!now || now instanceof Error || !(await this.isJournal(path))) continue
      const before = found.get(databaseOf(path)!) ?? noJournals
      const hasFrames = path.endsWith('-wal') && now.sizeBytes > walHeaderBytes && !this.#isForeign(path, now)
      found.set(databaseOf(path)!, {
        paths: [...before.paths, path],
        wal: hasFrames ? now : before.wal,
        isHot: path.endsWith('-journal') && isHotJournal(await this.#header(root.at(path))),
      })
    }
    return found
  }

  /**
   * The databases whose files may have uncommitted pages although no journal says so, as with `journal_mode=MEMORY` or `OFF`. The
   * answer holds for as long as a file stays as it was seen.
   */
  async inTransaction(all: readonly { path: string; now: Seen | undefined }[]): Promise<Set<string>> {
    const { files, root } = this.#deps
    const sized = all.filter(({ now }) => now?.kind === 'file' && now.sizeBytes > 0 && hasDatabaseSize(now))
    const locked = await files.lockedBySqlite(sized.map(({ path }) => root.at(path)))
    const found = new Set<string>()
    for (const { path, now } of sized) {
      const place = root.at(path)
      if (!locked.has(place)) continue
      // With `locking_mode=EXCLUSIVE` the lock outlasts transactions, and so does the journal, whose header each commit clears.
      const [wal, journal] = await files.lookAll([`${place}-wal`, `${place}-journal`])
      const isCleared = journal && !(journal instanceof Error) && journal.mtimeMs >= now!.mtimeMs
      if (!wal && !isCleared) found.add(path)
    }
    return found
  }

  /** Adds a file as `seen`, with the commits of its log if it has one. Throws FILE_CHANGED, and what reading throws. */
  async add(run: AddRun, path: string, seen: Seen): Promise<Part> {
    const { files, root } = this.#deps
    const place = root.at(path)
    const snapshot =
      seen.journal === undefined ? undefined : await snapshots.run(() => this.#snapshot(run, place, seen))
    const part = snapshot ?? (await files.add(run, place))
    if (!hasDatabaseSize(seen)) return part
    // A checkpoint or a transaction may have begun since it was looked at.
    const after = await files.look(place)
    if (!after || !hasSameBytes(seen, after)) throw changed(place)
    return part
  }

  async #snapshot(run: AddRun, place: string, { sizeBytes }: Seen): Promise<Part | undefined> {
    const { files } = this.#deps
    await using database = await files.open(place)
    await using wal = await files.open(`${place}-wal`)
    const header = await wal.read(0, walHeaderBytes)
    const index = await indexWal(wal, header)
    if (!index) return undefined
    // Free pages may be in neither file, but a log that claims far more than both hold is not this database's.
    if (index.pages > 1_000 * (sizeBytes / index.pageBytes + index.offsets.size))
      throw new FilesError('DISK_FAILED', `'${place}-wal' does not belong to its database`)
    const layout = new FileLayout(run.profile)
    for await (const chunk of checkpointed({ database, wal }, index, run.profile.chunkBytes))
      await run.putAll(layout.add(await run.putLeaf(chunk, 0, place)))
    // Frames are overwritten only after the header has got new salts.
    if (Buffer.compare(header, await wal.read(0, walHeaderBytes)) !== 0) throw changed(place)
    const { root, done } = layout.finish()
    await run.putAll(done)
    return root
  }

  /** Release 0.1 copied logs between machines. Such a copy is not a local commit, and may not match the database. */
  #isForeign(path: string, now: Seen): boolean {
    const known = this.#deps.memory.get(path)
    if (known?.tag === undefined || !hasSameBytes(known.seen, now)) return false
    return ![...parseTag(known.tag).dots].some((dot) => dot.startsWith(`${this.#deps.writer}.`))
  }

  /** Empty if the file is gone or unreadable. */
  async #header(place: string): Promise<Uint8Array> {
    try {
      await using file = await this.#deps.files.open(place)
      return await file.read(0, 16)
    } catch (error) {
      if (codeOf(error) === undefined) throw error
      return new Uint8Array(0)
    }
  }
}

/** How a database looks when its log counts as a part of it. */
export function withJournal(seen: Seen, { wal }: Journals): Seen {
  if (!wal) return seen
  return { ...seen, mtimeMs: Math.max(seen.mtimeMs, wal.mtimeMs), journal: `${wal.mark} ${wal.sizeBytes}` }
}

function changed(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' changed while it was being read`, { retryable: true })
}
