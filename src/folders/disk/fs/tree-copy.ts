// Moves a directory tree to another file system, ignored files included. The copy is built in a hidden directory inside
// the target, and is moved into place when it is complete and durable. An original is removed only if its copy exists.

import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { isOpenInProgram } from '../../../base/program-locks.ts'
import { diskError, FilesError } from '../../../content/files/errors.ts'
import type { Stats } from '../../../content/files/system/disk.ts'
import { describe, makeFolders, readFolder, syncPath } from '../../../content/files/system/disk.ts'
import { inheritAttributes } from '../../../content/files/system/local-attributes.ts'
import { filesInUse } from '../../../content/files/system/many-files.ts'
import { syncTogether } from '../../../content/files/system/sync-together.ts'
import { diskLimits } from '../limits.ts'

/** The hidden directory's name. Folders never share a name of this form (see `isAsidePath`). */
export const stagingName = `.potluck-replaced-${'0'.repeat(24)}`

export class TreeCopy {
  readonly #from: string
  readonly #staging: string
  /** The size and times that each source path had just before it was copied. */
  readonly #signatures = new Map<string, string>()
  readonly #onCopied: (bytes: number) => void

  constructor(from: string, to: string, onCopied: (bytes: number) => void) {
    this.#from = from
    this.#staging = join(to, stagingName)
    this.#onCopied = onCopied
  }

