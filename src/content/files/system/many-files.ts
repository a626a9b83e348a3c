// Batch operations on many small files, run in a worker thread. The overhead of an asynchronous call from the main
// thread exceeds the cost of the system call itself, and each small file needs about ten calls.

import { basename } from 'node:path'
import { Worker } from 'node:worker_threads'
import { systemClock } from '../../../base/clock.ts'
import { diskOf } from '../../../base/disk-calls.ts'
import { platform } from '../../../base/platform.ts'
import { filesOpenInProgram, keepsProgramLocks } from '../../../base/program-locks.ts'
import type { Random } from '../../../base/random.ts'
import { awaitingDisk } from '../../../base/step-progress.ts'
import { cidFrom } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import type { AddRun } from '../add/add-run.ts'
import { diskError } from '../errors.ts'
import { fileIoTimes } from '../limits.ts'
import type { Part } from '../unixfs/unixfs.ts'
import { temporaryPath, underWay } from '../write/temporary.ts'
import { type Attributes, describe, moveNew, rename } from './disk.ts'
import type { Described, Done, Failed, Result, Task } from './file-thread.ts'

export type { Described }

export interface SmallFile extends Attributes {
  path: string
  bytes: Uint8Array
}

/**
 * A worker thread that exits after being idle for a while. Tasks are queued in the worker, so that it starts the next
 * one without waiting for the main thread.
 */
class FileThread {
  isOpen = true
  readonly #worker = startWorker()
  readonly #pendingAnswers: PromiseWithResolvers<Done>[] = []
  #cancelIdleTimer = (): void => {}

  constructor() {
    this.#worker.on('message', (done: Done) => this.#onAnswer(done)).on('error', (error) => this.#end(error))
  }

  perform(task: Task, transfer: ArrayBuffer[]): Promise<Done> {
    this.#worker.postMessage(task, transfer)
    this.#cancelIdleTimer()
    this.#worker.ref()

    const answer = Promise.withResolvers<Done>()
    this.#pendingAnswers.push(answer)
    return answer.promise
  }

  #onAnswer(done: Done): void {
    this.#pendingAnswers.shift()?.resolve(done)
    if (this.#pendingAnswers.length > 0) return

    this.#worker.unref()
    this.#cancelIdleTimer = systemClock.timer(fileIoTimes.fileThreadMs, () => this.#end())
  }

  #end(error?: unknown): void {
    this.isOpen = false
    for (const { reject } of this.#pendingAnswers.splice(0)) reject(error)
    void this.#worker.terminate()
  }
}

/** One thread per disk, so that a disk that hangs does not block the others. */
const threads = new Map<string, FileThread>()

function perform(task: Task, transfer: ArrayBuffer[] = []): Promise<Done> {
  const disk = diskOf(firstPathOf(task) ?? '')
  if (!threads.get(disk)?.isOpen) threads.set(disk, new FileThread())
  return awaitingDisk(threads.get(disk)!.perform(task, transfer))
}

function firstPathOf(task: Task): string | undefined {
  if ('paths' in task) return task.paths[0]
  if ('moves' in task) return task.moves[0]?.to
  return task.files[0]?.path
}

function startWorker(): Worker {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  return new Worker(new URL(`./file-thread.${extension}`, import.meta.url), {
    // Do not inherit the host application's flags, such as --input-type or --import. They are meant for its own code.
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  })
}

/** `lstat` of each path; undefined for a path that does not exist. */
export async function describeAll(paths: string[]): Promise<(Described | undefined | Error)[]> {
  const { results } = await perform({ do: 'look', paths })
  return results.map((result, index) =>
    isFailed(result) ? errorOf(result, 'read', paths[index]!) : (result as Described),
  )
}

/**
 * Makes files durable with one flush of each drive, and skips missing ones. `at` is a file's current path, and `path`
 * the one to show in errors. Returns false if this system cannot sync that way. Throws disk errors.
 */
