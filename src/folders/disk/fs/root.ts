// Verifies that a folder's root directory is the one that was opened, or a copy of it. Otherwise an unmounted disk
// would look like the deletion of all its files.
//
// The index has the last known state of each path, and the root's identity: its device and its fingerprint,
// which is made of its inode and birth time. A fingerprint is "weak" if the disk has no birth times.

import { dirname, join, sep } from 'node:path'
import * as syncAdvice from '../../../advice/sync.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { joinNormalized } from '../../../content/files/write/names.ts'
import { FoldersError } from '../../errors.ts'
import { longNamesIn } from '../../map/names.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { Recognizer } from './recognizer.ts'
import type { FileStat, UserFiles } from './user-files.ts'

export const silentText = (path: string): string => `the disk of '${path}' does not answer`

/** The longest path on macOS. */
const shortestPathLimitBytes = 1_024

export class Root {
  /** Absolute, with symbolic links resolved. */
  readonly path: string
  readonly #files: UserFiles
  readonly #index: FileIndex
  readonly #recognizer: Recognizer
  /** Directories that were recognized by their contents and have been present since. */
  readonly #verified = new Set<string>()

  constructor(deps: { files: UserFiles; index: FileIndex }, path: string) {
    this.path = path
    this.#files = deps.files
    this.#index = deps.index
    this.#recognizer = new Recognizer({ files: this.#files, index: this.#index, at: (path) => this.at(path) })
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

  /** True if the disk refuses the length of a path. Only one that some disks refuse costs a call. */
  async isTooLong(path: string): Promise<boolean> {
    // Each name is tried at the top, because a lookup ends at the first directory that does not exist.
    const doubtful = longNamesIn(path)
    if (Buffer.byteLength(this.at(path)) >= shortestPathLimitBytes) doubtful.push(path)

    for (const tried of doubtful) {
      const statOrCode = await this.#files.stat(this.at(tried)).catch(codeOf)
      if (statOrCode === 'NAME_INVALID') return true
    }
    return false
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
        advise`'${this.path}' is not there; is its disk connected? ${syncAdvice.relocateOrRestore}`,
      )
    }

    const { rootIdentity } = this.#index
    if (!(await this.isSame('', rootIdentity, diskStat)))
      throw new FoldersError(
        'FOLDER_PAUSED',
        advise`'${this.path}' is not the folder that was opened, and has none of its files; connect its disk, or close the folder and open it again to have all files written there. ${syncAdvice.relocateOrRestore}`,
      )

    if (rootIdentity?.device !== diskStat.device || rootIdentity.fingerprint !== diskStat.fingerprint)
      await this.#index.write([{ rootIdentity: { device: diskStat.device, fingerprint: diskStat.fingerprint } }])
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
    const hasIndexed = await this.#recognizer.hasIndexed(path, {
      acceptsChanged: strength === 'weak',
      hasSameIdentity: hasSameFingerprint && before.device === diskStat.device,
    })
    const isRecognized = hasIndexed || (diskStat.isFingerprintWeak && (await this.#recognizer.hasRenamed(path)))
    if (!isRecognized) return false

    this.#verified.add(path)
    return true
  }

  /** True if the root was deleted or replaced by an empty directory, while its disk is still mounted. */
  async wasRemoved(): Promise<boolean> {
    const { rootIdentity } = this.#index
    const diskStat = await this.#files.stat(this.path)
    if (diskStat && diskStat.kind !== 'folder') return false
    if (diskStat && (await this.isSame('', rootIdentity, diskStat))) return false

    const parentStat = await this.#files.stat(dirname(this.path))
    const isDiskMounted = parentStat !== undefined && parentStat.device === rootIdentity?.device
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
}

function fingerprintStrengthOf({ fingerprint, isFingerprintWeak }: FileStat): 'none' | 'weak' | 'strong' {
  if (fingerprint === '') return 'none'
  return isFingerprintWeak === true ? 'weak' : 'strong'
}
