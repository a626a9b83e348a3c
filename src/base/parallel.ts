// Processes items with bounded concurrency. The first failure is passed to the caller and no further item is started,
// so work that should continue after a failure must catch its own errors.

export async function eachOf<T>(
  items: Iterable<T>,
  atATime: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const waiting = items[Symbol.iterator]()
  let hasFailed = false
  const lane = async () => {
    for (let next = waiting.next(); !next.done && !hasFailed; next = waiting.next()) await work(next.value)
  }
  const lanes = Array.from({ length: atATime }, () =>
    lane().catch((error) => {
      hasFailed = true
      throw error
    }),
  )
  await Promise.all(lanes)
}

export function chunksOf<T>(items: readonly T[], length: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / length) }, (_, at) =>
    items.slice(at * length, (at + 1) * length),
  )
}
