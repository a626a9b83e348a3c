// The thread that does what `many-files.ts` asks for: plain calls to the file system, one after another. Each costs it some
// microseconds, where a call from the main thread costs ten times as much, and may take as long as a slow disk wants.

import fs from 'node:fs'
import { dirname } from 'node:path'
import { parentPort } from 'node:worker_threads'
import { free } from '../../../base/bytes.ts'
import { Block, codecs } from '../../../core/block.ts'
import { renameUnlessTaken } from './exchange.ts'
import { areInUse, areLockedBySqlite } from './in-use.ts'
import { isLocalDisk } from './mounts.ts'
import { isAttributeRefusal } from './refusals.ts'

/** What is at a path, a link not followed. */
export interface Described {
  /** With the kind of what it is, as the system has it. */
  mode: number
  size: number
  mtimeMs: number
  ctimeMs: number
  /** When it was made; 0 where the disk does not know. */
  birthtimeMs: number
  ino: number
  dev: number
  nlink: number
}

export interface NewSmallFile {
  path: string
  /** Where its bytes end in those of all, which lie one after another. */
  end: number
  /** Permission bits; those of any new file if left out. */
  mode: number | undefined
  mtimeMs: number | undefined
}

export type Task =
  | { do: 'look'; paths: string[] }
  | { do: 'check use'; paths: string[] }
  | { do: 'check locks'; paths: string[] }
  /** `hashes`: the CID of each as a raw leaf is wanted too. */
  | { do: 'read'; paths: string[]; mostBytes: number; hashes: boolean }
  | { do: 'write'; files: NewSmallFile[]; bytes: Uint8Array }
  | { do: 'move'; moves: { from: string; to: string }[]; replaces: boolean }

export interface Failed {
  code: string | undefined
  message: string
}

/**
 * What became of one thing that was asked. `undefined`: nothing is there. `true`: it is written. `false`: something was in the way.
 * A number: where its bytes end in those of all.
 */
export type Result = Described | Failed | boolean | number | undefined

export interface Done {
  /** In the order of what was asked. */
  results: Result[]
  bytes?: Uint8Array
  /** The bytes of a CID for each file, also for those that could not be read. */
  cids?: Uint8Array | undefined
}

const { O_RDONLY, O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW = 0, O_NONBLOCK = 0 } = fs.constants

function describe(path: string): Described | undefined {
  const stats = fs.lstatSync(path, { throwIfNoEntry: false })
  if (!stats) return undefined
  const { mode, size, mtimeMs, ctimeMs, birthtimeMs, ino, dev, nlink } = stats
  return { mode, size, mtimeMs, ctimeMs, birthtimeMs, ino, dev, nlink }
}

/** One that cannot be written leaves nothing behind. */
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
  for (let at = 0; at < bytes.byteLength; ) at += fs.writeSync(descriptor, bytes, at)
  // Some bits are masked when it is made.
  if (mode !== undefined && (fs.fstatSync(descriptor).mode & 0o7777) !== mode)
    setAttribute(() => fs.fchmodSync(descriptor, mode))
  if (mtimeMs === undefined) return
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

function moveAll({ moves, replaces }: Extract<Task, { do: 'move' }>): Result[] {
  const folders = new Set(replaces ? [] : moves.map(({ to }) => dirname(to)))
  const local = new Set(folders.values().filter(isLocalDisk))
  return each(moves, ({ from, to }) =>
    local.has(dirname(to)) && renameUnlessTaken(from, to) ? describe(to) : move(from, to, replaces),
  )
}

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

/** The whole of a file into these bytes, if nobody writes to it meanwhile: how many they are. Undefined if it is none, or too large. */
function read(path: string, bytes: Uint8Array): number | undefined {
  const descriptor = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
  try {
    const before = fs.fstatSync(descriptor)
    if (!before.isFile() || before.size > bytes.byteLength) return undefined
    let at = 0
    for (let count = 1; at < before.size && count > 0; at += count)
      count = fs.readSync(descriptor, bytes, at, before.size - at, at)
    // By path, not by descriptor: a file that was replaced meanwhile has changed too.
    const after = describe(path)
    const isSame = after?.size === at && after.mtimeMs === before.mtimeMs && after.ino === before.ino
    return isSame && at === before.size ? at : undefined
  } finally {
    fs.closeSync(descriptor)
  }
}

function each<T>(items: readonly T[], work: (item: T, at: number) => Result): Result[] {
  return items.map((item, at) => {
    try {
      return work(item, at)
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      return { code, message }
    }
  })
}

function carryOut(task: Task): Done {
  if (task.do === 'look') return { results: each(task.paths, describe) }
  if (task.do === 'check use') return { results: areInUse(task.paths) }
  if (task.do === 'check locks') return { results: areLockedBySqlite(task.paths) }
  if (task.do === 'move') return { results: moveAll(task) }
  if (task.do === 'read') return readAll(task)
  let start = 0
  const results = each(task.files, (file) => {
    const bytes = task.bytes.subarray(start, file.end)
    start = file.end
    return write(file, bytes)
  })
  free(task.bytes)
  return { results }
}

/** Of a raw leaf: two, and a SHA-256 behind two more. */
const cidBytes = 36
/** Where files are read to, before it is known how much they are together. */
let room = new Uint8Array(0)

function readAll({ paths, mostBytes, hashes }: Extract<Task, { do: 'read' }>): Done {
  if (room.byteLength < paths.length * mostBytes) room = new Uint8Array(paths.length * mostBytes)
  const cids = hashes ? new Uint8Array(paths.length * cidBytes) : undefined
  let end = 0
  const results = each(paths, (path, at) => {
    const length = read(path, room.subarray(end, end + mostBytes))
    if (length === undefined) return undefined
    cids?.set(Block.of(codecs.raw, room.subarray(end, end + length)).cid.bytes, at * cidBytes)
    end += length
    return end
  })
  return { results, bytes: room.slice(0, end), cids }
}

parentPort?.on('message', (task: Task) => {
  const done = carryOut(task)
  const moved = [done.bytes, done.cids].flatMap((each) => (each ? [each.buffer as ArrayBuffer] : []))
  parentPort?.postMessage(done, moved)
})
