// The worker thread of many-files.ts, which makes synchronous file system calls in sequence. Each costs a few
// microseconds, a tenth of an asynchronous call from the main thread, and a slow disk blocks only this thread.

import fs from 'node:fs'
import { dirname } from 'node:path'
import { parentPort } from 'node:worker_threads'
import { free } from '../../../base/bytes.ts'
import { Block, codecs } from '../../../core/block.ts'
import { renameUnlessTaken } from './exchange.ts'
import { systemFunction } from './ffi.ts'
import { exactId, type FileId, isRounded } from './file-id.ts'
import { areInUse, areLockedBySqlite } from './in-use.ts'
import { isLocalDisk } from './mounts.ts'
import { isAttributeRefusal } from './refusals.ts'

/** The result of `lstat`, as plain data. */
export interface Described {
  /** The file type and permission bits, as in `st_mode`. */
  mode: number
  size: number
  mtimeMs: number
  ctimeMs: number
  /** The creation time; 0 if the file system does not record it. */
  birthtimeMs: number
  ino: FileId
  dev: number
  nlink: number
  blocks: number
}

export interface NewSmallFile {
  path: string
  /** The end offset of its content in the task's `bytes`, which holds all files in sequence. */
  end: number
  /** Permission bits; undefined for the default of new files. */
  mode: number | undefined
  mtimeMs: number | undefined
}

export type Task =
  | { do: 'look'; paths: string[] }
  | { do: 'check use'; paths: string[] }
  | { do: 'check locks'; paths: string[] }
  | { do: 'sync'; paths: string[] }
  /** With `hashes`, each file's CID as a raw leaf is computed too. */
  | { do: 'read'; paths: string[]; mostBytes: number; hashes: boolean }
  | { do: 'write'; files: NewSmallFile[]; bytes: Uint8Array }
  | { do: 'move'; moves: { from: string; to: string }[]; replaces: boolean }

export interface Failed {
  code: string | undefined
  message: string
}

/**
 * The result for one file of a task. `Failed` reports an error. Otherwise the result depends on the task:
 * - `look`: the file's description; undefined if there is no such file.
 * - `check use`, `check locks`: whether the file is in use, or locked.
 * - `sync`: true or undefined, which both mean success.
 * - `read`: the end offset of the content in the returned `bytes`; undefined if `read` below declines the file.
 * - `write`: true.
 * - `move`: as for `look`, at the new path; false if the target exists and must not be replaced.
 */
export type Result = Described | Failed | boolean | number | undefined

export interface Done {
  /** In the order of the task's files. */
  results: Result[]
  bytes?: Uint8Array
  /** The binary CIDs of the files, concatenated. A file that could not be read has zeros in its place. */
  cids?: Uint8Array | undefined
}

const { O_RDONLY, O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW = 0, O_NONBLOCK = 0 } = fs.constants

/** A file's inode number. One that a plain number has rounded is read again as a bigint. */
function idOf({ ino }: fs.Stats, statAgain: () => fs.BigIntStats | undefined): FileId {
  return isRounded(ino) ? exactId(ino, statAgain()) : ino
}

function describe(path: string): Described | undefined {
  const stats = fs.lstatSync(path, { throwIfNoEntry: false })
  if (!stats) return undefined

  const { mode, size, mtimeMs, ctimeMs, birthtimeMs, dev, nlink, blocks } = stats
  const ino = idOf(stats, () => fs.lstatSync(path, { bigint: true, throwIfNoEntry: false }))
  return { mode, size, mtimeMs, ctimeMs, birthtimeMs, ino, dev, nlink, blocks }
}

/** Creates and writes a file, and removes it again if writing fails. */
function write(file: NewSmallFile, bytes: Uint8Array): true {
  const { path, mode } = file
  const descriptor = fs.openSync(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode ?? 0o666)

  let isWritten = false
  try {
    fill(descriptor, file, bytes)
    isWritten = true
  } finally {
    fs.closeSync(descriptor)
    if (!isWritten) fs.rmSync(path, { force: true })
  }
  return true
}

function fill(descriptor: number, { mode, mtimeMs }: NewSmallFile, bytes: Uint8Array): void {
  let at = 0
  while (at < bytes.byteLength) at += fs.writeSync(descriptor, bytes, at)

  // The umask may have cleared some bits at creation.
  if (mode !== undefined && (fs.fstatSync(descriptor).mode & 0o7777) !== mode)
    setAttribute(() => fs.fchmodSync(descriptor, mode))

  if (mtimeMs === undefined) return
  // Node.js takes a negative number of seconds as "now", so a time before 1970 is passed as a Date.
  const time = mtimeMs < 0 ? new Date(mtimeMs) : mtimeMs / 1_000
  setAttribute(() => fs.futimesSync(descriptor, time, time))
}

function setAttribute(set: () => void): void {
  try {
    set()
  } catch (error) {
    if (!isAttributeRefusal(error)) throw error
  }
}

/** Without `replaces`, a local disk can do each move in one call. Otherwise it takes a hard link and an unlink. */
function moveAll({ moves, replaces }: Extract<Task, { do: 'move' }>): Result[] {
  const folders = new Set(replaces ? [] : moves.map(({ to }) => dirname(to)))
  const localFolders = new Set(folders.values().filter(isLocalDisk))

  return mapCatching(moves, ({ from, to }) => {
    const isRenamed = localFolders.has(dirname(to)) && renameUnlessTaken(from, to)
    return isRenamed ? describe(to) : move(from, to, replaces)
  })
}

