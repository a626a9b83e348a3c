// The narrow door to the file system: the few calls that this folder makes, as promises, with errors that name the path.
// Plain descriptors and callbacks instead of FileHandles: with many small files those cost more than the files.

import fs from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { onDisk } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import { whenFree } from '../../../base/open-files.ts'
import { platform } from '../../../base/platform.ts'
import { sharingRetry } from '../../../base/sharing-retry.ts'
import { Slots } from '../../../base/slots.ts'
import { limits } from '../../../core/limits.ts'
import { diskError, FilesError } from '../errors.ts'
import type { Place } from '../write/placed.ts'
import { makeFolders as makeAll } from './make-folders.ts'
import { isAttributeRefusal } from './refusals.ts'

// Windows has neither: there, opening a link or a pipe by name is as safe as it gets.
const noFollow = fs.constants.O_NOFOLLOW ?? 0
const noWait = fs.constants.O_NONBLOCK ?? 0

function call<T>(doing: string, path: string, start: (done: (error: unknown, value?: T) => void) => void): Promise<T> {
  return onDisk(
    path,
    () =>
      new Promise((resolve, reject) => {
        const done = (error: unknown, value?: T) =>
          error ? reject(diskError(error, doing, path)) : resolve(value as T)
        try {
          start(done)
        } catch (error) {
          done(error)
        }
      }),
  )
}

const retry = sharingRetry()
const reading = new Slots(limits.userFilesOpenMax)
const writing = new Slots(limits.userFilesOpenMax)
/** By descriptor, how to let another be opened. */
const open = new Map<number, () => void>()

/** Opens a file when there is room for it, until `closeFile`. */
async function openFile(
  doing: string,
  path: string,
  how: { slots: Slots; flags: number; mode?: number; target: string },
): Promise<number> {
  const giveBack = await how.slots.take(1)
  try {
    const opening = () =>
      new Promise<number>((resolve, reject) => {
        fs.open(path, how.flags, how.mode, (error, descriptor) => (error ? reject(error) : resolve(descriptor)))
      })
    const descriptor = await retry(() => whenFree(() => onDisk(path, opening)))
    open.set(descriptor, giveBack)
    return descriptor
  } catch (error) {
    giveBack()
    throw diskError(error, doing, how.target)
  }
}

/** Opens for reading. Follows no link and never waits: a pipe in the place of a file opens at once, and is no file. */
export function openToRead(path: string): Promise<number> {
  const flags = fs.constants.O_RDONLY | noFollow | noWait
  return openFile('read', path, { slots: reading, flags, target: path })
}

/**
 * Creates a file that must not exist yet; errors name `target`, which people know. One that will get permissions is its owner's alone
 * until then: whoever opened it before could go on reading.
 */
export function createNew(path: string, target: string, { mode }: Attributes = {}): Promise<number> {
  const { O_WRONLY, O_CREAT, O_EXCL } = fs.constants
  const flags = O_WRONLY | O_CREAT | O_EXCL | noFollow
  return openFile('write', path, { slots: writing, flags, mode: mode === undefined ? 0o666 : 0o600, target })
}

/**
 * Opens a file to go on writing it; undefined if there is none that this user has made and that has one name alone: who may write to
 * the folder could have put another in its place. One that is too long is none either: what is too much would stay.
 */
export async function openBegun(path: string, mostBytes: number): Promise<number | undefined> {
  const flags = fs.constants.O_RDWR | noFollow | noWait
  const descriptor = await openFile('write', path, { slots: writing, flags, target: path }).catch(() => undefined)
  if (descriptor === undefined) return undefined
  const stats = await describeOpen(descriptor, path)
  const isOwn = stats.isFile() && stats.nlink === 1 && stats.uid === (process.getuid?.() ?? stats.uid)
  if (isOwn && stats.size <= mostBytes) return descriptor
  await closeFile(descriptor, path)
  return undefined
}

