// The result of a read that too few members answered. What it lacks may still exist, so it has none of the fields of a
// conclusive result: each caller must choose between failing and working with the part that was found.
import { codeOf } from '../base/errors.ts'

export class Inconclusive<T> {
  /** What the members that answered have. */
  readonly partial: T
  /** A retryable error that names the silent members. */
  readonly error: Error

  constructor(partial: T, error: Error) {
    this.partial = partial
    this.error = error
  }
}

export type Concluded<T> = T | Inconclusive<T>

/** For a caller that reports absence or a total, or that deletes something. Throws QUORUM_UNAVAILABLE. */
export function requireConclusive<T>(read: Concluded<T>): T {
  if (read instanceof Inconclusive) throw read.error
  return read
}

/**
 * For a caller that concludes nothing from what is missing. Either it only adds to its knowledge, or it needs a version
 * for a write. Such a write is safe, because values that it has not seen are kept beside it as concurrent ones.
 */
export function acceptPartial<T>(read: Concluded<T>): T {
  return read instanceof Inconclusive ? read.partial : read
}

/** Transforms a result, which stays as conclusive as it was. */
export function mapRead<T, U>(read: Concluded<T>, transform: (found: T) => U): Concluded<U> {
  const result = transform(acceptPartial(read))
  return read instanceof Inconclusive ? new Inconclusive(result, read.error) : result
}

/** Concatenates lists. The result is conclusive only if all of them are. */
export function joinReads<T>(reads: readonly Concluded<readonly T[]>[]): Concluded<T[]> {
  const items = reads.flatMap((read) => acceptPartial(read))
  const inconclusive = reads.find((read) => read instanceof Inconclusive)
  return inconclusive ? new Inconclusive(items, inconclusive.error) : items
}

/** Yields what a listing has. Then throws QUORUM_UNAVAILABLE if there may be more, unless `partial` is set. */
export function* itemsOf<T>(
  read: Concluded<readonly T[]>,
  { partial }: { partial?: boolean | undefined },
): Generator<T> {
  yield* acceptPartial(read)
  if (!partial) requireConclusive(read)
}

/** True for the error of an operation that too few members answered. */
export function isUnanswered(error: unknown): boolean {
  return codeOf(error) === 'QUORUM_UNAVAILABLE' || codeOf(error) === 'PINS_UNREACHED'
}

/** Yields the items of a listing. If it ends because too few members answered, `onGap` gets that error. */
export async function* untilGap<T>(items: AsyncIterable<T>, onGap: (error: unknown) => void): AsyncGenerator<T> {
  try {
    yield* items
  } catch (error) {
    if (!isUnanswered(error)) throw error
    onGap(error)
  }
}

/** Lists all pages of the records below a prefix. */
export async function* pagesBelow<Page extends { next?: string | undefined }, Options extends { after?: string }>(
  records: { list(prefix: string, options?: Options): Promise<Concluded<Page>> },
  prefix: string,
  options: NoInfer<Options>,
): AsyncGenerator<Concluded<Page>> {
  let after: string | undefined = options.after ?? ''
  while (after !== undefined) {
    const page: Concluded<Page> = await records.list(prefix, { ...options, after })
    yield page
    after = acceptPartial(page).next
  }
}
