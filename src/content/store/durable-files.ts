// Writes new files and makes their bytes durable. Where the system allows, bytes go past its page cache: filling
// the cache with what was only just received costs ten times the CPU of the write itself, and pushes out what the user
// works with. Such a write wants memory and lengths aligned to pages: what does not lie in such memory is copied to some, and
// the file is cut to its length afterwards. A file system that does not know direct writes gets ordinary ones.
//
// Directly written files are synced later and together, which is cheaper than syncing between writes. Other files are synced at once,
// because the kernel may forget an error of buffered writing once the file is closed.
import { constants, type FileHandle, open, rm } from 'node:fs/promises'
import { type DiskCalls, unbounded } from '../../base/disk-calls.ts'
import { codeOf } from '../../base/errors.ts'
import { whenFree } from '../../base/open-files.ts'
import { eachOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { BlockMemory } from './block-memory.ts'

/** Direct writes begin, end and lie in memory at multiples of this; the sectors of every common disk divide it. */
const pageBytes = 4096

export class DurableFiles {
  readonly #memory: BlockMemory
  readonly #waiting: (() => void)[] = []
  #writing = 0
  #direct = constants.O_DIRECT !== undefined
  #hasWrittenDirectly = false

  constructor(memory: BlockMemory) {
    this.#memory = memory
  }

  /** Makes a file with these bytes. They are durable after `sync`, and its name once the folder is synced. Leaves nothing behind when it throws. */
  async write(path: string, bytes: Uint8Array): Promise<void> {
    if (this.#writing >= limits.fileWritesMax) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    else this.#writing++
    try {
      if (this.#direct && (await this.#writeDirect(path, bytes))) {
        this.#hasWrittenDirectly = true
        return
      }
      await create(path, 0, async (file) => {
        for (let at = 0; at < bytes.byteLength; ) at += (await file.write(bytes, at)).bytesWritten
        await file.datasync()
      })
    } finally {
      const next = this.#waiting.shift()
      if (next) next()
      else this.#writing--
    }
  }

  async sync(paths: string[], calls: DiskCalls = unbounded): Promise<void> {
    if (!this.#direct && !this.#hasWrittenDirectly) return
    await eachOf(paths, limits.fileWritesMax, (path) =>
      calls(async () => {
        await using file = await whenFree(() => open(path, 'r'))
        await file.datasync()
      }),
    )
  }

  /** False if there are no direct writes here. */
  async #writeDirect(path: string, bytes: Uint8Array): Promise<boolean> {
    const isAligned = this.#memory.has(bytes)
    const slot = isAligned ? undefined : await this.#memory.take()
    if (!isAligned && !slot) return false
    try {
      await create(path, constants.O_DIRECT, async (file) => {
        if (!slot) await writePadded(file, bytes, 0)
        else
          for (let at = 0; at < bytes.byteLength; at += slot.byteLength) {
            const part = bytes.subarray(at, at + slot.byteLength)
            slot.set(part)
            await writePadded(file, slot.subarray(0, part.byteLength), at)
          }
        if (bytes.byteLength % pageBytes !== 0) await file.truncate(bytes.byteLength)
      })
      return true
    } catch (error) {
      if (!['EINVAL', 'EOPNOTSUPP', 'ENOTSUP'].includes(codeOf(error) ?? '')) throw error
      this.#direct = false
      return false
    } finally {
      if (slot) this.#memory.give(slot)
    }
  }
}

/** Writes bytes at the beginning of a slot, and what follows them up to a whole page. */
async function writePadded(
  file: FileHandle,
  { buffer, byteOffset, byteLength }: Uint8Array,
  at: number,
): Promise<void> {
  const padded = new Uint8Array(buffer, byteOffset, Math.ceil(byteLength / pageBytes) * pageBytes)
  const { bytesWritten } = await file.write(padded, 0, padded.byteLength, at)
  // A full disk ends a write early; the rest is written again to hear why.
  if (bytesWritten < padded.byteLength)
    await file.write(padded, bytesWritten, padded.byteLength - bytesWritten, at + bytesWritten)
}

async function create(path: string, flags: number, fill: (file: FileHandle) => Promise<void>): Promise<void> {
  const how = flags | constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY
  let made = false
  try {
    await using file = await whenFree(() => open(path, how, 0o600))
    made = true
    await fill(file)
  } catch (error) {
    // Some file systems make the file before they refuse to open it for direct writes.
    if (made || codeOf(error) === 'EINVAL') await rm(path, { force: true }).catch(() => {})
    throw error
  }
}