/** Opens a file that was written, to make it durable: some systems want that from a writer. */
export async function openToSync(path: string, target: string): Promise<number> {
  const opening = (): Promise<number> =>
    openFile('write', path, { slots: writing, flags: fs.constants.O_WRONLY | noFollow, target })
  const stats = await describe(path)
  if (!stats?.isFile() || stats.mode & 0o200) return await opening()
  const mode = stats.mode & 0o777
  await setAttributes(path, { mode: mode | 0o200 })
  return await opening().finally(() => setAttributes(path, { mode }))
}

/** Opens a file that is being written a second time, for writes past the page cache; undefined where there are none. */
export async function openDirect(path: string): Promise<number | undefined> {
  const { O_DIRECT, O_WRONLY } = fs.constants
  if (O_DIRECT === undefined) return undefined
  const opening = openFile('write', path, { slots: writing, flags: O_WRONLY | O_DIRECT | noFollow, target: path })
  return await opening.catch(() => undefined)
}

export async function closeFile(descriptor: number, path: string): Promise<void> {
  const giveBack = open.get(descriptor)
  // Before it is closed: the number may be another file's at once.
  open.delete(descriptor)
  await call<void>('close', path, (done) => fs.close(descriptor, done)).finally(giveBack)
}

export function describeOpen(descriptor: number, path: string): Promise<fs.Stats> {
  return call<fs.Stats>('read', path, (done) => fs.fstat(descriptor, done))
}

/** What is at the path itself, a link not followed; undefined if nothing. */
export function describe(path: string): Promise<fs.Stats | undefined> {
  return call<fs.Stats | undefined>('read', path, (done) =>
    fs.lstat(path, (error, stats) => done(codeOf(error) === 'ENOENT' ? undefined : error, stats)),
  )
}

/** How something lies on the disk: it has another mark when anything was done to it since, be it that only its name was changed. */
export interface Mark extends Place {
  mark: string
  isFolder: boolean
}

/**
 * The mark of what is at the path; undefined if nothing. For what has just been read or written: the system has it in memory, and
 * to wait for another thread would take ten times as long.
 */
export function markAt(path: string): Mark | undefined {
  const stats = fs.lstatSync(path, { bigint: true, throwIfNoEntry: false })
  if (!stats) return undefined
  const mark = [stats.ino, stats.ctimeNs, stats.size].map((figure) => figure.toString(36)).join(' ')
  // As Node.js has it where whole numbers are not asked for.
  const ctimeMs = Number(stats.ctimeNs / 1_000_000_000n) * 1_000 + Number(stats.ctimeNs % 1_000_000_000n) / 1e6
  return { mark, ino: Number(stats.ino), ctimeMs, isFolder: stats.isDirectory() }
}

/** Permission bits of what is at the path itself, and when it changed last, to the nanosecond. */
export async function describeExactly(path: string): Promise<{ mode: number; mtimeNs: bigint }> {
  const stats = await call<fs.BigIntStats>('read', path, (done) => fs.lstat(path, { bigint: true }, done))
  return { mode: Number(stats.mode) & 0o7777, mtimeNs: stats.mtimeNs }
}

/** Fills a buffer of exactly `length` bytes, a new one unless there is one; undefined if the file ends before. */
export async function readAt(
  descriptor: number,
  path: string,
  offset: number,
  length: number,
  bytes: Uint8Array = Buffer.allocUnsafeSlow(length),
): Promise<Uint8Array | undefined> {
  let at = 0
  while (at < length) {
    const count = await call<number>('read', path, (done) =>
      fs.read(descriptor, bytes, at, length - at, offset + at, done),
    )
    if (count === 0) return undefined
    at += count
  }
  return bytes
}

/** All of a small file; a link is not followed. Throws NOT_FOUND_PATH, and SPECIAL_FILE if it is no file or too large. */
export async function readSmall(path: string, mostBytes: number): Promise<Uint8Array> {
  const descriptor = await openToRead(path)
  try {
    const stats = await describeOpen(descriptor, path)
    const problem = !stats.isFile() ? 'no file' : stats.size > mostBytes ? 'too large' : undefined
    if (problem) throw new FilesError('SPECIAL_FILE', `'${path}' is ${problem}`)
    return (await readAt(descriptor, path, 0, stats.size)) ?? new Uint8Array(0)
  } finally {
    await closeFile(descriptor, path)
  }
}

