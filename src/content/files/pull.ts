// Reads a caller's byte stream piece by piece, with cancellation. With `for await`, a source that never answers would
// keep a cancelled operation waiting.
import { type Abortable, abortable } from '../../base/abort.ts'
import { abandoned } from '../../base/failures.ts'

export class Source {
  readonly #iterator: AsyncIterator<Uint8Array>

  constructor(pieces: AsyncIterable<Uint8Array>) {
    this.#iterator = pieces[Symbol.asyncIterator]()
  }

  /** The next piece; undefined at the end. */
  async next({ signal }: Abortable): Promise<Uint8Array | undefined> {
    const { done, value } = await abortable(this.#iterator.next(), signal)
    return done ? undefined : value
  }

  /** Closes the source's iterator. The result is not awaited, because a source that hangs would never return it. */
  release(): void {
    Promise.resolve(this.#iterator.return?.()).catch(abandoned)
  }
}

/** The whole stream in memory; undefined as soon as it exceeds `bytesMax`. */
export async function readAtMost(
  pieces: AsyncIterable<Uint8Array>,
  bytesMax: number,
  options: Abortable,
): Promise<Uint8Array | undefined> {
  const source = new Source(pieces)
  const received: Uint8Array[] = []
  let sizeBytes = 0

  try {
    for (let piece = await source.next(options); piece; piece = await source.next(options)) {
      sizeBytes += piece.byteLength
      if (sizeBytes > bytesMax) return undefined
      received.push(piece)
    }
    return received.length === 1 ? received[0] : Buffer.concat(received)
  } finally {
    source.release()
  }
}