/** Returns false if the target exists and must not be replaced. */
function move(from: string, to: string, replaces: boolean): Described | false | undefined {
  if (replaces) {
    fs.renameSync(from, to)
    return describe(to)
  }

  try {
    fs.linkSync(from, to)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }

  try {
    fs.unlinkSync(from)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
  return describe(to)
}

/**
 * Reads a whole file into `bytes` and returns its length. Undefined if it is not a regular file, is too large, or
 * changed during the read.
 */
function read(path: string, bytes: Uint8Array): number | undefined {
  const descriptor = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
  try {
    const before = fs.fstatSync(descriptor)
    if (!before.isFile() || before.size > bytes.byteLength) return undefined

    const readBytes = readUpTo(descriptor, bytes, before.size)

    // Check the path instead of the descriptor, to also detect a file that was replaced during the read.
    const after = describe(path)
    const ino = idOf(before, () => fs.fstatSync(descriptor, { bigint: true }))
    const isUnchanged = after?.size === before.size && after.mtimeMs === before.mtimeMs && after.ino === ino
    return isUnchanged && readBytes === before.size ? readBytes : undefined
  } finally {
    fs.closeSync(descriptor)
  }
}

/** Returns the number of bytes read, which is below `length` if the file ends early. */
function readUpTo(descriptor: number, bytes: Uint8Array, length: number): number {
  let at = 0
  while (at < length) {
    const count = fs.readSync(descriptor, bytes, at, length - at, at)
    if (count === 0) break
    at += count
  }
  return at
}

/** Does the work for each item. An error becomes the result of its item. */
function mapCatching<T>(items: readonly T[], work: (item: T, at: number) => Result): Result[] {
  return items.map((item, at) => {
    try {
      return work(item, at)
    } catch (error) {
      return failureOf(error)
    }
  })
}

function failureOf(error: unknown): Failed {
  const { code, message } = error as NodeJS.ErrnoException
  return { code, message }
}

const plainSync = systemFunction(
  (ffi) => ffi.dlopen(null, { fsync: { arguments: ['int32'], return: 'int32' } }).functions.fsync,
)

/**
 * Makes files durable on macOS with one flush of each drive's cache. The first file of each device gets that flush,
 * after all other files have had the C library's cheaper `fsync`; fcntl(2) guarantees that this persists them too.
 * Returns an empty list if that `fsync` is unavailable.
 */
function syncWithOneFlush(paths: readonly string[]): Result[] {
  const fsync = plainSync()
  if (!fsync) return []

  using closedAfterFlush = new DisposableStack()
  const firstOnDevice = new Map<number, { at: number; descriptor: number }>()

  const results = mapCatching(paths, (path, at) => {
    using closedAfterFile = new DisposableStack()
    const descriptor = closedAfterFile.adopt(fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK), fs.closeSync)
    const { dev } = fs.fstatSync(descriptor)

    if (firstOnDevice.has(dev)) {
      if (fsync(descriptor) !== 0) throw new Error('fsync failed')
      return true
    }

    // The first file of a device stays open for the flush below, which also decides its result.
    firstOnDevice.set(dev, { at, descriptor })
    closedAfterFlush.use(closedAfterFile.move())
    return true
  })

  for (const { at, descriptor } of firstOnDevice.values()) results[at] = flushDrive(descriptor)
  return results
}

/** On macOS, the `fsync` of Node.js also flushes the drive's cache. Returns undefined on success. */
function flushDrive(descriptor: number): Failed | undefined {
  try {
    fs.fsyncSync(descriptor)
    return undefined
  } catch (error) {
    return failureOf(error)
  }
}

function carryOut(task: Task): Done {
  switch (task.do) {
    case 'look':
      return { results: mapCatching(task.paths, describe) }
    case 'check use':
      return { results: areInUse(task.paths) }
    case 'check locks':
      return { results: areLockedBySqlite(task.paths) }
    case 'sync':
      return { results: syncWithOneFlush(task.paths) }
    case 'move':
      return { results: moveAll(task) }
    case 'read':
      return readAll(task)
    case 'write':
      return { results: writeAll(task) }
  }
}

function writeAll({ files, bytes }: Extract<Task, { do: 'write' }>): Result[] {
  let start = 0
  const results = mapCatching(files, (file) => {
    const content = bytes.subarray(start, file.end)
    start = file.end
    return write(file, content)
  })

  free(bytes)
  return results
}

/** The length of a raw leaf's CID: one byte each for version, codec, hash code and digest length, then the SHA-256. */
const cidBytes = 36
/** A reusable buffer into which files are read before their total size is known. */
let readBuffer = new Uint8Array(0)

function readAll({ paths, mostBytes, hashes }: Extract<Task, { do: 'read' }>): Done {
  if (readBuffer.byteLength < paths.length * mostBytes) readBuffer = new Uint8Array(paths.length * mostBytes)
  const cids = hashes ? new Uint8Array(paths.length * cidBytes) : undefined

  let end = 0
  const results = mapCatching(paths, (path, at) => {
    const length = read(path, readBuffer.subarray(end, end + mostBytes))
    if (length === undefined) return undefined

    if (cids) {
      const { cid } = Block.of(codecs.raw, readBuffer.subarray(end, end + length))
      cids.set(cid.bytes, at * cidBytes)
    }
    end += length
    return end
  })

  return { results, bytes: readBuffer.slice(0, end), cids }
}

parentPort?.on('message', (task: Task) => {
  const done = carryOut(task)
  const buffers = [done.bytes, done.cids].filter((array) => array !== undefined)
  const transferred = buffers.map(({ buffer }) => buffer as ArrayBuffer)
  parentPort?.postMessage(done, transferred)
})
