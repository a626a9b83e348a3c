// Reads block files into pooled buffers. The first reads of a large block bypass the page cache: filling the cache costs
// seven times the CPU of a direct read, and most blocks of a transfer are not read again soon. Further reads go through
// the cache, so popular content is served from memory.
import fs from 'node:fs'
import { constants, type FileHandle, open } from 'node:fs/promises'
import { fromCallback } from '../../base/callback.ts'
import { Lru } from '../../base/lru.ts'
import { whenFree } from '../../base/open-files.ts'
import { sharingRetry } from '../../base/sharing-retry.ts'
import { limits } from '../../core/limits.ts'
import { withDescriptor } from './descriptors.ts'
import { paddedToPage, refusesDirectIo } from './durable-files.ts'
import { storeLimits } from './limits.ts'

const retryOnWindowsLock = sharingRetry()

interface ReadOptions {
  offset: number
  /** The block is the whole file, and `bytes` start at the beginning of a slot of the pool. */
  mayBypassCache: boolean
}

/** Retries while the process has too many open files, or another program has locked this one on Windows. */
function openForReading(path: string, flags = 0): Promise<FileHandle> {
  return retryOnWindowsLock(() => whenFree(() => open(path, constants.O_RDONLY | flags)))
}

/** Reads a whole file, or as much of `place` as it has, into a new buffer. */
export function readBytes(path: string, place?: { offset: number; sizeBytes: number }): Promise<Uint8Array> {
  const readFrom = async (file: number): Promise<Uint8Array> => {
    const bytes = Buffer.allocUnsafeSlow(place?.sizeBytes ?? (await bytesToRead(file)))
    const offset = place?.offset ?? 0
    const bytesRead = await fromCallback<number>((done) => fs.read(file, bytes, 0, bytes.byteLength, offset, done))
    return bytes.subarray(0, bytesRead)
  }
  return retryOnWindowsLock(() => withDescriptor(path, constants.O_RDONLY, readFrom))
}

/** A file larger than any block is corrupt, and a truncated read is enough to fail the hash check. */
async function bytesToRead(file: number): Promise<number> {
  const { size } = await fromCallback<fs.Stats>((done) => fs.fstat(file, done))
  return Math.min(size, limits.blockBytesMax + 1)
}

/** The reads of one disk. */
export class BlockReads {
  /** How often each path has been read recently. */
  readonly #readCounts = new Lru<string, number>(storeLimits.readCountsMax)
  #triesDirectIo = constants.O_DIRECT !== undefined

  /** Fills `bytes`. Returns the later of the file's ctime and mtime; undefined if the file is too short. */
  async readInto(
    bytes: Uint8Array,
    path: string,
    { offset, mayBypassCache }: ReadOptions,
  ): Promise<number | undefined> {
    const isLarge = bytes.byteLength >= storeLimits.directReadBytesMin
    if (this.#triesDirectIo && mayBypassCache && isLarge && this.#countRead(path) <= storeLimits.directReadsMax) {
      try {
        return await read(path, bytes, { offset, isDirect: true })
      } catch (error) {
        if (!refusesDirectIo(error)) throw error
        this.#triesDirectIo = false
      }
    }

    return await read(path, bytes, { offset, isDirect: false })
  }

  #countRead(path: string): number {
    const count = (this.#readCounts.get(path) ?? 0) + 1
    this.#readCounts.set(path, count)
    return count
  }
}

async function read(
  path: string,
  bytes: Uint8Array,
  { offset, isDirect }: { offset: number; isDirect: boolean },
): Promise<number | undefined> {
  await using file = await openForReading(path, isDirect ? constants.O_DIRECT : 0)
  // Read the times first, so that any later change of the bytes results in a different time.
  const { ctimeMs, mtimeMs } = await file.stat()

  const target = isDirect ? paddedToPage(bytes) : bytes
  const { bytesRead } = await file.read(target, 0, target.byteLength, offset)
  return bytesRead >= bytes.byteLength ? Math.max(ctimeMs, mtimeMs) : undefined
}