export async function writeAt(descriptor: number, path: string, offset: number, bytes: Uint8Array): Promise<void> {
  let at = 0
  while (at < bytes.byteLength)
    at += await call<number>('write', path, (done) =>
      fs.write(descriptor, bytes, at, bytes.byteLength - at, offset + at, done),
    )
}

export function setLength(descriptor: number, path: string, sizeBytes: number): Promise<void> {
  return call<void>('write', path, (done) => fs.ftruncate(descriptor, sizeBytes, done))
}

/** What a file has besides its bytes. */
export interface Attributes {
  /** Permission bits. */
  mode?: number | undefined
  /** When its bytes changed last, in milliseconds since 1970. */
  mtimeMs?: number | undefined
}

/** Node.js takes a number below zero for the present, and a date before 1970 for what it is. */
function timeOf(mtimeMs: number): number | Date {
  return mtimeMs < 0 ? new Date(mtimeMs) : mtimeMs / 1_000
}

function setAttribute(path: string, start: (done: (error: unknown) => void) => void): Promise<void> {
  return call<void>('write', path, (done) => start((error) => done(isAttributeRefusal(error) ? undefined : error)))
}

/** Gives an open file its attributes; what is undefined stays, and so does what the disk refuses to set. */
export async function setOpen(descriptor: number, path: string, { mode, mtimeMs }: Attributes): Promise<void> {
  if (mode !== undefined) await setAttribute(path, (done) => fs.fchmod(descriptor, mode, done))
  if (mtimeMs === undefined) return
  const time = timeOf(mtimeMs)
  await setAttribute(path, (done) => fs.futimes(descriptor, time, time, done))
}

/** The same by path, for folders too; a link is followed. */
export async function setAttributes(path: string, { mode, mtimeMs }: Attributes): Promise<void> {
  if (mode !== undefined) await setAttribute(path, (done) => fs.chmod(path, mode, done))
  if (mtimeMs === undefined) return
  const time = timeOf(mtimeMs)
  await setAttribute(path, (done) => fs.utimes(path, time, time, done))
}

/** Resolves when the file is on the disk, bytes and attributes. */
export function syncFile(descriptor: number, path: string): Promise<void> {
  return call<void>('write', path, (done) => fs.fsync(descriptor, done))
}

/** The same by path, and for a folder: the names in it. Where the system cannot do that there is nothing to wait for. */
export async function syncPath(path: string): Promise<void> {
  const writable = platform.syncNeedsWriteAccess ? await openToSync(path, path).catch(() => undefined) : undefined
  const descriptor = writable ?? (await openToRead(path))
  try {
    await call<void>('write', path, (done) =>
      fs.fsync(descriptor, (error) =>
        done(['EINVAL', 'EPERM', 'EISDIR', 'EBADF'].includes(codeOf(error) ?? '') ? undefined : error),
      ),
    )
  } finally {
    await closeFile(descriptor, path)
  }
}

export function rename(from: string, to: string): Promise<void> {
  return retry(() => call<void>('write', to, (done) => fs.rename(from, to, done)))
}

/** Gives a file a second name; false if something has that name already. Throws what the disk throws if it knows no second names. */
export function linkFile(path: string, second: string): Promise<boolean> {
  return call<boolean>('create', second, (done) =>
    fs.link(path, second, (error) => (codeOf(error) === 'EEXIST' ? done(undefined, false) : done(error, true))),
  )
}

