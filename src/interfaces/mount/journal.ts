// Records the changed paths of a mount, so that another process can share them. What is appended survives the end of this process,
// and what is synced survives a power cut.
import { appendFileSync, closeSync, cpSync, existsSync, fsyncSync, openSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { Turns } from '../../base/turns.ts'
import type { Content, Inode, Place } from './inode.ts'
import { encodeLine, journalVersion, type Line, type PathRecord, recordsOf, replay } from './journal-format.ts'
import { mountLimits } from './limits.ts'
import { type Staging, syncPath } from './staging.ts'

const bootFile = '/proc/sys/kernel/random/boot_id'
export const bootId = (): string | undefined =>
  existsSync(bootFile) ? readFileSync(bootFile, 'utf8').trim() : undefined

export interface JournalDeps {
  staging: Staging
  /** Changes with each start of the machine. Undefined where the system does not tell. */
  boot: string | undefined
  changed: ReadonlySet<Place>
  /** All that are open, in use or changed. */
  inodes: () => Iterable<Inode>
}

export class Journal {
  readonly #deps: JournalDeps
  readonly #path: string
  readonly #turns = new Turns()
  /** Undefined while the file lacks something, and must be rewritten before anything is appended. */
  #fd: number | undefined
  #lines = 0
  #syncedLines = 0
  #grownBytes = 0
  /** The file on the disk has synced records, so its successor must be durable too. */
  #isDurable = true

  constructor(deps: JournalDeps) {
    this.#deps = deps
    this.#path = join(deps.staging.directory, 'journal')
  }

  /** If records are damaged, the whole directory is first copied to `damagedCopy`, since their bytes would be deleted as unused. */
  read(damagedCopy: string): ReturnType<typeof replay> {
    const found = replay(existsSync(this.#path) ? readFileSync(this.#path, 'utf8') : '', this.#deps.boot)
    if (found.isDamaged) cpSync(this.#deps.staging.directory, damagedCopy, { recursive: true })
    return found
  }

  /** All of the places or none count after a crash. It never throws, so that files can be deleted on a full disk. */
  append(places: Iterable<Place>): void {
    this.#append({ records: recordsOf(places) })
  }

  /** Throws unless everything that was appended is in the file. */
  async requireWritten(): Promise<void> {
    if (this.#fd === undefined || this.#grownBytes > mountLimits.journalGrowthBytes) await this.compact()
  }

  /** `ifDurable`: only if an earlier state has been synced. */
  sync({ ifDurable = false } = {}): Promise<void> {
    return this.#turns.run(async () => {
      const lines = this.#lines
      if ((ifDurable && !this.#isDurable) || (this.#fd !== undefined && this.#syncedLines === lines)) return
      if (this.#isDurable) {
        await this.#deps.staging.sync(this.#savedSources())
        this.#append({ synced: lines })
      }
      if (!this.#isDurable || this.#fd === undefined) return await this.#rewrite(true)
      const syncedLines = this.#lines === lines + 1 ? this.#lines : lines
      await syncPath(this.#path)
      this.#syncedLines = syncedLines
    })
  }

  /** Drops the records and staged files that are no longer needed. */
  compact(): Promise<void> {
    return this.#turns.run(() => this.#rewrite(this.#isDurable))
  }

  async #rewrite(isDurable: boolean): Promise<void> {
    const { staging, changed, inodes } = this.#deps
    if (isDurable) await staging.sync(this.#savedSources())
    this.#replace(recordsOf(changed), isDurable)
    await staging.removeExcept(sourcesOf([...inodes()].flatMap((one) => [one.content, one.saved, one.closed])))
  }

  #replace(records: PathRecord[], isDurable: boolean): void {
    const { staging, boot } = this.#deps
    const lines: Line[] = [{ version: journalVersion, boot }, ...records.map((record) => ({ records: [record] }))]
    if (isDurable) lines.push({ synced: lines.length })
    this.#close()
    try {
      if (isDurable) staging.syncNow(this.#savedSources())
      this.#fd = openSync(`${this.#path}.new`, 'w', 0o600)
      appendFileSync(this.#fd, lines.map(encodeLine).join(''))
      if (isDurable) fsyncSync(this.#fd)
      renameSync(`${this.#path}.new`, this.#path)
      if (isDurable) staging.syncNow([])
    } catch (error) {
      this.#close()
      throw error
    }
    this.#lines = lines.length
    this.#syncedLines = isDurable ? lines.length : 0
    this.#grownBytes = 0
    this.#isDurable = isDurable && records.length > 0
  }

  #append(line: Line): void {
    if (this.#fd === undefined) return
    const text = encodeLine(line)
    try {
      appendFileSync(this.#fd, text)
      this.#lines++
      this.#grownBytes += text.length
    } catch {
      this.#close()
    }
  }

  #close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
  }

  #savedSources(): Set<string> {
    return sourcesOf([...this.#deps.changed].flatMap(({ inode }) => [inode?.saved, inode?.closed]))
  }
}

export function sourcesOf(contents: readonly (Content | undefined)[]): Set<string> {
  return new Set(contents.flatMap((content) => content?.extents.map(([, , source]) => source) ?? []))
}
