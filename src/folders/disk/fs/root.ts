// Verifies that a folder's root directory is the one that was opened, or a copy of it. Otherwise an unmounted disk
// would look like the deletion of all its files.
//
// The index has the last known state of each path, and the root's identity (`opening`): its device and its fingerprint,
// which is made of its inode and birth time. A fingerprint is "weak" if the disk has no birth times.

import { dirname, join, sep } from 'node:path'
import * as syncAdvice from '../../../advice/sync.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { joinNormalized } from '../../../content/files/write/names.ts'
import { FoldersError } from '../../errors.ts'
import { isShifted } from '../decide.ts'
import { type FileIndex, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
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

export const silentText = (path: string): string => `the disk of '${path}' does not answer`

export class Root {
  /** Absolute, with symbolic links resolved. */
  readonly path: string
  readonly #files: UserFiles
  readonly #index: FileIndex
  /** Directories that were recognized by their contents and have been present since. */
  readonly #verified = new Set<string>()

  constructor(deps: { files: UserFiles; index: FileIndex }, path: string) {
    this.path = path
    this.#files = deps.files
    this.#index = deps.index
  }

  at(path: string): string {
    if (path === '') return this.path
    return sep === '/' ? joinNormalized(this.path, path) : join(this.path, path)
  }

  /** A status message while the root's disk hangs; otherwise undefined. */
  get silence(): string | undefined {
    const silentMs = this.#files.silentMs?.(this.path) ?? 0
    return silentMs >= diskLimits.silentMs ? silentText(this.path) : undefined
  }

  /** True if the path exists or cannot be checked. */
  has(path: string): Promise<boolean> {
    return this.#files.stat(this.at(path)).then(Boolean, () => true)
  }

  /** Throws FOLDER_PAUSED, with the reason, if the root is missing or is a different directory. */
  async require(): Promise<FileStat> {
    const diskStat = await this.#files.stat(this.path).catch((error: unknown) => {
      this.#verified.delete('')
      throw new FoldersError('FOLDER_PAUSED', `${sentenceOf(error)}; is its disk connected?`)
    })
    if (diskStat?.kind !== 'folder') {
      this.#verified.delete('')
      throw new FoldersError(
        'FOLDER_PAUSED',
        `'${this.path}' is not there; is its disk connected? ${syncAdvice.relocateOrRestore}`,
      )
    }

    const { opening } = this.#index
    if (!(await this.isSame('', opening, diskStat)))
      throw new FoldersError(
        'FOLDER_PAUSED',
        `'${this.path}' is not the folder that was opened, and has none of its files; connect its disk, or close the folder and open it again to have all files written there. ${syncAdvice.relocateOrRestore}`,
      )

    if (opening?.device !== diskStat.device || opening.fingerprint !== diskStat.fingerprint)
      await this.#index.write([{ opening: { device: diskStat.device, fingerprint: diskStat.fingerprint } }])
    return diskStat
  }

  /**
   * False if the root or a mount point has a different identity and none of its indexed files. Identity alone is not
   * enough: device numbers change at boot, and a copy of the directory is acceptable.
   */
  async isSame(
    path: string,
    before: Pick<FileStat, 'fingerprint' | 'device'> | undefined,
    diskStat: FileStat,
  ): Promise<boolean> {
    const hasSameFingerprint = before?.fingerprint === diskStat.fingerprint
    const strength = fingerprintStrengthOf(diskStat)
    if (hasSameFingerprint && (strength === 'strong' || this.#verified.has(path))) return true

    // The identity does not decide, so look for indexed files in the directory.
    this.#verified.delete(path)
    const hasIndexed = await this.#hasIndexed(path, {
      acceptsChanged: strength === 'weak',
      hasSameIdentity: hasSameFingerprint && before.device === diskStat.device,
    })
    const isRecognized = hasIndexed || (diskStat.isFingerprintWeak && (await this.#hasRenamed(path)))
    if (!isRecognized) return false

    this.#verified.add(path)
    return true
  }

  /** True if the root was deleted or replaced by an empty directory, while its disk is still mounted. */
  async wasRemoved(): Promise<boolean> {
    const { opening } = this.#index
    const diskStat = await this.#files.stat(this.path)
    if (diskStat && diskStat.kind !== 'folder') return false
    if (diskStat && (await this.isSame('', opening, diskStat))) return false

    const parentStat = await this.#files.stat(dirname(this.path))
    const isDiskMounted = parentStat !== undefined && parentStat.device === opening?.device
    if (!isDiskMounted) return false
    if (!diskStat) return true
    if (diskStat.device !== parentStat.device) return false

    const { names } = await this.#files.list(this.path)
    return names.length === 0
  }

  /** Records that a directory is missing, so that it is verified again when it returns. */
  isAway(path: string): void {
    this.#verified.delete(path)
  }

  /**
   * True if at least one indexed file below `top` is on disk unchanged, or if no indexed entry is missing. Finding one
   * directory is not enough, since many disks have the same directory names.
   */
  async #hasIndexed(top: string, { acceptsChanged, hasSameIdentity }: Leniency): Promise<boolean> {
    const folders = [top]
    let examined = 0
    let missing = 0

    while (folders.length > 0) {
      for (const { path, stat, isMount } of this.#index.in(folders.pop()!)) {
        examined++
        if (examined > examinedMax) return false

        // A path that cannot be examined is no evidence that this is the right directory.
        const diskStat = await this.#files.stat(this.at(path)).catch(() => undefined)
        if (!diskStat) {
          missing++
          continue
        }

        // A mount point is verified separately, so its existence is enough where changed entries are accepted.
        if (isMount && acceptsChanged) continue

        if (diskStat.kind === 'folder' && stat.kind === 'folder') folders.push(path)
        else if (stat.kind !== 'folder' && isAlike(stat, diskStat)) return true
        else if (!acceptsChanged) missing++
      }
    }
    if (missing === 0) return true

    // Without this exception, removing the last empty directories would pause the folder forever.
    return hasSameIdentity && this.#hadOnlyFolders(top)
  }

  #hadOnlyFolders(top: string): boolean {
    const folders = [top]
    for (const folder of folders) {
      for (const { path, stat, isMount } of this.#index.in(folder)) {
        if (stat.kind !== 'folder' || isMount) return false
        folders.push(path)
        if (folders.length > examinedMax) return false
      }
    }
    return true
  }

  /** True if an indexed file is present after it, or a directory above it, was renamed in place. */
  async #hasRenamed(top: string): Promise<boolean> {
    // Each pairs an indexed directory with a directory on disk that it may have become.
    const pairs = [{ folder: top, place: this.at(top) }]
    let examined = 0

    while (pairs.length > 0 && examined < examinedMax) {
      const { folder, place } = pairs.pop()!
      const entries = this.#index.in(folder).take(examinedMax).toArray()
      const listing = await this.#files.list(place).catch(() => ({ names: [] }))
      const names = listing.names.slice(0, examinedMax)
      const found = await this.#files.statAll(names.map((name) => join(place, name)))
      examined += 1 + names.length

      for (const [at, name] of names.entries()) {
        const diskStat = found[at]
        if (!diskStat || diskStat instanceof Error) continue

        // Compare with the indexed entry of this name. If there is none, any entry may have been renamed to it.
        const sameName = entries.find(({ path }) => nameOf(path) === name)
        const candidates = sameName ? [sameName] : entries
        for (const { path, stat } of candidates) {
          const areDirectories = stat.kind === 'folder' && diskStat.kind === 'folder'
          if (areDirectories && pairs.length < examinedMax) pairs.push({ folder: path, place: join(place, name) })
          else if (hasSameSizeAndTime(stat, diskStat)) return true
        }
      }
    }

    return false
  }
}

function fingerprintStrengthOf({ fingerprint, isFingerprintWeak }: FileStat): 'none' | 'weak' | 'strong' {
  if (fingerprint === '') return 'none'
  return isFingerprintWeak === true ? 'weak' : 'strong'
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
