// Helpers for listings that combine several sources, some of which may be incomplete.

export interface Gathering {
  /** Called with the reason why one source may be incomplete. */
  onGap: (error: unknown) => void
  signal: AbortSignal
}

/** Yields what all sources have. Then throws if one of them may be incomplete, unless `partial` is set. */
export async function* failingAtEnd<T>(
  { partial }: { partial?: boolean | undefined },
  gather: (onGap: Gathering['onGap']) => AsyncIterable<T>,
): AsyncGenerator<T> {
  const gaps: unknown[] = []
  yield* gather((gap) => gaps.push(gap))
  if (gaps.length > 0 && !partial) throw gaps[0]
}

export async function* takeFirst<T>(most: number, all: AsyncIterable<T>): AsyncGenerator<T> {
  let count = 0

  for await (const item of all) {
    yield item

    count++
    if (count >= most) return
  }
}
