// Adding many paths. Small files are added side by side: each alone waits several times for the disk, and for other machines, while
// nobody has anything to do. All else takes its turn alone, since it may take as much memory as adding may.
import { stat } from 'node:fs/promises'
import type { LongOptions } from '../../api/operation.ts'
import { linkedController } from '../../base/abort.ts'

/** Enough for the commits and record writes of their pins to form large batches, and half of `limits.callsInFlightMax`. */
const filesInFlightMax = 256
const bytesInFlightMax = 8 * 1024 * 1024
const smallBytes = 256 * 1024

interface Underway<Added> {
  path: string
  /** Its part of `bytesInFlightMax`: all of it, unless it is a small file. */
  bytes: number
  adding: Promise<Added>
}

/**
 * What became of each path, in their order. After a failure no other is begun, and what has been added all the same is given before
 * it is thrown. It is then no longer true of all that everything before it was given too: `follows`.
 */
export async function* addEach<Added>(
  paths: readonly string[],
  add: (path: string, options: LongOptions) => Promise<Added>,
  { signal, onProgress }: LongOptions,
): AsyncGenerator<{ path: string; added: Added; follows: boolean }> {
  const { controller, detach } = linkedController(signal)
  const underway: Underway<Added>[] = []
  let given = 0
  let bytesInFlight = 0
  const next = async () => {
    const { path, bytes, adding } = underway[0]!
    const added = await adding
    underway.shift()
    bytesInFlight -= bytes
    given++
    return { path, added, follows: true }
  }
  try {
    for (const [at, path] of paths.entries()) {
      const bytes = await weightOf(path)
      while (underway.length >= filesInFlightMax || bytesInFlight + bytes > bytesInFlightMax) yield await next()
      // People see one bar at a time: that of the path whose turn it is.
      const tell: LongOptions['onProgress'] = (progress) => at === given && onProgress?.(progress)
      const adding = add(path, { signal: controller.signal, onProgress: tell })
      adding.catch(() => {})
      underway.push({ path, bytes, adding })
      bytesInFlight += bytes
    }
    while (underway.length > 0) yield await next()
  } catch (error) {
    controller.abort(error)
    for (const { path, adding } of underway) {
      const added = await adding.catch(() => undefined)
      if (added) yield { path, added, follows: false }
    }
    throw error
  } finally {
    controller.abort()
    detach()
  }
}

async function weightOf(path: string): Promise<number> {
  const stats = path === '-' ? undefined : await stat(path).catch(() => undefined)
  return stats?.isFile() && stats.size <= smallBytes ? Math.max(1, stats.size) : bytesInFlightMax
}
