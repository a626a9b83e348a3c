// Adds many paths. Small files are added concurrently, because each spends most of its time waiting for the disk and
// for other machines. Anything else is added alone, because it may use the whole memory budget.
import { stat } from 'node:fs/promises'
import type { LongOptions } from '../../api/operation.ts'
import { linkedController } from '../../base/abort.ts'
import { handledElsewhere, keepFirstError } from '../../base/failures.ts'

/** Enough for the files' disk commits and pin records to be batched, yet only half of `limits.callsInFlightMax`. */
const filesInFlightMax = 256
const bytesInFlightMax = 8 * 1024 * 1024
const smallBytes = 256 * 1024

interface Underway<Added> {
  path: string
  /** Its share of `bytesInFlightMax`: the size of a small file, or the whole budget for anything else. */
  bytes: number
  adding: Promise<Added>
}

/**
 * Yields the result for each path, in order. When it reaches a path that failed, it aborts the rest. Later paths that
 * were added anyway are yielded before the error is thrown, with `follows: false` since an earlier path has no result.
 */
export async function* addEach<Added>(
  paths: readonly string[],
  add: (path: string, options: LongOptions) => Promise<Added>,
  { signal, onProgress }: LongOptions,
): AsyncGenerator<{ path: string; added: Added; follows: boolean }> {
  const { controller, detach } = linkedController(signal)
  const queue = new AddQueue<Added>()

  try {
    for (const [index, path] of paths.entries()) {
      const bytes = await weightOf(path)
      while (!queue.hasRoomFor(bytes)) yield await queue.finishOldest()

      // Report progress only for the next path to be yielded, so that the user sees one progress bar at a time.
      const report: LongOptions['onProgress'] = (progress) => {
        if (index === queue.finishedCount) onProgress?.(progress)
      }
      queue.push({ path, bytes, adding: add(path, { signal: controller.signal, onProgress: report }) })
    }

    while (queue.underway.length > 0) yield await queue.finishOldest()
  } catch (error) {
    controller.abort(error)

    for (const { path, adding } of queue.underway) {
      const added = await adding.catch(keepFirstError)
      if (added) yield { path, added, follows: false }
    }

    throw error
  } finally {
    controller.abort()
    detach()
  }
}

/** The adds that have begun and have not been yielded yet, oldest first, and their share of the budget. */
class AddQueue<Added> {
  readonly underway: Underway<Added>[] = []
  finishedCount = 0
  #bytesInFlight = 0

  hasRoomFor(bytes: number): boolean {
    return this.underway.length < filesInFlightMax && this.#bytesInFlight + bytes <= bytesInFlightMax
  }

  push(add: Underway<Added>): void {
    // A failure is thrown by `finishOldest`, when it is this add's turn.
    add.adding.catch(handledElsewhere)

    this.underway.push(add)
    this.#bytesInFlight += add.bytes
  }

  /** Waits for the oldest add, and frees its share of the budget. */
  async finishOldest(): Promise<{ path: string; added: Added; follows: boolean }> {
    const { path, bytes, adding } = this.underway[0]!
    const added = await adding

    this.underway.shift()
    this.#bytesInFlight -= bytes
    this.finishedCount++
    return { path, added, follows: true }
  }
}

/** The share of `bytesInFlightMax` that adding this path takes. `-` stands for standard input. */
async function weightOf(path: string): Promise<number> {
  // Adding the path reports why it cannot be examined.
  const stats = path === '-' ? undefined : await stat(path).catch(() => undefined)
  if (!stats?.isFile() || stats.size > smallBytes) return bytesInFlightMax

  return Math.max(1, stats.size)
}
