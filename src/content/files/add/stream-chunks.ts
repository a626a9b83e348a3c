// Cuts a stream into the chunks of a file's leaves, in memory that the store lends: new memory for each would have to be mapped,
// copied again for a direct write, and collected.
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
  let [used, isEmpty] = [0, true]
  try {
    for (let piece = await source.next(run); piece; piece = await source.next(run))
      for (let at = 0; at < piece.byteLength; isEmpty = false) {
        if (!chunk) memory = run.lend(chunkBytes)
        chunk ??= memory?.bytes ?? Buffer.allocUnsafeSlow(chunkBytes)
        const part = piece.subarray(at, at + chunkBytes - used)
        chunk.set(part, used)
        at += part.byteLength
        used += part.byteLength
        if (used < chunkBytes) continue
        yield { bytes: chunk, memory }
        memory?.letGo()
        chunk = memory = undefined
        used = 0
      }
    // A copy, so that a small file does not keep a large buffer alive.
    if (chunk || isEmpty) yield { bytes: new Uint8Array(chunk?.subarray(0, used) ?? []), memory: undefined }
  } finally {
    memory?.letGo()
    source.release()
  }
}
