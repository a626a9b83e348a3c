// Merges several async generators into one. The first error ends the merged stream, so a source whose failure should
// not stop the others must catch its own errors.

import { abandoned } from './failures.ts'

/** Yields items in order of arrival until all sources have ended. */
export async function* merged<T>(sources: AsyncGenerator<T>[]): AsyncGenerator<T> {
  const readNext = async (source: AsyncGenerator<T>) => ({ source, result: await source.next() })
  const pendingReads = new Map(sources.map((source) => [source, readNext(source)]))

  try {
    while (pendingReads.size > 0) {
      const { source, result } = await Promise.race(pendingReads.values())
      if (result.done) {
        pendingReads.delete(source)
      } else {
        pendingReads.set(source, readNext(source))
        yield result.value
      }
    }
  } finally {
    // Not awaited: a source with a pending request ends only when its signal aborts.
    for (const source of pendingReads.keys()) void source.return(undefined).catch(abandoned)
  }
}
