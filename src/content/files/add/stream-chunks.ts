// Splits a stream into the chunks of a file's leaves, using the store's pooled buffers. A fresh buffer for each chunk
// would have to be mapped, copied again for direct I/O, and garbage-collected.
import type { LentMemory } from '../../../core/block.ts'
import { Source } from '../pull.ts'
import type { AddRun } from './add-run.ts'

interface Chunk {
  bytes: Uint8Array
  memory: LentMemory | undefined
}

/** Each chunk is valid until the next is asked for. An empty stream has one empty chunk. */
export async function* chunksOfStream(run: AddRun, pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Chunk> {
  const source = new Source(pieces)
  const buffer = new ChunkBuffer(run)

  try {
    for (;;) {
      const piece = await source.next(run)
      if (!piece) break

      let pieceOffset = 0
      while (pieceOffset < piece.byteLength) {
        const part = piece.subarray(pieceOffset, pieceOffset + buffer.freeBytes)
        buffer.append(part)
        pieceOffset += part.byteLength

        if (buffer.freeBytes === 0) {
          const chunk = buffer.fullChunk()
          await run.hashAhead(chunk.memory)
          yield chunk
          buffer.clear()
        }
      }
    }

    const lastChunk = buffer.partialChunk()
    if (lastChunk) yield lastChunk
  } finally {
    buffer.clear()
    source.release()
  }
}

/** Collects the bytes of one chunk after another. */
class ChunkBuffer {
  readonly #run: AddRun
  readonly #chunkBytes: number
  /** The buffer that is being filled. At the start of the stream it may be smaller than a chunk. */
  #bytes: Uint8Array | undefined
  /** The pooled memory of `#bytes`, if it has any. */
  #memory: LentMemory | undefined
  #filledBytes = 0
  #isAtStart = true

  constructor(run: AddRun) {
    this.#run = run
    this.#chunkBytes = run.profile.chunkBytes
  }

  get freeBytes(): number {
    return this.#chunkBytes - this.#filledBytes
  }

  /** `part` must have at most `freeBytes`. */
  append(part: Uint8Array): void {
    this.#bytes = this.#bufferFor(part)
    this.#bytes.set(part, this.#filledBytes)
    this.#filledBytes += part.byteLength
    this.#isAtStart = false
  }

  /** Valid until `clear`. */
  fullChunk(): Chunk {
    return { bytes: this.#bytes!, memory: this.#memory }
  }

  /** The last chunk of the stream; undefined if the stream has ended with a full one. */
  partialChunk(): Chunk | undefined {
    if (this.#isAtStart) return { bytes: new Uint8Array(0), memory: undefined }
    if (!this.#bytes) return undefined

    // Copy the bytes, so that a small file does not keep a large buffer alive.
    return { bytes: new Uint8Array(this.#bytes.subarray(0, this.#filledBytes)), memory: undefined }
  }

  clear(): void {
    this.#memory?.release()
    this.#memory = undefined
    this.#bytes = undefined
    this.#filledBytes = 0
  }

  /** A buffer that has the bytes collected so far, and room for `part`. */
  #bufferFor(part: Uint8Array): Uint8Array {
    // Start with a small buffer: many short streams that each allocated a whole chunk would cause full GC runs.
    if (this.#isAtStart && part.byteLength < this.#chunkBytes / 4) return new Uint8Array(part.byteLength)
    if (this.#bytes?.byteLength === this.#chunkBytes) return this.#bytes

    this.#memory = this.#run.lend(this.#chunkBytes)
    const fullSize = this.#memory?.bytes ?? Buffer.allocUnsafeSlow(this.#chunkBytes)
    if (this.#bytes) fullSize.set(this.#bytes)
    return fullSize
  }
}
