// The CRC-32 of the files in ZIP archives. An archive ends with the checksums of all its files, so they are cached:
// otherwise a continued download would first have to read everything that was sent before.
import { crc32 } from 'node:zlib'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { readFile } from './read.ts'

/** The checksum of a file's first `bytes`. */
interface Checksum {
  bytes: number
  crc: number
}

/** Enough for a large photo collection, in about 10 MB. */
const cache = new Lru<string, Checksum>(50_000)

export class ChecksummedFile {
  readonly #reader: BlockReader
  readonly #cid: CID
  readonly #sizeBytes: number
  /** Shared with concurrent readers of the same file. Whichever is ahead extends it. */
  readonly #checksum: Checksum

  constructor(reader: BlockReader, cid: CID, sizeBytes: number) {
    this.#reader = reader
    this.#cid = cid
    this.#sizeBytes = sizeBytes

    const key = Buffer.from(cid.bytes).toString('latin1')
    this.#checksum = cache.get(key) ?? { bytes: 0, crc: 0 }
    cache.set(key, this.#checksum)
  }

  /** Valid once `read` has ended. */
  get crc(): number {
    return this.#checksum.crc
  }

  /**
   * Yields the content from an offset on. Earlier bytes are read only if the checksum lacks them. Throws DAG_INVALID.
   */
  async *read(from: number, { signal }: Abortable): AsyncGenerator<Uint8Array> {
    const checksum = this.#checksum
    let offset = Math.min(from, checksum.bytes)
    const needsNoRead = offset > 0 && offset === this.#sizeBytes

    const chunks = needsNoRead ? [] : readFile(this.#reader, this.#cid, { offset, signal })
    for await (const chunk of chunks) {
      // The checksum may cover a part of this chunk already. Extend it by the rest.
      const uncheckedBytes = chunk.subarray(checksum.bytes - offset)
      if (uncheckedBytes.byteLength > 0) checksum.crc = crc32(uncheckedBytes, checksum.crc)
      checksum.bytes += uncheckedBytes.byteLength

      yield chunk.subarray(Math.max(0, from - offset))
      offset += chunk.byteLength
    }

    if (checksum.bytes !== this.#sizeBytes)
      throw new FilesError('DAG_INVALID', `${this.#cid} does not have the size that its directory states`)
  }
}
