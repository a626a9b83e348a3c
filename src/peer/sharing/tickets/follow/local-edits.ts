// Finds the files of a followed directory that were changed on this machine, so that it is not called current. A table
// has each file's size and times from when it was written or last compared, and only a file whose figures have changed
// since is read. Nothing here changes a file.

import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { FollowInfo } from '../../../../api/tickets.ts'
import { useFallback } from '../../../../base/failures.ts'
import { chunksOf } from '../../../../base/parallel.ts'
import type { Setback } from '../../../../base/setbacks.ts'
import { fileIoLimits } from '../../../../content/files/limits.ts'
import { describe, readFolder, type Stats } from '../../../../content/files/system/disk.ts'
import { ownMarkAt } from '../../../../content/files/write/own-file.ts'
import { sha256Text } from '../../../../core/block.ts'
import type { BlockReader, Table, TableOperation } from '../../../../core/ports.ts'
import { counted } from '../../../../core/units.ts'
import type { WatchedDirectories } from './watched.ts'

/** One check looks at this many files on average. The next continues with the others. */
const filesPerCheck = 2_000
const filesAtOnce = 64
const namedInText = 5

/** Of an update (plan.ts). */
interface Versions {
  top: string
  content: BlockReader
  figures: Table
  watched: WatchedDirectories
  signal: AbortSignal
}

interface Change {
  names: readonly string[]
  /** Undefined for a deletion. */
  after: object | undefined
  isRestoration?: boolean
  isBareDirectory?: boolean
}

/** A directory as it was when its files were last compared. */
interface Compared {
  digest: string
  edited: Set<string>
}

interface Listing {
  files: Map<string, Stats>
  directories: string[]
}

const figuresOf = ({ size, mtimeMs, ctimeMs }: Stats): string => `${size} ${mtimeMs} ${ctimeMs}`
const keyOf = (names: readonly string[]): string => sha256Text(names.join('/'), 'hex').slice(0, 32)
const rowOf = (names: readonly string[], text: string): TableOperation => ({
  put: keyOf(names),
  value: Buffer.from(text),
})

/** Symbolic links count as files. An entry that has just gone or cannot be read is left out. */
async function listingOf(directory: string): Promise<Listing> {
  const { entries } = await readFolder(directory)
  const directories = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name)
  const names = entries.filter((entry) => !entry.isDirectory()).map(({ name }) => name)

  const files = new Map<string, Stats>()
  for (const chunk of chunksOf(names.sort(), filesAtOnce)) {
    const all = await Promise.all(chunk.map((name) => describe(join(directory, name)).catch(useFallback)))
    for (const [at, stats] of all.entries()) if (stats) files.set(chunk[at]!, stats)
  }
  return { files, directories }
}

function digestOf({ files }: Listing): string {
  const hash = createHash('sha256')
  for (const [name, stats] of files) hash.update(`${name}/${figuresOf(stats)}/`)
  return hash.digest('base64')
}

export class LocalEdits {
  /** By path, the one that was checked longest ago first. */
  readonly #directories = new Map<string, Compared>()
  /** Negative after a large directory, which the next checks make up for. */
  #filesDue = 0

  /** The first of the files that differ from the followed version. */
  get paths(): string[] {
    return this.#all().slice(0, fileIoLimits.foreignFilesReportedMax)
  }

  /** Undefined if no file differs. */
  get why(): string | undefined {
    const all = this.#all()
    if (all.length === 0) return undefined

    const named = all.slice(0, namedInText).map((path) => JSON.stringify(path))
    const more = all.length > namedInText ? ` and ${all.length - namedInText} more` : ''
    return `${counted(all.length, 'file differs', 'files differ')} here from the source: ${named.join(', ')}${more}`
  }

