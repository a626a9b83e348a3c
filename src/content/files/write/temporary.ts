// Writes files atomically. A file is written beside its target under a temporary name that contains the process ID,
// then synced and renamed, so the target is never partial. Temporary files of a killed process are recognized by their
// names, and removed by the next process that writes to the directory.

import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { handledElsewhere, keepFirstError, useFallback } from '../../../base/failures.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import { fileIoLimits } from '../limits.ts'
import {
  type Attributes,
  closeFile,
  createNew,
  openBegun,
  readFolder,
  remove,
  rename,
  setOpen,
  syncFile,
} from '../system/disk.ts'
import { joinNormalized } from './names.ts'
import { NewFile } from './new-file.ts'

/** Temporary files that this process is writing now. */
export const underWay = new Set<string>()

export interface WholeOptions extends Attributes {
  /** Moves the file from its temporary path to its final one. The default replaces anything but a directory. */
  place?: (temporary: string, path: string) => Promise<void>
  /** False skips the sync, so that `place` must make the bytes durable. */
  isSynced?: boolean
  /**
   * A partial file to resume, which was begun for the same path and content. `sizeBytes` is the content's full size.
   */
  begun?: { path: string; sizeBytes: number } | undefined
  /** Returns true if the temporary file should be kept after this error. By default it is always removed. */
  staysAfter?: (error: unknown) => boolean
}

/**
 * Writes a file atomically from consecutive pieces. Replaces what is at the path, unless that is a directory
 * (TARGET_EXISTS). Throws DISK_FULL, PERMISSION, and what `pieces` and `place` throw.
 */
export function writeWhole(
  deps: { random: Random },
  path: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  options: WholeOptions = {},
): Promise<void> {
  return fillWhole(deps, path, (file) => writeAll(file, pieces), options)
}

/** Like `writeWhole`, but `fill` writes the bytes, in any order. */
export async function fillWhole(
  { random }: { random: Random },
  path: string,
  fill: (file: NewFile) => Promise<void>,
  { place = rename, isSynced = true, begun, staysAfter, ...attributes }: WholeOptions = {},
): Promise<void> {
  const temporary = temporaryPath(path, random)
  underWay.add(temporary)

  try {
    const resumedDescriptor = begun === undefined ? undefined : await takeOver(begun, temporary)
    const descriptor = resumedDescriptor ?? (await createNew(temporary, path, attributes))
    const file = new NewFile(descriptor, temporary, path, { isBegun: resumedDescriptor !== undefined })

    try {
      await fill(file)
      await file.end()
      await setOpen(descriptor, path, attributes)
      if (isSynced) await syncFile(descriptor, path)
    } finally {
      await file.end()
      await closeFile(descriptor, path)
    }

    await place(temporary, path)
  } catch (error) {
    if (!staysAfter?.(error)) await remove(temporary).catch(keepFirstError)
    throw error
  } finally {
    underWay.delete(temporary)
  }
}

/** Renames a partial file to this process's temporary name and opens it; undefined if it cannot be resumed. */
async function takeOver(
  { path, sizeBytes }: { path: string; sizeBytes: number },
  temporary: string,
): Promise<number | undefined> {
  const descriptor = await rename(path, temporary).then(() => openBegun(temporary, sizeBytes), useFallback)
  if (descriptor === undefined) await remove(temporary).catch(leaveForLater)
  return descriptor
}

/**
 * A temporary file that cannot be removed may be another user's. It only takes up space, and the next write to its
 * directory tries again.
 */
export function leaveForLater(): void {}

/** Writes consecutive pieces with a few writes in flight, so that the next piece is verified while the disk works. */
async function writeAll(file: NewFile, pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
  const writes: Promise<void>[] = []
  let offset = 0

  for await (const bytes of pieces) {
    const write = file.write(offset, bytes)
    write.catch(handledElsewhere)
    writes.push(write)
    offset += bytes.byteLength
    if (writes.length > fileIoLimits.fileChunksAhead) await writes.shift()
  }

  await Promise.all(writes)
}

/** Matches the name of a temporary file, and captures the process ID of its writer. */
const temporaryName = /^\..*\.potluck-(\d+)-[0-9a-f]{16}$/s
const randomHexLength = 16

/** A temporary path beside the target. It contains the target's name, shortened to fit, so that users recognize it. */
export function temporaryPath(path: string, random: Random): string {
  const randomHex = Buffer.from(random.bytes(8)).toString('hex')
  const suffix = `.potluck-${process.pid}-${randomHex}`
  const nameBytesMax = limits.nameBytesMax - suffix.length - 1

  let name = basename(path)
  // Cut whole characters, a few at a time.
  while (Buffer.byteLength(name) > nameBytesMax) name = [...name].slice(0, -8).join('')
  return joinNormalized(dirname(path), `.${name}${suffix}`)
}

/** True if the name has the form that `temporaryPath` gives. */
export function isTemporary(path: string): boolean {
  return path.includes('.potluck-') && temporaryName.test(basename(path))
}

/**
 * Removes the temporary files in a directory whose writers have ended, apart from the resumable ones in `except`.
 * Returns the names of the entries that are not temporary files.
 */
export async function removeLeftovers(folder: string, except: ReadonlySet<string> = new Set()): Promise<string[]> {
  const names: string[] = []
  const { entries } = await readFolder(folder)

  // Recognize the files that this process is writing by their random suffixes alone, because a file system may change
  // the case or Unicode form of the rest of a name.
  let activeSuffixes: Set<string> | undefined
  const isActive = (name: string): boolean => {
    activeSuffixes ??= new Set(underWay.values().map((path) => path.slice(-randomHexLength)))
    return activeSuffixes.has(name.slice(-randomHexLength))
  }

  for (const entry of entries) {
    const mayBeTemporary = entry.isFile() || entry.isSymbolicLink()
    const writerId = mayBeTemporary ? temporaryName.exec(entry.name)?.[1] : undefined
    if (writerId === undefined) {
      names.push(entry.name)
      continue
    }

    const path = join(folder, entry.name)
    const isNeeded = isActive(entry.name) || except.has(path) || isOtherProcess(Number(writerId))
    if (!isNeeded) await remove(path).catch(leaveForLater)
  }

  return names
}

/**
 * True if another running process has this ID. This process's own ID gives false, because in a container an earlier
 * writer that has died may have had the same ID.
 */
function isOtherProcess(id: number): boolean {
  if (id === process.pid) return false
  try {
    // Signal 0 only tests whether the process exists. EPERM means that it does, and belongs to another user.
    return process.kill(id, 0)
  } catch (error) {
    return codeOf(error) === 'EPERM'
  }
}

/**
 * The name of potluck's own directory at the top of a directory that follows someone's shared link. It marks that
 * directory, and contains the trash and unfinished downloads.
 */
export const followDirectory = '.potluck-follow'

/** Begins the name of a download's state, which a guest without a home directory keeps beside its target. */
export const downloadPrefix = '.potluck-get-'

/** Such a directory has secrets, or files that their owner has withdrawn, and must not be shared onward. */
export function isGuestState(name: string): boolean {
  return name === followDirectory || name.startsWith(downloadPrefix)
}
