// Writes small files in batches. A batch is collected in memory, written under temporary names, synced and renamed into
// place, while the next one is collected. Doing that for each file individually would dominate the total time.

import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import type { BeforeWrite } from '../../../core/ports.ts'
import { Lanes } from '../lanes.ts'
import { fileIoLimits } from '../limits.ts'
import { remove } from '../system/disk.ts'
import { moveAll, type SmallFile, writeAll } from '../system/many-files.ts'
import { syncTogether } from '../system/sync-together.ts'
import type { Place } from './placed.ts'
import { leaveForLater, writeWhole } from './temporary.ts'

/** A file that waits in memory to be written. To *place* a file is to move it from its temporary name to its path. */
export interface Gathered extends SmallFile {
  /** Moves the file to its final path. Used only if the batch is small, or the batched write or move has failed. */
  place: (temporary: string, path: string) => Promise<void>
  /** Called once the file is at its path, with its inode and change time if it was moved as part of a batch. */
  onPlaced?: (identity: Place | undefined) => void
}

export interface SmallFilesDeps {
  random: Random
  /** Whether existing files may be replaced. */
  replaces: boolean
  /** Awaited before a batch is written. */
  beforeBatch?: () => Promise<void> | undefined
  /** Decides whether a batch fits on the disk. */
  beforeWrite?: BeforeWrite | undefined
}

/** The smallest batch that is worth sending to the worker thread (system/file-thread.ts). */
const batchFilesMin = 16
/** One batch is synced while the next is written. */
const runningBatchesMax = 2
/** What a file system may add to a file's size. */
const fileOverheadBytes = 4096

export class SmallFiles {
  readonly #deps: SmallFilesDeps
  #nextBatch: Gathered[] = []
  #nextBatchBytes = 0
  readonly #runningBatches = new Set<Promise<void>>()
  #failure: { error: unknown } | undefined

  constructor(deps: SmallFilesDeps) {
    this.#deps = deps
  }

  /** Queues a file. It is at its path once `SmallFiles.place` resolves. Throws if an earlier batch has failed. */
  async write(file: Gathered): Promise<void> {
    while (this.#isFull && !this.#failure) {
      if (this.#runningBatches.size < runningBatchesMax) this.#startBatch()
      else await Promise.race(this.#runningBatches)
    }
    this.#throwFailure()

    this.#nextBatch.push(file)
    this.#nextBatchBytes += file.bytes.byteLength
  }

  /**
   * Resolves when all files are durable and at their paths. Throws DISK_FULL, PERMISSION, TARGET_EXISTS; the files that
   * succeeded are kept.
   */
  async place(): Promise<void> {
    this.#startBatch()
    await Promise.all(this.#runningBatches)
    this.#throwFailure()
  }

  get #isFull(): boolean {
    return (
      this.#nextBatch.length >= fileIoLimits.filesPlacedTogether ||
      this.#nextBatchBytes >= fileIoLimits.bytesPlacedTogether
    )
  }

  #startBatch(): void {
    const files = this.#nextBatch
    const placing = (this.#deps.beforeWrite ? this.#placeIfItFits(files) : placeAll(this.#deps, files))
      .catch((error) => {
        this.#failure ??= { error }
      })
      .finally(() => this.#runningBatches.delete(placing))
    this.#runningBatches.add(placing)

    this.#nextBatch = []
    this.#nextBatchBytes = 0
  }

  /** The disk is measured only once the earlier batches are on it. */
  async #placeIfItFits(files: Gathered[]): Promise<void> {
    await Promise.all([...this.#runningBatches])
    if (files.length === 0) return

    await this.#deps.beforeWrite!(files.reduce((sum, { bytes }) => sum + bytes.byteLength + fileOverheadBytes, 0))
    await placeAll(this.#deps, files)
  }

  #throwFailure(): void {
    if (this.#failure) throw this.#failure.error
  }
}

async function placeAll(deps: SmallFilesDeps, files: Gathered[]): Promise<void> {
  await deps.beforeBatch?.()

  // A file that fails in the batch, as with too many open files, is retried individually, which reports the error.
  const unplaced = files.length < batchFilesMin ? files : await placeTogether(deps, files)
  await placeIndividually(deps, unplaced)
}

/** Tries every file, and then throws the first failure. */
async function placeIndividually(deps: SmallFilesDeps, files: Gathered[]): Promise<void> {
  const failures: unknown[] = []
  await using lanes = new Lanes(limits.filesInFlightMax, {})
  for (const { path, bytes, onPlaced, ...writeOptions } of files) {
    // `writeWhole` writes a temporary file, and then calls the file's own `place` function from `writeOptions`.
    await lanes.start(() =>
      writeWhole(deps, path, [bytes], writeOptions).then(
        () => onPlaced?.(undefined),
        (error) => {
          failures.push(error)
        },
      ),
    )
  }

  await lanes.idle()
  if (failures.length > 0) throw failures[0]
}

/** A file that has been written under the temporary name `from`. */
interface Move {
  file: Gathered
  from: string
}

/** Writes a batch in the worker thread, and returns the files that did not reach their paths. */
async function placeTogether(deps: SmallFilesDeps, files: Gathered[]): Promise<Gathered[]> {
  const unplaced: Gathered[] = []

  await writeAll(deps, files, async (temporaryPaths) => {
    const moves: Move[] = []
    for (const [index, file] of files.entries()) {
      const from = temporaryPaths[index]
      if (typeof from === 'string') moves.push({ file, from })
      else unplaced.push(file)
    }

    const unmoved = await syncAndMove(deps, moves)
    unplaced.push(...unmoved)
  })

  return unplaced
}

/** Returns the files that could not be moved to their paths, and deletes their temporary files. */
async function syncAndMove(deps: SmallFilesDeps, moves: Move[]): Promise<Gathered[]> {
  const renames = moves.map(({ file, from }) => ({ from, to: file.path }))
  const syncing = syncTogether(renames.map(({ from, to }) => ({ at: from, path: to })))
  // If the sync or the whole move fails, no file has a result, and all are retried individually.
  const results = await syncing.then(() => moveAll(renames, deps)).catch(() => [])

  const unmoved: Gathered[] = []
  for (const [index, { file, from }] of moves.entries()) {
    const result = results[index]
    if (result && !(result instanceof Error)) {
      file.onPlaced?.(result)
    } else {
      await remove(from).catch(leaveForLater)
      unmoved.push(file)
    }
  }
  return unmoved
}
