// Writes new files and makes their bytes durable. It uses direct I/O where possible: filling the page cache with
// received data costs ten times the CPU of the write itself, and evicts the user's working set. Direct I/O needs
// page-aligned buffers and lengths, so unaligned data is copied to an aligned buffer, and the file is truncated to its
// real length afterwards. File systems without direct I/O get buffered writes.
//
// When a file is synced depends on how it was written:
//
//   - Directly written files are synced later and together, which is cheaper than syncing between writes.
//   - Buffered files are synced at once, because the kernel may forget a write error once the file is closed.
//   - On macOS a sync flushes the whole drive. Files are therefore written through with O_SYNC, which reports such
//     errors too, and are synced later.

import fs, { constants } from 'node:fs'
import { rm } from 'node:fs/promises'
import { fromCallback } from '../../base/callback.ts'
import { type DiskCalls, unbounded } from '../../base/disk-calls.ts'
import { codeOf } from '../../base/errors.ts'
import { keepFirstError } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import { platform } from '../../base/platform.ts'
import type { BlockMemory } from './block-memory.ts'
import { withDescriptor } from './descriptors.ts'
import { storeLimits } from './limits.ts'

/** The alignment of offsets, lengths and buffers for direct I/O. It is a multiple of every common sector size. */
const pageBytes = 4096

/** True for the errors with which a file system says that it has no direct I/O. */
export function refusesDirectIo(error: unknown): boolean {
  return ['EINVAL', 'EOPNOTSUPP', 'ENOTSUP'].includes(codeOf(error) ?? '')
}

/** Bytes that start at the beginning of a slot, and whatever follows them there up to a whole page. */
export function paddedToPage({ buffer, byteOffset, byteLength }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, Math.ceil(byteLength / pageBytes) * pageBytes)
}

export class DurableFiles {
  readonly #memory: BlockMemory
  readonly #waitingWrites: (() => void)[] = []
  #runningWriteCount = 0
  readonly #writesThrough = platform.syncFlushesDrive
  #triesDirectIo = constants.O_DIRECT !== undefined && !this.#writesThrough
  #hasWrittenDirectly = false

  constructor(memory: BlockMemory) {
    this.#memory = memory
  }

  /**
   * Creates a file. Its bytes are durable after `sync`, and its name once the directory is synced. Leaves no file
   * behind if it throws.
   */
  async write(path: string, bytes: Uint8Array): Promise<void> {
    const turn = this.#takeTurn()
    if (turn) await turn

    try {
      const isWritten = this.#triesDirectIo && (await this.#writeDirect(path, bytes))
      if (isWritten) this.#hasWrittenDirectly = true
      else await this.#writeBuffered(path, bytes)
    } finally {
      this.#endTurn()
    }
  }

  /** Limits the writes that run at a time. Returns a promise only if the caller has to wait. */
  #takeTurn(): Promise<void> | undefined {
    if (this.#runningWriteCount >= storeLimits.fileWritesMax)
      return new Promise((resolve) => this.#waitingWrites.push(resolve))

    this.#runningWriteCount++
    return undefined
  }

  /** Hands the turn to a waiting write if there is one, in which case the number of running writes stays the same. */
  #endTurn(): void {
    const startNext = this.#waitingWrites.shift()
    if (startNext) startNext()
    else this.#runningWriteCount--
  }

  async sync(paths: string[], calls: DiskCalls = unbounded): Promise<void> {
    const mayHaveUnsynced = this.#triesDirectIo || this.#hasWrittenDirectly || this.#writesThrough
    if (!mayHaveUnsynced) return

    const flags = platform.syncNeedsWriteAccess ? constants.O_RDWR : constants.O_RDONLY
    const syncFile = (path: string): Promise<void> => withDescriptor(path, flags, datasync)
    await eachOf(paths, storeLimits.fileWritesMax, (path) => calls(() => syncFile(path)))
  }

  #writeBuffered(path: string, bytes: Uint8Array): Promise<void> {
    const flags = this.#writesThrough ? constants.O_SYNC : 0
    return create(path, flags, async (file) => {
      let offset = 0
      while (offset < bytes.byteLength) offset += await writeAt(file, bytes.subarray(offset), offset)

      if (!this.#writesThrough) await datasync(file)
    })
  }

  /** Returns false if direct I/O is unavailable. */
  async #writeDirect(path: string, bytes: Uint8Array): Promise<boolean> {
    // Bytes in the pool are aligned already. Others are copied through a slot, one of the pool's buffers.
    const isAligned = this.#memory.has(bytes)
    const slot = isAligned ? undefined : await this.#memory.take()
    if (!isAligned && !slot) return false

    try {
      await create(path, constants.O_DIRECT, async (file) => {
        if (slot) await writeViaSlot(file, bytes, slot)
        else await writePadded(file, bytes, 0)

        if (bytes.byteLength % pageBytes !== 0) await fromCallback((done) => fs.ftruncate(file, bytes.byteLength, done))
      })
      return true
    } catch (error) {
      if (!refusesDirectIo(error)) throw error
      this.#triesDirectIo = false
      return false
    } finally {
      if (slot) this.#memory.give(slot)
    }
  }
}

/** Writes unaligned bytes by copying them into an aligned slot, one part at a time. */
async function writeViaSlot(file: number, bytes: Uint8Array, slot: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.byteLength; at += slot.byteLength) {
    const part = bytes.subarray(at, at + slot.byteLength)
    slot.set(part)
    await writePadded(file, slot.subarray(0, part.byteLength), at)
  }
}

async function writePadded(file: number, bytes: Uint8Array, at: number): Promise<void> {
  const padded = paddedToPage(bytes)
  const bytesWritten = await writeAt(file, padded, at)

  // A full disk causes a short write. Writing the remainder raises the actual error.
  if (bytesWritten < padded.byteLength) await writeAt(file, padded.subarray(bytesWritten), at + bytesWritten)
}

/** Returns the number of bytes written. */
function writeAt(file: number, bytes: Uint8Array, at: number): Promise<number> {
  return fromCallback((done) => fs.write(file, bytes, 0, bytes.byteLength, at, done))
}

function datasync(file: number): Promise<void> {
  return fromCallback((done) => fs.fdatasync(file, done))
}

async function create(path: string, flags: number, fill: (file: number) => Promise<void>): Promise<void> {
  const openFlags = flags | constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY
  let isCreated = false
  try {
    await withDescriptor(path, openFlags, (file) => {
      isCreated = true
      return fill(file)
    })
  } catch (error) {
    // Some file systems make the file before they refuse to open it for direct writes.
    if (isCreated || codeOf(error) === 'EINVAL') await rm(path, { force: true }).catch(keepFirstError)
    throw error
  }
}
