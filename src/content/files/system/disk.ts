// Promise wrappers for the file system calls on users' files, with errors that name the path. They use plain
// descriptors and callbacks, because for small files a FileHandle costs more than the I/O.

import fs from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fromCallback } from '../../../base/callback.ts'
import { onDisk } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { whenFree } from '../../../base/open-files.ts'
import { platform } from '../../../base/platform.ts'
import { closeAfterReading, openForReading } from '../../../base/program-locks.ts'
import { sharingRetry } from '../../../base/sharing-retry.ts'
import { Slots } from '../../../base/slots.ts'
import { diskError, FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import type { Place } from '../write/placed.ts'
import { exactId, type FileId, fileIdOf, isRounded } from './file-id.ts'
import { makeFolders as makeAll } from './make-folders.ts'
import { isAttributeRefusal } from './refusals.ts'

// Windows has neither flag, so opening a symbolic link or a pipe cannot be guarded against there.
const noFollow = fs.constants.O_NOFOLLOW ?? 0
const noWait = fs.constants.O_NONBLOCK ?? 0

/**
 * Runs a callback-style call within the limit on concurrent calls to the path's disk. `doing` is the verb in the error
 * message "cannot … 'path'".
 */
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
const readSlots = new Slots(fileIoLimits.userFilesOpenMax)
const writeSlots = new Slots(fileIoLimits.userFilesOpenMax)
/** For each open descriptor, the function that frees its slot in the limit on open files. */
const slotReleases = new Map<number, () => void>()

/** Waits for a free slot and opens a file. `closeFile` frees the slot. */
async function openFile(
  doing: string,
  path: string,
  how: { slots: Slots; flags: number; mode?: number; target: string },
): Promise<number> {
  const releaseSlot = await how.slots.take(1)

  try {
    const openForWriting = () => fromCallback<number>((done) => fs.open(path, how.flags, how.mode, done))
    const isReading = how.slots === readSlots
    const opening = () => (isReading ? openForReading(path, how.flags) : openForWriting())
    const descriptor = await retry(() => whenFree(() => onDisk(path, opening)))
    slotReleases.set(descriptor, releaseSlot)
    return descriptor
  } catch (error) {
    releaseSlot()
    throw diskError(error, doing, how.target)
  }
}

/**
 * Opens for reading, without following a symbolic link or blocking on a pipe. The caller must check the file's type.
 */
export function openToRead(path: string): Promise<number> {
  const flags = fs.constants.O_RDONLY | noFollow | noWait
  return openFile('read', path, { slots: readSlots, flags, target: path })
}

/**
 * Creates a file that must not exist yet. Errors name `target`, the path that the user knows. If a mode will be set
 * later, only the owner has access until then, because another user who opened the file earlier could keep reading.
 */
export function createNew(path: string, target: string, { mode }: Attributes = {}): Promise<number> {
  const { O_WRONLY, O_CREAT, O_EXCL } = fs.constants
  const flags = O_WRONLY | O_CREAT | O_EXCL | noFollow
  return openFile('write', path, { slots: writeSlots, flags, mode: mode === undefined ? 0o666 : 0o600, target })
}

/**
 * Opens a partial file to resume writing. Undefined unless it is a regular file of this user with a single hard link,
 * because anyone with write access to the directory could have substituted it. Also undefined if it is longer than
 * `mostBytes`, because the excess would remain.
 */
export async function openBegun(path: string, mostBytes: number): Promise<number | undefined> {
  const flags = fs.constants.O_RDWR | noFollow | noWait
  const descriptor = await openFile('write', path, { slots: writeSlots, flags, target: path }).catch(useFallback)
  if (descriptor === undefined) return undefined

  const stats = await describeOpen(descriptor, path)
  const isOwn = stats.isFile() && stats.nlink === 1 && stats.uid === (process.getuid?.() ?? stats.uid)
  if (isOwn && stats.size <= mostBytes) return descriptor

  await closeFile(descriptor, path)
  return undefined
}

/** Opens a file for writing, even a read-only one, because some systems need write access to sync it. */
export async function openToSync(path: string, target: string): Promise<number> {
  const opening = (): Promise<number> =>
    openFile('write', path, { slots: writeSlots, flags: fs.constants.O_WRONLY | noFollow, target })

  const stats = await describe(path)
  if (!stats?.isFile()) return await opening()
  const isWritable = (stats.mode & 0o200) !== 0
  if (isWritable) return await opening()

  // Make the file writable for its owner, just long enough to open it.
  const mode = stats.mode & 0o777
  await setAttributes(path, { mode: mode | 0o200 })
  return await opening().finally(() => setAttributes(path, { mode }))
}

/** Opens a second descriptor, for direct I/O, on a file that is being written; undefined if that is unsupported. */
export async function openDirect(path: string): Promise<number | undefined> {
  const { O_DIRECT, O_WRONLY } = fs.constants
  if (O_DIRECT === undefined) return undefined
  const opening = openFile('write', path, { slots: writeSlots, flags: O_WRONLY | O_DIRECT | noFollow, target: path })
  return await opening.catch(useFallback)
}

export async function closeFile(descriptor: number, path: string): Promise<void> {
  const releaseSlot = slotReleases.get(descriptor)
  // Forget the descriptor first, because its number can be reused as soon as it is closed.
  slotReleases.delete(descriptor)
  await call<void>('close', path, (done) => closeAfterReading(descriptor).then(done, done)).finally(releaseSlot)
}

export type Stats = Omit<fs.Stats, 'ino'> & { ino: FileId }

/** `stat` with an exact file ID. It makes a second call, with bigints, only if the ID is too large for a number. */
function statExactly(
  stat: (options: fs.StatOptions, done: (error: unknown, stats?: fs.Stats | fs.BigIntStats) => void) => void,
  done: (error: unknown, stats?: Stats) => void,
): void {
  stat({ bigint: false }, (error, first) => {
    const stats = first as fs.Stats | undefined
    if (!stats || !isRounded(stats.ino)) return done(error, stats)

    stat({ bigint: true }, (_, second) => {
      const ino = exactId(stats.ino, second as fs.BigIntStats | undefined)
      done(undefined, Object.assign(stats, { ino }))
    })
  })
}

export function describeOpen(descriptor: number, path: string): Promise<Stats> {
  return call<Stats>('read', path, (done) => statExactly((options, next) => fs.fstat(descriptor, options, next), done))
}

/** `lstat` of a path; undefined if it does not exist. */
export function describe(path: string): Promise<Stats | undefined> {
  return call<Stats | undefined>('read', path, (done) =>
    statExactly(
      (options, next) => fs.lstat(path, options, next),
      (error, stats) => done(codeOf(error) === 'ENOENT' ? undefined : error, stats),
    ),
  )
}

/** Throws PERMISSION unless this user may change the entries of a directory. */
export function requireWriteAccess(path: string): Promise<void> {
  return call('write to', path, (done) => fs.access(path, fs.constants.W_OK, done))
}

/** A fingerprint of a file's state on the disk. Any modification, even a rename, changes `mark`. */
export interface Mark extends Place {
  mark: string
  isFolder: boolean
}

/**
 * The fingerprint of a path; undefined if it does not exist. The call blocks, so use it only for files that were just
 * read or written. Their metadata is cached, and an asynchronous call would take ten times as long.
 */
export function markAt(path: string): Mark | undefined {
  const stats = fs.lstatSync(path, { bigint: true, throwIfNoEntry: false })
  if (!stats) return undefined

  const mark = [stats.ino, stats.ctimeNs, stats.size].map((figure) => figure.toString(36)).join(' ')
  // Computed as Node.js does without `bigint`, so that the two values compare equal.
  const wholeSeconds = Number(stats.ctimeNs / 1_000_000_000n)
  const nanoseconds = Number(stats.ctimeNs % 1_000_000_000n)
  const ctimeMs = wholeSeconds * 1_000 + nanoseconds / 1e6

  return { mark, ino: fileIdOf(stats.ino), ctimeMs, isFolder: stats.isDirectory() }
}

/** The permission bits and the modification time in nanoseconds, without following a symbolic link. */
export async function describeExactly(path: string): Promise<{ mode: number; mtimeNs: bigint }> {
  const stats = await call<fs.BigIntStats>('read', path, (done) => fs.lstat(path, { bigint: true }, done))
  return { mode: Number(stats.mode) & 0o7777, mtimeNs: stats.mtimeNs }
}

/** Reads exactly `length` bytes into `bytes`, by default a new buffer; undefined if the file ends first. */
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

/**
 * Reads a whole small file, without following a symbolic link. Throws NOT_FOUND_PATH if it is missing, and SPECIAL_FILE
 * if it is too large or not a regular file.
 */
export async function readSmall(path: string, mostBytes: number): Promise<Uint8Array> {
  const descriptor = await openToRead(path)
  try {
    const stats = await describeOpen(descriptor, path)
    if (!stats.isFile()) throw new FilesError('SPECIAL_FILE', `'${path}' is not a regular file`)
    if (stats.size > mostBytes) throw new FilesError('SPECIAL_FILE', `'${path}' is too large`)

    return (await readAt(descriptor, path, 0, stats.size)) ?? new Uint8Array(0)
  } finally {
    await closeFile(descriptor, path)
  }
}

export async function writeAt(descriptor: number, path: string, offset: number, bytes: Uint8Array): Promise<void> {
  let at = 0
  while (at < bytes.byteLength) {
    at += await call<number>('write', path, (done) =>
      fs.write(descriptor, bytes, at, bytes.byteLength - at, offset + at, done),
    )
  }
}

export function setLength(descriptor: number, path: string, sizeBytes: number): Promise<void> {
  return call<void>('write', path, (done) => fs.ftruncate(descriptor, sizeBytes, done))
}

/** A file's metadata. */
export interface Attributes {
  /** Permission bits. */
  mode?: number | undefined
  /** The modification time, in milliseconds since 1970. */
  mtimeMs?: number | undefined
}

/** Converts a time for `utimes`. Node.js takes a negative number as "now", so a time before 1970 becomes a Date. */
function timeOf(mtimeMs: number): number | Date {
  return mtimeMs < 0 ? new Date(mtimeMs) : mtimeMs / 1_000
}

function setAttribute(path: string, start: (done: (error: unknown) => void) => void): Promise<void> {
  return call<void>('write', path, (done) => start((error) => done(isAttributeRefusal(error) ? undefined : error)))
}

/** Sets the attributes of an open file. Those that are undefined, or that the file system refuses, stay unchanged. */
export async function setOpen(descriptor: number, path: string, { mode, mtimeMs }: Attributes): Promise<void> {
  if (mode !== undefined) await setAttribute(path, (done) => fs.fchmod(descriptor, mode, done))
  if (mtimeMs === undefined) return
  const time = timeOf(mtimeMs)
  await setAttribute(path, (done) => fs.futimes(descriptor, time, time, done))
}

/** Sets the attributes of a file or directory by path, following symbolic links. Refusals are ignored. */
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

/** Syncs a file, or the entries of a directory, by path. Does nothing where the system does not support that. */
export async function syncPath(path: string): Promise<void> {
  const writable = platform.syncNeedsWriteAccess ? await openToSync(path, path).catch(useFallback) : undefined
  const descriptor = writable ?? (await openToRead(path))

  try {
    await call<void>('write', path, (done) =>
      fs.fsync(descriptor, (error) => done(isSyncUnsupported(error) ? undefined : error)),
    )
  } finally {
    await closeFile(descriptor, path)
  }
}

function isSyncUnsupported(error: unknown): boolean {
  return ['EINVAL', 'EPERM', 'EISDIR', 'EBADF'].includes(codeOf(error) ?? '')
}

/** A callback that reports whether a path was created: false instead of an error if it exists. */
function createdUnlessExists(done: (error: unknown, isCreated?: boolean) => void): (error: unknown) => void {
  return (error) => {
    if (codeOf(error) === 'EEXIST') done(undefined, false)
    else done(error, true)
  }
}

export function rename(from: string, to: string): Promise<void> {
  return retry(() => call<void>('write', to, (done) => fs.rename(from, to, done)))
}

/** Creates a hard link; false if the name is taken. Throws if the file system has no hard links. */
export function linkFile(path: string, second: string): Promise<boolean> {
  return call<boolean>('create', second, (done) => fs.link(path, second, createdUnlessExists(done)))
}

/** Moves a file or symbolic link without replacing anything; false if the target exists. */
export async function moveNew(from: string, to: string): Promise<boolean> {
  // A hard link fails atomically if the target exists. `isLinked` is undefined if no link could be attempted or made.
  const wouldFollow = platform.linkFollowsSymlinks && (await describe(from))?.isSymbolicLink()
  const isLinked = wouldFollow ? undefined : await linkFile(from, to).catch(useFallback)
  if (isLinked === false) return false

  if (isLinked === undefined) {
    // No hard link is possible, so check and then rename. That leaves a short race with other programs.
    if (await describe(to)) return false
    await rename(from, to)
    return true
  }

  // The old name may be gone already, if another program is deleting the directory.
  await remove(from).catch((error: unknown) => {
    if (codeOf(error) !== 'NOT_FOUND_PATH') throw error
  })
  return true
}

export function remove(path: string): Promise<void> {
  return retry(() => call<void>('remove', path, (done) => fs.unlink(path, done)))
}

export function realPath(path: string): Promise<string> {
  return call<string>('read', path, (done) => fs.realpath.native(path, done))
}

/** Like `realPath`, for a path that may not exist yet: resolves its nearest existing ancestor and appends the rest. */
export async function futurePath(path: string): Promise<string> {
  const full = resolve(path)
  const parent = dirname(full)
  return await realPath(full).catch(async () => {
    if (parent === full) return full
    return join(await futurePath(parent), basename(full))
  })
}

/** The target of a symbolic link, as raw bytes. */
export function readLink(path: string): Promise<Uint8Array> {
  return call<Uint8Array>('read', path, (done) => fs.readlink(path, { encoding: 'buffer' }, done))
}

/** Creates a symbolic link. Throws TARGET_EXISTS if the path exists. */
export function makeLink(target: Uint8Array, path: string): Promise<void> {
  const bytes = Buffer.from(target)
  // Node.js detects whether the target is a directory only if it is given as a string.
  const typedTarget = platform.hasTypedSymlinks ? bytes.toString() : bytes
  return call<void>('create', path, (done) => fs.symlink(typedTarget, path, done))
}

/** Creates a directory; false if the path exists. */
export function makeFolder(path: string): Promise<boolean> {
  return call<boolean>('create', path, (done) => fs.mkdir(path, createdUnlessExists(done)))
}

/** Removes a directory; false if it is not empty. */
export function removeFolder(path: string): Promise<boolean> {
  const isNotEmpty = (error: unknown) => ['ENOTEMPTY', 'EEXIST'].includes(codeOf(error) ?? '')
  return retry(() =>
    call<boolean>('remove', path, (done) =>
      fs.rmdir(path, (error) => (isNotEmpty(error) ? done(undefined, false) : done(error, true))),
    ),
  )
}

/**
 * Creates a directory and its parents; true if it is new. Symbolic links in the path are the user's own and are
 * followed.
 */
export async function makeFolders(path: string): Promise<boolean> {
  return await onDisk(path, () => makeAll(path)).catch((error) => {
    throw diskError(error, 'create', path)
  })
}

/** The parts of a directory entry that callers use. */
export type FolderEntry = Pick<fs.Dirent, 'name' | 'isFile' | 'isDirectory' | 'isSymbolicLink' | 'isSocket' | 'isFIFO'>

/**
 * The entries of a directory, unordered. Names that are not valid UTF-8 cannot be preserved, and are listed in
 * `misnamed`.
 */
export async function readFolder(path: string): Promise<{ entries: FolderEntry[]; misnamed: string[] }> {
  const listed = await whenFree(() =>
    call<fs.Dirent[]>('read', path, (done) => fs.readdir(path, { withFileTypes: true }, done)),
  )

  const entries: FolderEntry[] = listed.filter(({ name }) => isSurelyValid(name))
  if (platform.listsReparsePointsAsLinks) await correctLinkTypes(path, entries)
  if (entries.length === listed.length) return { entries, misnamed: [] }

  const doubtful = await readDoubtfulEntries(path)
  return { entries: entries.concat(doubtful.entries), misnamed: doubtful.misnamed }
}

/** Node.js decodes invalid UTF-8 as U+FFFD. A name with that character is doubtful, since it may also be valid. */
function isSurelyValid(name: string): boolean {
  return !name.includes('\ufffd')
}

/** Windows lists other reparse points, such as cloud files, as links too. Gives each the type that `lstat` reports. */
async function correctLinkTypes(path: string, entries: FolderEntry[]): Promise<void> {
  for (const [at, entry] of entries.entries()) {
    if (!entry.isSymbolicLink()) continue

    // If this fails, the entry stays a link, and reading it reports the error.
    const stats = await describe(join(path, entry.name)).catch(useFallback)
    if (stats) entries[at] = Object.assign(stats, { name: entry.name })
  }
}

/** Lists a directory again with the raw bytes of its names, to tell which of the doubtful names are valid. */
async function readDoubtfulEntries(path: string): Promise<{ entries: FolderEntry[]; misnamed: string[] }> {
  const rawNames = await call<Buffer[]>('read', path, (done) => fs.readdir(path, { encoding: 'buffer' }, done))

  const entries: FolderEntry[] = []
  const misnamed: string[] = []
  for (const bytes of rawNames) {
    const name = bytes.toString()
    const isValidUtf8 = Buffer.compare(Buffer.from(name), bytes) === 0
    if (!isValidUtf8) {
      misnamed.push(name)
    } else if (!isSurelyValid(name)) {
      const stats = await describe(join(path, name))
      if (stats) entries.push(Object.assign(stats, { name }))
    }
  }

  return { entries, misnamed }
}
