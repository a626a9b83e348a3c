// A file whose parts are written concurrently and in any order. Large parts use direct I/O where possible, because
// filling the page cache with received data costs several times the CPU of the write itself.
import type { CID } from 'multiformats/cid'
import { matches } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import { closeFile, openDirect, readAt, setLength, writeAt } from '../system/disk.ts'

/** Direct writes begin and end at multiples of this, in the file and in memory. */
const pageBytes = 4_096
/** The smallest write that uses direct I/O. For smaller ones, a buffered write is just as cheap. */
const directBytes = 64 * 1024
/** Runs of zeros of this size are not written, and become holes. */
const zeros = Buffer.alloc(directBytes)

export class NewFile {
  readonly #descriptor: number
  /** The file's path until it is complete. */
  readonly temporary: string
  /** The final path, for error messages. */
  readonly #path: string
  /** True if the file is resumed from an earlier attempt. */
  readonly isBegun: boolean
  /** The file's final size. If it is known and the file is not resumed, long runs of zeros are left as holes. */
  sizeBytes: number | undefined
  /** Sets the file to its final size, once. Otherwise a hole at the end would leave the file too short. */
  #extension: Promise<void> | undefined
  /** A second descriptor for direct I/O, opened on first use. Resolves to undefined if that is unsupported. */
  #directDescriptor: Promise<number | undefined> | undefined
  readonly #writes = new Set<Promise<void>>()
  #ended: Promise<void> | undefined

  constructor(descriptor: number, temporary: string, path: string, { isBegun }: { isBegun: boolean }) {
    this.#descriptor = descriptor
    this.temporary = temporary
    this.#path = path
    this.isBegun = isBegun
  }

  /** True if an earlier attempt has written this block already, as verified by its hash. */
  async has({ cid, offset, length }: { cid: CID; offset: number; length: number }): Promise<boolean> {
    if (!this.isBegun) return false
    const bytes = await readAt(this.#descriptor, this.#path, offset, length)
    return bytes !== undefined && matches(cid, bytes)
  }

  /** The caller must not change the bytes until this resolves. `isAligned` means that their buffer is page-aligned. */
  async write(offset: number, bytes: Uint8Array, { isAligned = false } = {}): Promise<void> {
    if (this.#ended) throw new FilesError('DISK_FAILED', `'${this.#path}' is no longer open for writing`)

    const mayBeDirect = isAligned && offset % pageBytes === 0 && bytes.byteLength >= directBytes
    const write = this.#write(offset, bytes, mayBeDirect)
    this.#writes.add(write)
    try {
      await write
    } finally {
      this.#writes.delete(write)
    }
  }

  /** Refuses further writes, and waits for those in flight. */
  end(): Promise<void> {
    this.#ended ??= this.#end()
    return this.#ended
  }

  async #end(): Promise<void> {
    await Promise.allSettled(this.#writes)
    const directDescriptor = await this.#directDescriptor
    if (directDescriptor !== undefined) await closeFile(directDescriptor, this.#path)
  }

  /** Writes the runs of bytes between the holes. */
  async #write(offset: number, bytes: Uint8Array, mayBeDirect: boolean): Promise<void> {
    const { sizeBytes } = this
    let runStart = 0

    if (sizeBytes !== undefined && !this.isBegun) {
      for (let at = nextHole(bytes, 0); at !== undefined; at = nextHole(bytes, runStart)) {
        if (at > runStart) await this.#writeRun(offset + runStart, bytes.subarray(runStart, at), mayBeDirect)
        runStart = at + zeros.byteLength

        this.#extension ??= setLength(this.#descriptor, this.#path, sizeBytes)
        await this.#extension
      }
    }

    await this.#writeRun(offset + runStart, bytes.subarray(runStart), mayBeDirect)
  }

  async #writeRun(offset: number, bytes: Uint8Array, mayBeDirect: boolean): Promise<void> {
    if (mayBeDirect) this.#directDescriptor ??= openDirect(this.temporary)
    const directDescriptor = mayBeDirect ? await this.#directDescriptor : undefined
    if (directDescriptor === undefined) return await writeAt(this.#descriptor, this.#path, offset, bytes)

    // A partial last page gets a buffered write, since padding it for direct I/O would make the file too long.
    const wholePagesBytes = bytes.byteLength - (bytes.byteLength % pageBytes)
    await writeAt(directDescriptor, this.#path, offset, bytes.subarray(0, wholePagesBytes))
    await writeAt(this.#descriptor, this.#path, offset + wholePagesBytes, bytes.subarray(wholePagesBytes))
  }
}

/** The offset of the next piece of `bytes` that equals `zeros`, looking at consecutive pieces from `from` on. */
function nextHole(bytes: Uint8Array, from: number): number | undefined {
  for (let at = from; at + zeros.byteLength <= bytes.byteLength; at += zeros.byteLength) {
    // The first byte rules out nearly all pieces, at less cost than a full comparison.
    if (bytes[at] === 0 && zeros.equals(bytes.subarray(at, at + zeros.byteLength))) return at
  }
  return undefined
}
