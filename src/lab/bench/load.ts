// Two load generators. A closed loop keeps a fixed number of operations in flight, and measures throughput. An open
// loop starts operations at a fixed rate whether or not earlier ones have finished, and measures latency.
import { type Clock, sleep } from '../../base/clock.ts'
import { handledElsewhere } from '../../base/failures.ts'

const paceMs = 1

/** An open loop fails as overloaded if more operations than this are outstanding. */
const unansweredMax = 10_000

/** Does `work` for `durationMs` with `inFlight` at a time; returns how many were done per second. */
export async function closedLoop(
  clock: Clock,
  { inFlight, durationMs }: { inFlight: number; durationMs: number },
  work: () => Promise<unknown>,
): Promise<number> {
  const startedMs = clock.monotonicMs()
  let doneCount = 0
  const lane = async () => {
    while (clock.monotonicMs() - startedMs < durationMs) {
      await work()
      doneCount++
    }
  }

  await Promise.all(Array.from({ length: inFlight }, lane))
  return doneCount / ((clock.monotonicMs() - startedMs) / 1_000)
}

/**
 * Starts `work` `perSecond` times a second for `durationMs`, and returns the latencies in milliseconds. Each counts
 * from the scheduled start, so it includes queuing delay. Timer resolution adds up to a millisecond.
 */
export async function openLoop(
  clock: Clock,
  { perSecond, durationMs }: { perSecond: number; durationMs: number },
  work: () => Promise<unknown>,
): Promise<number[]> {
  const startedMs = clock.monotonicMs()
  const count = Math.ceil((perSecond * durationMs) / 1_000)
  const tookMs: number[] = []
  const operations: Promise<void>[] = []

  while (operations.length < count) {
    const dueMs = startedMs + (operations.length * 1_000) / perSecond
    if (dueMs > clock.monotonicMs()) {
      await sleep(clock, paceMs)
      continue
    }

    const operation = work().then(() => {
      tookMs.push(clock.monotonicMs() - dueMs)
    })
    // Prevent an unhandled rejection. `Promise.all` below reports the failure.
    operation.catch(handledElsewhere)
    operations.push(operation)

    if (operations.length - tookMs.length > unansweredMax)
      throw new Error(`too many requests are unanswered at ${perSecond.toFixed(0)} per second`)
  }

  await Promise.all(operations)
  return tookMs
}

/** The 99th percentile. */
export function p99(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.ceil(sorted.length * 0.99) - 1] ?? Number.NaN
}
