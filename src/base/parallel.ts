// Processes items with bounded concurrency. The first failure is passed to the caller and no further item is started,
// so work that should continue after a failure must catch its own errors.
import { runningStep } from './step-progress.ts'

export async function eachOf<T>(
  items: Iterable<T>,
  atATime: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const iterator = items[Symbol.iterator]()
  let hasFailed = false
  // All lanes take their items from the same iterator.
  const lane = async () => {
    for (let next = iterator.next(); !next.done && !hasFailed; next = iterator.next()) {
      await work(next.value)
      runningStep()?.note()
    }
  }

  const lanes = Array.from({ length: atATime }, () =>
    lane().catch((error) => {
      hasFailed = true
      throw error
    }),
  )
  await Promise.all(lanes)
}

/** Splits `items` into arrays of at most `length`. It reads only as far as the chunk that it yields. */
export function* chunksOf<T>(items: Iterable<T>, length: number): Generator<T[], undefined> {
  let chunk: T[] = []
  for (const item of items) {
    chunk.push(item)
    if (chunk.length < length) continue

    yield chunk
    chunk = []
  }
  if (chunk.length > 0) yield chunk
}
