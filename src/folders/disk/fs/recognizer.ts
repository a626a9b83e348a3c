// Recognizes a directory by its contents, when its inode and birth time do not show whether it is the expected one
// (root.ts). The contents are compared with the index, which has the last known state of each path.
import { join } from 'node:path'
import { isShifted } from '../decide.ts'
import { type FileIndex, type IndexEntry, nameOf } from '../index/file-index.ts'
import type { FileStat, UserFiles } from './user-files.ts'

/** The most entries that are examined to recognize a directory. */
const examinedMax = 1_000

/** What makes it easier for a directory to be recognized by its contents. */
interface Leniency {
  /** A path that exists but differs from its index entry does not count as missing. */
  acceptsChanged: boolean
  /** The directory has the same fingerprint and device as before. */
  hasSameIdentity: boolean
}

interface RecognizerDeps {
  files: UserFiles
  index: FileIndex
  /** The absolute path for a path in the folder. */
  at: (path: string) => string
}

export class Recognizer {
  readonly #deps: RecognizerDeps

  constructor(deps: RecognizerDeps) {
    this.#deps = deps
  }

  /**
   * True if at least one indexed file below `top` is on disk unchanged, or if no indexed entry is missing. Finding one
   * directory is not enough, since many disks have the same directory names.
   */
  async hasIndexed(top: string, { acceptsChanged, hasSameIdentity }: Leniency): Promise<boolean> {
    const folders = [top]
    let examined = 0
    let missing = 0

    while (folders.length > 0) {
      for (const { path, stat, isMount } of this.#deps.index.in(folders.pop()!)) {
        examined++
        if (examined > examinedMax) return false

        // A path that cannot be examined is no evidence that this is the right directory.
        const diskStat = await this.#deps.files.stat(this.#deps.at(path)).catch(() => undefined)
        if (!diskStat) {
          missing++
          continue
        }

        // A mount point is verified separately, so its existence is enough where changed entries are accepted.
        if (isMount && acceptsChanged) continue

        const match = matchOf(stat, diskStat)
        if (match === 'same file') return true
        if (match === 'both directories') folders.push(path)
        if (match === 'changed' && !acceptsChanged) missing++
      }
    }
    if (missing === 0) return true

    // Without this exception, removing the last empty directories would pause the folder forever.
    return hasSameIdentity && this.#hadOnlyFolders(top)
  }

  #hadOnlyFolders(top: string): boolean {
    const folders = [top]
    for (const folder of folders) {
      for (const { path, stat, isMount } of this.#deps.index.in(folder)) {
        if (stat.kind !== 'folder' || isMount) return false
        folders.push(path)
        if (folders.length > examinedMax) return false
      }
    }
    return true
  }

  /** True if an indexed file is present after it, or a directory above it, was renamed in place. */
  async hasRenamed(top: string): Promise<boolean> {
    // Each pairs an indexed directory with a directory on disk that it may have become.
    const pairs = [{ folder: top, place: this.#deps.at(top) }]
    let examined = 0

    while (pairs.length > 0 && examined < examinedMax) {
      const { folder, place } = pairs.pop()!
      const entries = this.#deps.index.in(folder).take(examinedMax).toArray()
      const listing = await this.#deps.files.list(place).catch(() => ({ names: [] }))
      const names = listing.names.slice(0, examinedMax)
      const found = await this.#deps.files.statAll(names.map((name) => join(place, name)))
      examined += 1 + names.length

      for (const [at, name] of names.entries()) {
        const diskStat = found[at]
        if (!diskStat || diskStat instanceof Error) continue

        for (const { path, stat } of candidatesFor(name, entries)) {
          const areDirectories = stat.kind === 'folder' && diskStat.kind === 'folder'
          const shouldEnter = areDirectories && pairs.length < examinedMax
          if (shouldEnter) pairs.push({ folder: path, place: join(place, name) })
          else if (hasSameSizeAndTime(stat, diskStat)) return true
        }
      }
    }

    return false
  }
}

function matchOf(indexed: FileStat, diskStat: FileStat): 'both directories' | 'same file' | 'changed' {
  if (indexed.kind === 'folder') return diskStat.kind === 'folder' ? 'both directories' : 'changed'
  return isAlike(indexed, diskStat) ? 'same file' : 'changed'
}

/** The indexed entries that may now be called `name`: the entry of that name or, if there is none, any of them. */
function candidatesFor(name: string, entries: IndexEntry[]): IndexEntry[] {
  const sameName = entries.find(({ path }) => nameOf(path) === name)
  return sameName ? [sameName] : entries
}

/** Unlike `isAlike`, allows no time zone shift. Among many raw photos of one size, some would match by chance. */
function hasSameSizeAndTime(before: FileStat, diskStat: FileStat): boolean {
  return diskStat.sizeBytes > 0 && diskStat.sizeBytes === before.sizeBytes && diskStat.mtimeMs === before.mtimeMs
}

/** Compares kind, size and time, but not inodes, which differ in a copy and after each mount of a memory card. */
function isAlike(before: FileStat, diskStat: FileStat): boolean {
  return (
    before.kind === diskStat.kind &&
    before.sizeBytes === diskStat.sizeBytes &&
    (before.mtimeMs === diskStat.mtimeMs || isShifted(before.mtimeMs, diskStat.mtimeMs))
  )
}