export async function syncWithOneFlush(files: readonly { at: string; path: string }[]): Promise<boolean> {
  const { results } = await perform({ do: 'sync', paths: files.map((file) => file.at) })
  for (const [index, result] of results.entries()) {
    if (!isFailed(result)) continue
    const error = errorOf(result, 'write', files[index]!.path)
    if (error.code !== 'NOT_FOUND_PATH') throw error
  }
  return wasSyncSupported(results, files.length)
}

/**
 * Like `syncWithOneFlush`, for files and directories that must all exist. False after any failure; syncing them one by
 * one then reports the error.
 */
export async function trySyncWithOneFlush(paths: string[]): Promise<boolean> {
  const { results } = await perform({ do: 'sync', paths })
  return wasSyncSupported(results, paths.length) && !results.some(isFailed)
}

/** The thread returns one result for each file, or none at all if the system lacks the necessary call. */
function wasSyncSupported(results: readonly Result[], fileCount: number): boolean {
  return results.length === fileCount
}

/** The files that a program has locked or open for writing, as far as the system reports it. */
export function filesInUse(paths: string[]): Promise<ReadonlySet<string>> {
  return pathsPassing('check use', paths)
}

/** The files on which SQLite holds its exclusive lock, as far as the system reports it. */
export function filesLockedBySqlite(paths: string[]): Promise<ReadonlySet<string>> {
  return pathsPassing('check locks', paths)
}

async function pathsPassing(check: 'check use' | 'check locks', paths: string[]): Promise<ReadonlySet<string>> {
  if (paths.length === 0) return new Set()
  const { results } = await perform({ do: check, paths })
  return new Set(paths.filter((_, index) => results[index] === true))
}

/**
 * Adds files that each fit into one small block. The result is undefined for a file that is larger, is being written,
 * or cannot be read. The caller should add that file individually, which reports any error.
 */
export async function addAll(run: AddRun, paths: string[]): Promise<(Part | undefined)[]> {
  if (!keepsProgramLocks()) return await addInThread(run, paths)

  const unlocked = await withoutLockable(paths)
  const parts = await addInThread(run, unlocked)
  const partsByPath = new Map(unlocked.map((path, index) => [path, parts[index]]))
  return paths.map((path) => partsByPath.get(path))
}

/** The size of a database is a multiple of this, as is that of an empty lock file. */
const pageBytesMin = 512

/**
 * Leaves out the files that the embedding program may have locked, since the thread closes what it reads. That includes
 * possible databases that it has not opened, because it may do so while the thread is reading.
 */
async function withoutLockable(paths: string[]): Promise<string[]> {
  const described = await describeAll(paths)
  const isOpen = filesOpenInProgram()

  return paths.filter((path, index) => {
    const stats = described[index]
    if (!stats || stats instanceof Error || stats.size % pageBytesMin === 0) return false
    return !isOpen({ ...stats, name: basename(path), ino: Number(stats.ino) })
  })
}

async function addInThread(run: AddRun, paths: string[]): Promise<(Part | undefined)[]> {
  const mostBytes = Math.min(limits.inlineBytesMax, run.profile.chunkBytes)
  const giveBack = await run.bytesInFlight.take(paths.length * mostBytes)

  try {
    const { results, bytes, cids } = await perform({ do: 'read', paths, mostBytes, hashes: run.profile.rawLeaves })

    // The files' contents follow each other in `bytes`. The result of a file that was read is its end offset there.
    const parts: (Part | undefined)[] = []
    let startOffset = 0
    for (const [index, endOffset] of results.entries()) {
      if (typeof endOffset !== 'number') {
        parts.push(undefined)
        continue
      }

      const cid = cids && nthCid(cids, index, paths.length)
      const offsetInFile = 0
      const leaf = await run.putLeaf(bytes!.subarray(startOffset, endOffset), offsetInFile, paths[index]!, { cid })
      startOffset = endOffset

      // The file is complete: it has only one leaf, which is also its root.
      run.files++
      parts.push(leaf)
    }
    return parts
  } finally {
    giveBack()
  }
}