  /** Makes the first copy. Any copy left by an interrupted attempt is discarded, since its files may be incomplete. */
  async begin(options: Abortable): Promise<void> {
    await this.discard()
    await makeFolders(this.#staging)
    await fs.chmod(this.#staging, 0o700).catch(ignoreUnsupported)
    await this.#update(this.#from, this.#staging, options)
  }

  /**
   * Copies changes repeatedly until a pass finds none. Throws FILE_IN_USE if files keep changing or are still in use.
   */
  async complete(options: Abortable): Promise<void> {
    let changedPath: string | undefined
    for (let pass = 0; pass < diskLimits.copyPassesMax; pass++) {
      changedPath = await this.#update(this.#from, this.#staging, options)
      if (changedPath === undefined) break
    }
    if (changedPath !== undefined) throw stillWritten(changedPath)

    // Nothing changes any more, but a program may still have a file in use.
    const batchSize = diskLimits.originsKept
    for (const paths of chunksOf(this.#signatures.keys(), batchSize)) {
      const inUse = await filesInUse(paths)
      const [pathInUse] = inUse.values()
      if (pathInUse !== undefined) throw stillWritten(pathInUse)
    }
  }

  async discard(): Promise<void> {
    await removeTree(this.#staging)
  }

  /** Updates the copy of a directory. Returns one of the changed paths, or undefined if it was up to date. */
  async #update(from: string, to: string, { signal }: Abortable): Promise<string | undefined> {
    const { entries, misnamed } = await readFolder(from)
    if (misnamed[0] !== undefined)
      throw new FilesError('SPECIAL_FILE', `the name of '${join(from, misnamed[0])}' is not UTF-8; rename it first`)

    const names = new Set(entries.map(({ name }) => name).filter((name) => name !== stagingName))

    // Remove the copies of deleted entries. The target disk may list a name in another Unicode form.
    const normalizedNames = new Set(names.values().map((name) => name.normalize()))
    const obsolete = (await namesIn(to)).filter((name) => !normalizedNames.has(name.normalize()))
    let changedPath: string | undefined
    for (const name of obsolete) {
      await removeTree(join(to, name))
      changedPath = join(from, name)
    }

    const written: string[] = []
    for (const name of names) {
      signal?.throwIfAborted()
      const source = join(from, name)
      const target = join(to, name)
      const stats = await describe(source)
      const isCopyable = stats && (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())
      if (!isCopyable) continue

      if (await this.#copy(source, target, stats)) {
        changedPath = source
        if (stats.isFile()) written.push(target)
      }
      if (stats.isDirectory()) changedPath = (await this.#update(source, target, { signal })) ?? changedPath
    }

    await syncTogether(written.map((path) => ({ at: path, path })))
    if (changedPath !== undefined) await syncPath(to)
    return changedPath
  }

  /** Copies an entry; false if it was up to date. Fails instead of overwriting if the target disk equates two names. */
  async #copy(source: string, target: string, stats: Stats): Promise<boolean> {
    const signature = stats.isDirectory() ? 'directory' : `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`
    const previousSignature = this.#signatures.get(source)
    if (previousSignature === signature && (await describe(target))) return false

    if (stats.isFile() && (await isOpenInProgram(source)))
      throw new FilesError('DISK_FAILED', `cannot copy '${source}' while this program has it open; close it first`)

    try {
      if (previousSignature !== undefined) await removeTree(target)
      if (stats.isDirectory()) await fs.mkdir(target)
      else if (stats.isSymbolicLink()) await fs.symlink(await fs.readlink(source, 'buffer'), target)
      else await fs.copyFile(source, target, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)

      if (!stats.isSymbolicLink()) await inheritAttributes(source, target).catch(ignoreUnsupported)
      if (stats.isFile()) await fs.utimes(target, stats.atimeMs / 1_000, stats.mtimeMs / 1_000)
    } catch (error) {
      // The source was deleted meanwhile, which the next pass sees.
      if (!(await describe(source))) return true
      throw diskError(error, 'copy', source)
    }

    this.#signatures.set(source, signature)
    this.#onCopied(stats.isFile() ? stats.size : 0)
    return true
  }
}

function stillWritten(path: string): FilesError {
  return new FilesError('FILE_IN_USE', `a program is writing to '${path}'; close it, and move the folder again`)
}

/** Puts a completed copy in its place, and removes the originals. Can be repeated after a crash. */
export async function finishCopy(from: string, to: string): Promise<void> {
  const staging = join(to, stagingName)
  if (await describe(staging)) {
    for (const name of await namesIn(staging)) {
      const isTaken = await describe(join(to, name))
      if (!isTaken) await fs.rename(join(staging, name), join(to, name))
    }

    // It stays if some of its names were taken at the target.
    await fs.rmdir(staging).catch(() => {})
    await syncPath(to)
  }

  await removeCopied(from, to)
}

/**
 * Removes the originals that have a matching copy, ignoring errors. Copied directories get their modes only now,
 * because a read-only directory could not have been filled.
 */
async function removeCopied(from: string, to: string): Promise<void> {
  // An original stays unless both it and its copy can be examined.
  const [original, copy] = await Promise.all([from, to].map((path) => describe(path).catch(() => undefined)))
  if (!original || !copy) return
  const isSameKind = (original.mode & constants.S_IFMT) === (copy.mode & constants.S_IFMT)
  if (!isSameKind) return

  if (!original.isDirectory()) {
    if (hasSameSizeAndTime(original, copy) || original.isSymbolicLink()) await fs.unlink(from).catch(originalStays)
    return
  }

  await fs.chmod(to, original.mode & 0o7777).catch(ignoreUnsupported)

  const isWritable = (original.mode & 0o200) !== 0
  if (!isWritable) await fs.chmod(from, original.mode | 0o200).catch(originalStays)
  const names = await namesIn(from).catch(() => [])
  for (const name of names) await removeCopied(join(from, name), join(to, name))
  await fs.rmdir(from).catch(originalStays)
}

function hasSameSizeAndTime(original: Stats, copy: Stats): boolean {
  // exFAT rounds times to 10 ms, and FAT to 2 s. So a copy's time that is a multiple of 10 ms may be off by 2 s.
  const mayBeRounded = copy.mtimeMs % 10 === 0
  const toleranceMs = mayBeRounded ? 2_000 : 1
  return original.size === copy.size && Math.abs(original.mtimeMs - copy.mtimeMs) <= toleranceMs
}

/** Not every disk supports modes, owners and extended attributes. */
function ignoreUnsupported(): void {}

/** The result of the move tells the user that files are left in the old directory. */
function originalStays(): void {}

export async function namesIn(directory: string): Promise<string[]> {
  const { entries, misnamed } = await readFolder(directory)
  return [...entries.map(({ name }) => name), ...misnamed]
}

function removeTree(path: string): Promise<void> {
  return fs.rm(path, { recursive: true, force: true })
}
