// Doing the same with many small files at once, in a thread of their own. Each call to the file system that the main thread makes and
// waits for costs it more than the call itself, and a small file takes about ten.

import { Worker } from 'node:worker_threads'
import { systemClock } from '../../../base/clock.ts'
import { diskOf } from '../../../base/disk-calls.ts'
import { platform } from '../../../base/platform.ts'
import type { Random } from '../../../base/random.ts'
import { cidFrom } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import type { AddRun } from '../add/add-file.ts'
import { diskError } from '../errors.ts'
import type { Part } from '../unixfs/unixfs.ts'
import { temporaryPath, underWay } from '../write/temporary.ts'
import { type Attributes, describe, moveNew, rename } from './disk.ts'
import type { Described, Done, Failed, Result, Task } from './file-thread.ts'

export type { Described }

export interface SmallFile extends Attributes {
  path: string
  bytes: Uint8Array
}

/** Tasks queue in the thread, so that it starts the next one without waiting for the main thread. It ends when it has been idle. */
class FileThread {
  isOpen = true
  readonly #worker = begin()
  readonly #waiting: PromiseWithResolvers<Done>[] = []
  #cancelEnd = (): void => {}

  constructor() {
    this.#worker.on('message', (done: Done) => this.#answered(done)).on('error', (error) => this.#end(error))
  }

  perform(task: Task, transfer: ArrayBuffer[]): Promise<Done> {
    this.#worker.postMessage(task, transfer)
    this.#cancelEnd()
    this.#worker.ref()
    const answer = Promise.withResolvers<Done>()
    this.#waiting.push(answer)
    return answer.promise
  }

  #answered(done: Done): void {
    this.#waiting.shift()?.resolve(done)
    if (this.#waiting.length > 0) return
    this.#worker.unref()
    this.#cancelEnd = systemClock.timer(times.fileThreadMs, () => this.#end())
  }

  #end(error?: unknown): void {
    this.isOpen = false
    for (const { reject } of this.#waiting.splice(0)) reject(error)
    void this.#worker.terminate()
  }
}

/** By disk, so that one that hangs holds up no other. */
const threads = new Map<string, FileThread>()

function perform(task: Task, transfer: ArrayBuffer[] = []): Promise<Done> {
  const first = 'paths' in task ? task.paths[0] : 'moves' in task ? task.moves[0]?.to : task.files[0]?.path
  const disk = diskOf(first ?? '')
  if (!threads.get(disk)?.isOpen) threads.set(disk, new FileThread())
  return threads.get(disk)!.perform(task, transfer)
}

function begin(): Worker {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  return new Worker(new URL(`./file-thread.${extension}`, import.meta.url), {
    // The flags of a host application, such as --input-type or --import, are meant for its own code.
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  })
}

/** What is at each of these paths; undefined where nothing is. */
export async function describeAll(paths: string[]): Promise<(Described | undefined | Error)[]> {
  const { results } = await perform({ do: 'look', paths })
  return results.map((each, at) =>
    isFailed(each) ? diskError(errorOf(each), 'read', paths[at]!) : (each as Described),
  )
}

/** Those of the files that a program has open for writing or locked, as far as the system tells. */
export function filesInUse(paths: string[]): Promise<ReadonlySet<string>> {
  return checked('check use', paths)
}

/** Those of the files on which SQLite holds its exclusive lock, as far as the system tells. */
export function filesLockedBySqlite(paths: string[]): Promise<ReadonlySet<string>> {
  return checked('check locks', paths)
}

async function checked(check: 'check use' | 'check locks', paths: string[]): Promise<ReadonlySet<string>> {
  if (paths.length === 0) return new Set()
  const { results } = await perform({ do: check, paths })
  return new Set(paths.filter((_, at) => results[at] === true))
}

/**
 * Adds files of one small block each. Undefined for one that is no such file, that is being written, or that cannot be read: whoever
 * adds it by itself is told which.
 */
export async function addAll(run: AddRun, paths: string[]): Promise<(Part | undefined)[]> {
  const mostBytes = Math.min(limits.inlineBytesMax, run.profile.chunkBytes)
  const giveBack = await run.bytesInFlight.take(paths.length * mostBytes)
  try {
    const { results, bytes, cids } = await perform({ do: 'read', paths, mostBytes, hashes: run.profile.rawLeaves })
    const cidBytes = (cids?.byteLength ?? 0) / paths.length
    const parts: (Part | undefined)[] = []
    let start = 0
    for (const [at, end] of results.entries()) {
      if (typeof end !== 'number') {
        parts.push(undefined)
        continue
      }
      const cid = cids && cidFrom(cids.subarray(at * cidBytes, (at + 1) * cidBytes))
      const leaf = await run.putLeaf(bytes!.subarray(start, end), 0, paths[at]!, { cid })
      start = end
      // The root of a file of one leaf is that leaf.
      run.files++
      parts.push(leaf)
    }
    return parts
  } finally {
    giveBack()
  }
}

/**
 * Writes new files, not synced, beside their paths, and gives `place` their temporary paths, or why there is none. What that leaves
 * there is its own to remove.
 */
export async function writeAll(
  { random }: { random: Random },
  files: readonly SmallFile[],
  place: (written: (string | Error)[]) => Promise<void>,
): Promise<void> {
  const temporaries = files.map(({ path }) => temporaryPath(path, random))
  for (const path of temporaries) underWay.add(path)
  try {
    let end = 0
    const tasks = files.map(({ bytes, mode, mtimeMs }, at) => {
      end += bytes.byteLength
      return { path: temporaries[at]!, end, mode, mtimeMs }
    })
    const bytes = Buffer.allocUnsafeSlow(end)
    for (const [at, file] of files.entries()) bytes.set(file.bytes, tasks[at]!.end - file.bytes.byteLength)
    const { results } = await perform({ do: 'write', files: tasks, bytes }, [bytes.buffer])
    const written = (each: Result, at: number) =>
      isFailed(each) ? diskError(errorOf(each), 'write', files[at]!.path) : temporaries[at]!
    await place(results.map(written))
  } finally {
    for (const path of temporaries) underWay.delete(path)
  }
}

/**
 * Gives files other names; undefined where something has that name already, unless files may be replaced, and null where the file
 * was gone right after the move.
 */
export async function moveAll(
  moves: { from: string; to: string }[],
  { replaces = false } = {},
): Promise<(Described | null | undefined | Error)[]> {
  // The thread cannot wait for a virus scanner to close one file without holding up all others.
  if (platform.hasSharingViolations)
    return await Promise.all(moves.map(({ from, to }) => moveOne(from, to, replaces).catch((error: Error) => error)))
  const { results } = await perform({ do: 'move', moves, replaces })
  return results.map((each, at) => {
    if (isFailed(each)) return diskError(errorOf(each), 'write', moves[at]!.to)
    if (each === undefined) return null
    return typeof each === 'object' ? each : undefined
  })
}

async function moveOne(from: string, to: string, replaces: boolean): Promise<Described | null | undefined> {
  if (replaces) await rename(from, to)
  else if (!(await moveNew(from, to))) return undefined
  return (await describe(to)) ?? null
}

function isFailed(result: Result): result is Failed {
  return typeof result === 'object' && 'message' in result
}

/** A failure comes from the thread as plain data. */
function errorOf({ code, message }: Failed): Error {
  return Object.assign(new Error(message), { code })
}
