// Helpers for listings that combine several sources, some of which may be incomplete.

export interface GatherOptions {
  /** Called with the reason why one source may be incomplete. */
  onIncomplete: (error: unknown) => void
  signal: AbortSignal
}

/** Collects the errors of the sources that one listing could not read in full. */
export class IncompleteSources {
  readonly #errors: unknown[] = []
  readonly #allowsPartial: boolean

  constructor({ partial = false }: { partial?: boolean | undefined }) {
    this.#allowsPartial = partial
  }

  add = (error: unknown): void => {
    this.#errors.push(error)
  }

  /** Yields the whole listing. Then throws the first error, if any, unless the caller accepts a partial listing. */
  async *throwAfter<T>(listing: AsyncIterable<T>): AsyncGenerator<T> {
    yield* listing
    if (this.#errors.length > 0 && !this.#allowsPartial) throw this.#errors[0]
  }
}

export async function* takeFirst<T>(most: number, all: AsyncIterable<T>): AsyncGenerator<T> {
  let count = 0

  for await (const item of all) {
    yield item

    count++
    if (count >= most) return
  }
}
