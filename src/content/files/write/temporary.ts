// Files under way. A file is written beside its target under a temporary name that says which process writes it, made
// durable, and renamed: the target is whole or absent, whatever happens. What a killed process left is recognized by its
// name and removed by the next one that writes to the folder.

import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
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
import { pathIn } from './names.ts'
import { NewFile } from './new-file.ts'

/** Temporary files that this process is writing now. */
export const underWay = new Set<string>()

export interface WholeOptions extends Attributes {
  /** Brings the file from its temporary path to its own; by default it replaces what is there, unless that is a folder. */
  place?: (temporary: string, path: string) => Promise<void>
  /** False: `place` makes the bytes durable. */
  isSynced?: boolean
  /** A file to go on with, which was begun for the same path and the same content, and how long that is. */
  begun?: { path: string; sizeBytes: number } | undefined
  /** True for a failure after which what was written stays at the temporary path; by default none is. */
  staysAfter?: (error: unknown) => boolean
}

/**
 * Writes a file whole or not at all, its bytes one after another; replaces what is at the path, unless that is a folder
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

/** The same for bytes that `fill` writes in any order. */
export async function fillWhole(
  { random }: { random: Random },
  path: string,
  fill: (file: NewFile) => Promise<void>,
  { place = rename, isSynced = true, begun, staysAfter, ...attributes }: WholeOptions = {},
): Promise<void> {
  const temporary = temporaryPath(path, random)
  underWay.add(temporary)
  try {
    const earlier = begun === undefined ? undefined : await takeOver(begun, temporary)
    const descriptor = earlier ?? (await createNew(temporary, path, attributes))
    const file = new NewFile(descriptor, temporary, path, { isBegun: earlier !== undefined })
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
    if (!staysAfter?.(error)) await remove(temporary).catch(() => {})
    throw error
  } finally {
    underWay.delete(temporary)
  }
}

/** Opens a file that somebody has begun, under a name that says who writes it now; undefined if it cannot be gone on with. */
async function takeOver(
  { path, sizeBytes }: { path: string; sizeBytes: number },
  temporary: string,
): Promise<number | undefined> {
  const descriptor = await rename(path, temporary).then(
    () => openBegun(temporary, sizeBytes),
    () => undefined,
  )
  if (descriptor === undefined) await remove(temporary).catch(() => {})
  return descriptor
}

/** Writes the pieces one after another in the file, a few at the same time: the next is verified while the disk works. */
async function writeAll(file: NewFile, pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
  const writes: Promise<void>[] = []
  let offset = 0
  for await (const bytes of pieces) {
    const write = file.write(offset, bytes)
    write.catch(() => {})
    writes.push(write)
    offset += bytes.byteLength
    if (writes.length > limits.fileChunksAhead) await writes.shift()
  }
  await Promise.all(writes)
}

const pattern = /^\..*\.potluck-(\d+)-[0-9a-f]{16}$/s

/** The name of the target, so that people know what it is, cut so that the whole is not too long for a name. */
export function temporaryPath(path: string, random: Random): string {
  const suffix = `.potluck-${process.pid}-${Buffer.from(random.bytes(8)).toString('hex')}`
  let name = basename(path)
  while (Buffer.byteLength(name) + suffix.length + 1 > limits.nameBytesMax) name = [...name].slice(0, -8).join('')
  return pathIn(dirname(path), `.${name}${suffix}`)
}

/** True for a file that is, or was, on its way to another name. */
export function isTemporary(path: string): boolean {
  return path.includes('.potluck-') && pattern.test(basename(path))
}

/**
 * Removes the temporary files in a folder whose writers are gone, except those that are still good for something. Gives the names of
 * what else is there.
 */
export async function removeLeftovers(folder: string, except: ReadonlySet<string> = new Set()): Promise<string[]> {
  const names: string[] = []
  const { entries } = await readFolder(folder)
  // By their random ends: a disk may list a file under another spelling than it was made with.
  let active: Set<string> | undefined
  const isActive = (name: string): boolean => {
    active ??= new Set(underWay.values().map((path) => path.slice(-16)))
    return active.has(name.slice(-16))
  }
  for (const entry of entries) {
    const writer = entry.isFile() || entry.isSymbolicLink() ? pattern.exec(entry.name)?.[1] : undefined
    const path = join(folder, entry.name)
    if (writer === undefined) names.push(entry.name)
    else if (!isActive(entry.name) && !except.has(path) && !isOtherProcess(Number(writer)))
      await remove(path).catch(() => {})
  }
  return names
}

/** True if the number is that of another process that runs now. In a container ours may be that of a dead one. */
function isOtherProcess(id: number): boolean {
  if (id === process.pid) return false
  try {
    return process.kill(id, 0)
  } catch (error) {
    return codeOf(error) === 'EPERM'
  }
}
