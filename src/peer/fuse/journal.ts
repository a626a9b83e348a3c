// Records the changed paths of a mount, so that the next mount process can share them after a crash. Appended records
// survive the end of this process, and synced records survive a power cut. The bytes of changed files are in separate
// "staged" files, which must be durable before the records that refer to them.
//
// The file has a header line, lines with records, and markers. The marker `{ synced: n }` says that the staged bytes of
// the first n lines are durable.
import { appendFileSync, closeSync, cpSync, existsSync, fsyncSync, openSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { Turns } from '../../base/turns.ts'
import type { Content, Inode, Place } from './inode.ts'
import { encodeLine, journalVersion, type Line, type PathRecord, recordsOf, replay } from './journal-format.ts'
import { mountLimits } from './limits.ts'
import { type StagedFiles, syncPath } from './staging.ts'

const bootFile = '/proc/sys/kernel/random/boot_id'
export const bootId = (): string | undefined =>
  existsSync(bootFile) ? readFileSync(bootFile, 'utf8').trim() : undefined

export interface JournalDeps {
  staging: StagedFiles
  /** The boot ID, which changes at each start of the machine. Undefined if the system provides none. */
  boot: string | undefined
  changed: ReadonlySet<Place>
  /** All inodes that are open, in use or changed. */
  inodes: () => Iterable<Inode>
}

export class MountJournal {
  readonly #deps: JournalDeps
  readonly #path: string
  readonly #turns = new Turns()
  /** Undefined at the start and after a failed write. The file must then be rewritten before anything is appended. */
  #fd: number | undefined
  #lineCount = 0
  #syncedLineCount = 0
  /** The bytes that were appended since the file was last rewritten. */
  #grownBytes = 0
  /**
   * True if the file may have synced records, as one left by an earlier process may. A rewritten file must then be
   * synced before it replaces this one.
   */
  #mayHaveSyncedRecords = true

  constructor(deps: JournalDeps) {
    this.#deps = deps
    this.#path = join(deps.staging.directory, 'journal')
  }

  /**
   * Replays the journal. If journal records are damaged, it copies the staging directory to `damagedCopy`, because the
   * files that they referred to will be deleted as unused.
   */
  read(damagedCopy: string): ReturnType<typeof replay> {
    const found = replay(existsSync(this.#path) ? readFileSync(this.#path, 'utf8') : '', this.#deps.boot)
    if (found.isDamaged) cpSync(this.#deps.staging.directory, damagedCopy, { recursive: true })
    return found
  }

  /** Records the places atomically. It never throws, so that files can be deleted on a full disk. */
  append(places: Iterable<Place>): void {
    this.#append({ records: recordsOf(places) })
  }

  /** Rewrites the journal if an append has failed or the file has grown too much. Throws if the rewrite fails. */
  async requireWritten(): Promise<void> {
    if (this.#fd === undefined || this.#grownBytes > mountLimits.journalGrowthBytes) await this.compact()
  }

  /**
   * Makes the records and their staged bytes durable. With `ifDurable`, does nothing unless the journal file may
   * already contain synced records.
   */
  sync({ ifDurable = false } = {}): Promise<void> {
    return this.#turns.run(async () => {
      if (ifDurable && !this.#mayHaveSyncedRecords) return

      const lineCountBefore = this.#lineCount
      const isSynced = this.#fd !== undefined && this.#syncedLineCount === lineCountBefore
      if (isSynced) return

      if (!this.#mayHaveSyncedRecords) return await this.#rewrite({ isDurable: true })

      // A file that has synced records only needs a new marker. More records may be appended during this `await`.
      await this.#deps.staging.sync(this.#savedSources())
      const hasNewRecords = this.#lineCount !== lineCountBefore
      const isMarkerWritten = this.#append({ synced: lineCountBefore })
      if (!isMarkerWritten) return await this.#rewrite({ isDurable: true })

      // The marker does not cover new records. Without any, the whole file is synced, including the marker's own line.
      const syncedLineCount = hasNewRecords ? lineCountBefore : this.#lineCount
      await syncPath(this.#path)
      this.#syncedLineCount = syncedLineCount
    })
  }

  /** Drops the records and staged files that are no longer needed. */
  compact(): Promise<void> {
    return this.#turns.run(() => this.#rewrite({ isDurable: this.#mayHaveSyncedRecords }))
  }

  async #rewrite({ isDurable }: { isDurable: boolean }): Promise<void> {
    const { staging, changed, inodes } = this.#deps
    // Sync most staged bytes without blocking. `#replace` syncs those that are written in the meantime.
    if (isDurable) await staging.sync(this.#savedSources())
    this.#replace(recordsOf(changed), { isDurable })

    // An inode needs the staged files of its current content, and of its content at the last flush and the last close.
    const contents = [...inodes()].flatMap(({ content, saved, closed }) => [content, saved, closed])
    await staging.removeExcept(sourcesOf(contents))
  }

  /** Replaces the journal file. It is synchronous, so that nothing can change in between. */
  #replace(records: PathRecord[], { isDurable }: { isDurable: boolean }): void {
    const header = { version: journalVersion, boot: this.#deps.boot }
    const lines: Line[] = [header, ...records.map((record) => ({ records: [record] }))]
    if (isDurable) lines.push({ synced: lines.length })

    this.#close()
    try {
      if (isDurable) this.#writeFileDurably(lines)
      else this.#writeFile(lines)
    } catch (error) {
      this.#close()
      throw error
    }

    this.#lineCount = lines.length
    this.#syncedLineCount = isDurable ? lines.length : 0
    this.#grownBytes = 0
    this.#mayHaveSyncedRecords = isDurable && records.length > 0
  }

  #writeFile(lines: readonly Line[]): void {
    this.#beginNewFile(lines)
    renameSync(`${this.#path}.new`, this.#path)
  }

  #writeFileDurably(lines: readonly Line[]): void {
    const { staging } = this.#deps
    staging.syncNow(this.#savedSources())

    const fd = this.#beginNewFile(lines)
    fsyncSync(fd)

    renameSync(`${this.#path}.new`, this.#path)
    // Without names, this syncs only the directory, and so the rename.
    staging.syncNow([])
  }

  /** Writes the lines to a new file beside the journal, and keeps that file open for appending. */
  #beginNewFile(lines: readonly Line[]): number {
    this.#fd = openSync(`${this.#path}.new`, 'w', 0o600)
    appendFileSync(this.#fd, lines.map(encodeLine).join(''))
    return this.#fd
  }

  /** Returns false if the line was not written. */
  #append(line: Line): boolean {
    if (this.#fd === undefined) return false

    const text = encodeLine(line)
    try {
      appendFileSync(this.#fd, text)
      this.#lineCount++
      this.#grownBytes += text.length
      return true
    } catch {
      this.#close()
      return false
    }
  }

  #close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
  }

  /** The sources that the journal's records refer to: those of each changed file at its last flush and last close. */
  #savedSources(): Set<string> {
    return sourcesOf([...this.#deps.changed].flatMap(({ inode }) => [inode?.saved, inode?.closed]))
  }
}

/** Content is a list of extents (byte ranges), and each names the *source* of its bytes, such as a staged file. */
export function sourcesOf(contents: readonly (Content | undefined)[]): Set<string> {
  return new Set(contents.flatMap((content) => content?.extents.map(([, , source]) => source) ?? []))
}