  /** Has the directories compared again in which a file has changed. */
  async check(watched: WatchedDirectories): Promise<void> {
    this.#filesDue = Math.min(this.#filesDue, 0) + filesPerCheck

    for (const [path, compared] of this.#directories.entries().take(filesPerCheck).toArray()) {
      if (this.#filesDue <= 0) return

      const listing = await listingOf(path).catch(useFallback)
      this.#filesDue -= 1 + (listing?.files.size ?? 0)
      this.#directories.delete(path)
      if (listing && digestOf(listing) === compared.digest) this.#directories.set(path, compared)
      else watched.forget(path)
    }
  }

  /** `expected` has the entries of one directory that the update leaves as they are. */
  async compare(
    { top, content, figures, signal }: Versions,
    above: readonly string[],
    expected: ReadonlyMap<string, CID>,
  ): Promise<void> {
    const directory = join(top, ...above)
    const listing = await listingOf(directory)
    const edited = new Set<string>()
    const rows: TableOperation[] = []

    for (const [name, stats] of listing.files) {
      const cid = expected.get(name)
      if (!cid) continue

      const names = [...above, name]
      const ifEqual = figuresOf(stats)
      const ifEdited = `${ifEqual} is not ${cid}`
      const known = Buffer.from(figures.get(keyOf(names)) ?? []).toString()
      if (known === ifEdited) edited.add(name)
      if (known === ifEqual || known === ifEdited) continue

      const isEqual = (await ownMarkAt(content, join(directory, name), [{ cid }], { signal })) !== undefined
      if (!isEqual) edited.add(name)
      rows.push(rowOf(names, isEqual ? ifEqual : ifEdited))
    }

    await save(figures, rows)
    this.#directories.set(directory, { digest: digestOf(listing), edited })
  }

  /** Call after the changes were applied, which began at `sinceMs`. */
  async noteApplied(versions: Versions, changes: readonly Change[], sinceMs: number): Promise<void> {
    const rows: TableOperation[] = []

    // A file that was modified since may have been edited already, so it is left to a comparison.
    const note = (names: readonly string[], stats: Stats | undefined): void => {
      rows.push(stats && stats.mtimeMs < sinceMs ? rowOf(names, figuresOf(stats)) : { delete: keyOf(names) })
    }
    const noteBelow = async (names: readonly string[]): Promise<void> => {
      const directory = join(versions.top, ...names)
      const listing = await listingOf(directory).catch(useFallback)
      this.#directories.delete(directory)
      versions.watched.forget(directory)

      for (const [name, stats] of listing?.files ?? []) note([...names, name], stats)
      await save(versions.figures, rows.splice(0))
      for (const name of listing?.directories ?? []) await noteBelow([...names, name])
    }

    for (const { names, after, isBareDirectory, isRestoration } of changes) {
      const path = join(versions.top, ...names)
      const stats = after && (await describe(path).catch(useFallback))
      // A restoration gives way to a file that a program has put there meanwhile.
      if (!stats?.isDirectory()) note(names, isRestoration ? undefined : stats)
      else if (!isBareDirectory) await noteBelow(names)

      this.#directories.get(dirname(path))?.edited.delete(names.at(-1)!)
    }
    await save(versions.figures, rows)
  }

  #all(): string[] {
    return [...this.#directories].flatMap(([directory, { edited }]) => [...edited].map((name) => join(directory, name)))
  }
}

/** What a follow at `top` reports in place of `current`. Undefined if no file differs. */
export function reportOf(
  { why, paths }: LocalEdits,
  top: string,
): { standing: Pick<FollowInfo, 'state' | 'why' | 'edited'>; setback: Setback } | undefined {
  if (why === undefined) return undefined

  const setback: Setback = {
    subject: `follow ${top}`,
    what: `in the followed directory ${top}, ${why}`,
    mend: 'they are never overwritten; move or delete one to get it again from the source',
    summary: 'a followed directory has files that were changed on this machine',
    cause: 'local',
  }
  return { standing: { state: 'edited', why, edited: paths }, setback }
}

/** A lost row only costs a comparison. */
async function save(figures: Table, rows: TableOperation[]): Promise<void> {
  if (rows.length > 0) await figures.write(rows, { isDeferred: true })
}
