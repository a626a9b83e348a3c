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
  let chunk: Uint8Array | undefined
  let used = 0
  let isEmpty = true

  try {
    for (let piece = await source.next(run); piece; piece = await source.next(run)) {
      let at = 0
      while (at < piece.byteLength) {
        const part = piece.subarray(at, at + chunkBytes - used)

        if (isEmpty && part.byteLength < chunkBytes / 4) {
          // Start with a small buffer: many short streams that each allocated a whole chunk would cause full GC runs.
          chunk = new Uint8Array(part.byteLength)
        } else if (chunk?.byteLength !== chunkBytes) {
          const begun = chunk ?? []
          memory = run.lend(chunkBytes)
          chunk = memory?.bytes ?? Buffer.allocUnsafeSlow(chunkBytes)
          chunk.set(begun)
        }

        chunk.set(part, used)
        at += part.byteLength
        used += part.byteLength
        isEmpty = false
        if (used < chunkBytes) continue

        yield { bytes: chunk, memory }
        memory?.release()
        memory = undefined
        chunk = undefined
        used = 0
      }
    }

    // Copy the last, partial chunk, so that a small file does not keep a large buffer alive.
    if (chunk || isEmpty) {
      const rest = chunk?.subarray(0, used) ?? []
      yield { bytes: new Uint8Array(rest), memory: undefined }
    }
  } finally {
    memory?.release()
    source.release()
  }
}
