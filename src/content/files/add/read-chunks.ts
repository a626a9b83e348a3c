// Reads a file in chunks. Reading and hashing run ahead of storing, within a memory budget that all files of one
// operation share.
import { abandoned, handledElsewhere } from '../../../base/failures.ts'
import type { LentMemory } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { readAt } from '../system/disk.ts'
import type { AddRun } from './add-run.ts'

interface Chunk {
  bytes: Uint8Array
  offset: number
  memory?: LentMemory | undefined
}

/** The three stages of reading a chunk. Each begins when the one before it has resolved. */
interface PendingRead {
  /** A share of the memory budget. Calling the function returns it. */
  share: Promise<() => void>
  /** A pooled buffer, if one is available. */
  memory: Promise<LentMemory | undefined>
  /** Undefined if the file has become shorter. */
  bytes: Promise<Uint8Array | undefined>
}

/**
 * Yields the chunks of an open file in order, or one empty chunk for an empty file. Each is valid, and counts against
 * the memory budget, until the next is requested. Buffers are pooled, because fresh ones must be mapped and are slow to
 * return to the system.
 */
export async function* readChunks(
  run: AddRun,
  descriptor: number,
  path: string,
  sizeBytes: number,
): AsyncGenerator<Chunk> {
  if (sizeBytes === 0) {
    yield { bytes: new Uint8Array(0), offset: 0 }
    return
  }

  const pendingReads: PendingRead[] = []
  let requestedBytes = 0
  let offset = 0

  try {
    while (offset < sizeBytes) {
      while (requestedBytes < sizeBytes && pendingReads.length < fileIoLimits.fileChunksAhead) {
        const length = Math.min(run.profile.chunkBytes, sizeBytes - requestedBytes)
        pendingReads.push(startRead(run, { descriptor, path, offset: requestedBytes, length }))
        requestedBytes += length
      }

      const oldestRead = pendingReads[0]!
      const bytes = await oldestRead.bytes
      if (!bytes) throw fileChangedError(path)
      yield { bytes, offset, memory: await oldestRead.memory }

      offset += bytes.byteLength
      pendingReads.shift()
      await releaseChunk(oldestRead)
    }
  } finally {
    // Wait for the reads in flight, because the caller closes the descriptor next.
    for (const read of pendingReads) {
      await read.bytes.catch(abandoned)
      await releaseChunk(read)
    }
  }
}

/** Reads a chunk as soon as the memory budget has room for it. */
function startRead(
  run: AddRun,
  { descriptor, path, offset, length }: { descriptor: number; path: string; offset: number; length: number },
): PendingRead {
  const share = run.bytesInFlight.take(length)
  const memory = share.then(() => run.lend(length))
  const bytes = memory.then(async (lent) => {
    const read = await readAt(descriptor, path, offset, length, lent?.bytes)
    if (read) await run.hashAhead(lent)
    return read
  })
  bytes.catch(handledElsewhere)
  return { share, memory, bytes }
}

async function releaseChunk(read: PendingRead): Promise<void> {
  const memory = await read.memory
  memory?.release()

  const giveBack = await read.share
  giveBack()
}

export function fileChangedError(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' changed while it was being added; add it again`, { retryable: true })
}