/** Gives a file or link another path; false if something is there already. */
export async function moveNew(from: string, to: string): Promise<boolean> {
  const wouldFollow = platform.linkFollowsSymlinks && (await describe(from))?.isSymbolicLink()
  const isLinked = wouldFollow ? undefined : await linkFile(from, to).catch(() => undefined)
  if (isLinked === false) return false
  if (isLinked === undefined) {
    // No second names on this disk, or none for links: a short moment is left in which somebody else may write there.
    if (await describe(to)) return false
    await rename(from, to)
    return true
  }
  // Whoever deletes the directory at this moment takes both names.
  await remove(from).catch((error: unknown) => (codeOf(error) === 'NOT_FOUND_PATH' ? undefined : Promise.reject(error)))
  return true
}

export function remove(path: string): Promise<void> {
  return retry(() => call<void>('remove', path, (done) => fs.unlink(path, done)))
}

export function realPath(path: string): Promise<string> {
  return call<string>('read', path, (done) => fs.realpath.native(path, done))
}

/** The same for what may be missing: it would be made in the nearest folder above it that is there. */
export async function futurePath(path: string): Promise<string> {
  const full = resolve(path)
  const above = dirname(full)
  return await realPath(full).catch(async () => (above === full ? full : join(await futurePath(above), basename(full))))
}

/** The target of a link, as the bytes that it is. */
export function readLink(path: string): Promise<Uint8Array> {
  return call<Uint8Array>('read', path, (done) => fs.readlink(path, { encoding: 'buffer' }, done))
}

/** Throws TARGET_EXISTS if something is there already. */
export function makeLink(target: Uint8Array, path: string): Promise<void> {
  const bytes = Buffer.from(target)
  // Node.js detects whether the target is a directory only if it is given as a string.
  return call<void>('create', path, (done) =>
    fs.symlink(platform.hasTypedSymlinks ? bytes.toString() : bytes, path, done),
  )
}

/** Makes a folder; false if something is there already. */
export function makeFolder(path: string): Promise<boolean> {
  return call<boolean>('create', path, (done) =>
    fs.mkdir(path, (error) => (codeOf(error) === 'EEXIST' ? done(undefined, false) : done(error, true))),
  )
}

/** Removes an empty folder; false if something is in it. */
export function removeFolder(path: string): Promise<boolean> {
  const isFull = (error: unknown) => ['ENOTEMPTY', 'EEXIST'].includes(codeOf(error) ?? '')
  return retry(() =>
    call<boolean>('remove', path, (done) =>
      fs.rmdir(path, (error) => (isFull(error) ? done(undefined, false) : done(error, true))),
    ),
  )
}

/** Makes a folder and those above it; true if it is new. Links on the way are the user's own and are followed. */
export async function makeFolders(path: string): Promise<boolean> {
  return await onDisk(path, () => makeAll(path)).catch((error) => {
    throw diskError(error, 'create', path)
  })
}

/** An entry of a folder, as far as it matters here. */
export type FolderEntry = Pick<fs.Dirent, 'name' | 'isFile' | 'isDirectory' | 'isSymbolicLink' | 'isSocket' | 'isFIFO'>

/** The entries of a folder, in no order, and the names of those that are not UTF-8: such a name could not be kept as it is. */
export async function readFolder(path: string): Promise<{ entries: FolderEntry[]; misnamed: string[] }> {
  const listed = await whenFree(() =>
    call<fs.Dirent[]>('read', path, (done) => fs.readdir(path, { withFileTypes: true }, done)),
  )
  // The replacement character stands for bytes that are not UTF-8, unless the name really has it.
  const isSure = (name: string) => !name.includes('\ufffd')
  const entries: FolderEntry[] = listed.filter(({ name }) => isSure(name))
  const misnamed: string[] = []
  if (entries.length === listed.length) return { entries, misnamed }
  for (const bytes of await call<Buffer[]>('read', path, (done) => fs.readdir(path, { encoding: 'buffer' }, done))) {
    const name = bytes.toString()
    if (Buffer.compare(Buffer.from(name), bytes) !== 0) misnamed.push(name)
    else if (!isSure(name)) {
      const stats = await describe(join(path, name))
      if (stats) entries.push(Object.assign(stats, { name }))
    }
  }
  return { entries, misnamed }
}
