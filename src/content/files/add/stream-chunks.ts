// Splits a stream into the chunks of a file's leaves, using the store's pooled buffers. A fresh buffer for each chunk
// would have to be mapped, copied again for direct I/O, and garbage-collected.
import type { LentMemory } from '../../../core/block.ts'
import { Source } from '../pull.ts'
import type { AddRun } from './add-file.ts'

interface Chunk {
  bytes: Uint8Array
  memory: LentMemory | undefined
}

/** Each chunk is valid until the next is asked for. An empty stream has one empty chunk. */
export async function* chunksOfStream(run: AddRun, pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Chunk> {
  const { chunkBytes } = run.profile
  const source = new Source(pieces)
  let memory: LentMemory | undefined
  /** The buffer that is being filled. At the start of the stream it may be smaller than a chunk. */
  let chunk: Uint8Array | undefined
  let filledBytes = 0
  let isAtStart = true

  try {
    for (let piece = await source.next(run); piece; piece = await source.next(run)) {
      let pieceOffset = 0
      while (pieceOffset < piece.byteLength) {
        const part = piece.subarray(pieceOffset, pieceOffset + chunkBytes - filledBytes)

        if (isAtStart && part.byteLength < chunkBytes / 4) {
          // Start with a small buffer: many short streams that each allocated a whole chunk would cause full GC runs.
          chunk = new Uint8Array(part.byteLength)
        } else if (chunk?.byteLength !== chunkBytes) {
          // Take a buffer of full size, and move the content of the small one into it.
          const earlierBytes = chunk ?? []
          memory = run.lend(chunkBytes)
          chunk = memory?.bytes ?? Buffer.allocUnsafeSlow(chunkBytes)
          chunk.set(earlierBytes)
        }

        chunk.set(part, filledBytes)
        pieceOffset += part.byteLength
        filledBytes += part.byteLength
        isAtStart = false
        if (filledBytes < chunkBytes) continue

        yield { bytes: chunk, memory }
        memory?.release()
        memory = undefined
        chunk = undefined
        filledBytes = 0
      }
    }

    // Copy the last, partial chunk, so that a small file does not keep a large buffer alive.
    if (chunk || isAtStart) {
      const rest = chunk?.subarray(0, filledBytes) ?? []
      yield { bytes: new Uint8Array(rest), memory: undefined }
    }
  } finally {
    memory?.release()
    source.release()
  }
}