/** `cids` has the binary CIDs of `fileCount` files one after another, all of the same length. */
function nthCid(cids: Uint8Array, index: number, fileCount: number): ReturnType<typeof cidFrom> {
  const cidBytes = cids.byteLength / fileCount
  return cidFrom(cids.subarray(index * cidBytes, (index + 1) * cidBytes))
}

/**
 * Writes new files under temporary names beside their targets, without syncing them. Calls `place` with the temporary
 * path or the error of each. `place` must remove the temporary files that it does not move.
 */
export async function writeAll(
  { random }: { random: Random },
  files: readonly SmallFile[],
  place: (written: (string | Error)[]) => Promise<void>,
): Promise<void> {
  const temporaries = files.map(({ path }) => temporaryPath(path, random))
  for (const path of temporaries) underWay.add(path)

  try {
    const { bytes, ends } = joined(files)
    const tasks = files.map(({ mode, mtimeMs }, index) => ({
      path: temporaries[index]!,
      end: ends[index]!,
      mode,
      mtimeMs,
    }))

    const { results } = await perform({ do: 'write', files: tasks, bytes }, [bytes.buffer])
    const written = results.map((result, index) =>
      isFailed(result) ? errorOf(result, 'write', files[index]!.path) : temporaries[index]!,
    )
    await place(written)
  } finally {
    for (const path of temporaries) underWay.delete(path)
  }
}

/** The contents of files in one buffer, which can be transferred to the thread without a copy, and where each ends. */
function joined(files: readonly SmallFile[]): { bytes: Buffer<ArrayBuffer>; ends: number[] } {
  const totalBytes = files.reduce((sum, file) => sum + file.bytes.byteLength, 0)
  const bytes = Buffer.allocUnsafeSlow(totalBytes)
  const ends: number[] = []

  let offset = 0
  for (const file of files) {
    bytes.set(file.bytes, offset)
    offset += file.bytes.byteLength
    ends.push(offset)
  }
  return { bytes, ends }
}

/** The outcome of a move that did not happen, because the target exists and `replaces` is false. */
const targetExists = undefined
/** The outcome of a move whose file disappeared right afterwards. */
const vanished = null

type MoveOutcome = Described | typeof targetExists | typeof vanished

/** Renames files. The result for each is its new stats, `targetExists`, `vanished` or the error. */
export async function moveAll(
  moves: { from: string; to: string }[],
  { replaces = false } = {},
): Promise<(MoveOutcome | Error)[]> {
  // On Windows, a move may have to wait until a virus scanner closes the file. Bypass the worker thread there, because
  // in it that wait would delay all other files.
  if (platform.hasSharingViolations)
    return await Promise.all(moves.map(({ from, to }) => moveOne(from, to, replaces).catch((error: Error) => error)))

  const { results } = await perform({ do: 'move', moves, replaces })
  return results.map((result, index) =>
    isFailed(result) ? errorOf(result, 'write', moves[index]!.to) : moveOutcomeOf(result),
  )
}

/** Translates the thread's result of a move: the stats at the new path, or one of two other values. */
function moveOutcomeOf(result: Exclude<Result, Failed>): MoveOutcome {
  if (typeof result === 'object') return result

  const isNothingAtNewPath = result === undefined
  return isNothingAtNewPath ? vanished : targetExists
}

async function moveOne(from: string, to: string, replaces: boolean): Promise<MoveOutcome> {
  if (replaces) await rename(from, to)
  else if (!(await moveNew(from, to))) return targetExists
  return (await describe(to)) ?? vanished
}

function isFailed(result: Result): result is Failed {
  return typeof result === 'object' && 'message' in result
}

/** Rebuilds an error from the plain data that the thread has sent. */
function errorOf({ code, message }: Failed, doing: string, path: string): ReturnType<typeof diskError> {
  return diskError(Object.assign(new Error(message), { code }), doing, path)
}
