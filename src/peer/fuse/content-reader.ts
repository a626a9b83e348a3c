// Reads a file in a mount from its extents. An extent is a byte range together with its source: a staged file, which
// has bytes that were written here, or the CID of stored content. Gaps read as zeros.
import { isStaged, within } from './extents.ts'
import type { Content } from './inode.ts'
import type { RemoteReader } from './remote-reader.ts'
import type { StagedFiles } from './staging.ts'

/** The handle for the mount's own reads. The handles of programs start at 1. */
const ownHandle = 0

export class ContentReader {
  readonly #deps: { staging: StagedFiles; reader: RemoteReader }

  constructor(deps: { staging: StagedFiles; reader: RemoteReader }) {
    this.#deps = deps
  }

  /** Returns the number of bytes read, which is less than asked for only at the end of the file. */
  async read(
    { sizeBytes, extents, stored }: Content,
    into: Uint8Array,
    offset: number,
    handle = ownHandle,
  ): Promise<number> {
    const length = Math.max(0, Math.min(into.byteLength, sizeBytes - offset))
    const parts = within(extents, offset, offset + length)
    const partOf = (start: number, end: number): Uint8Array => into.subarray(start - offset, end - offset)
    // Content that is stored as a whole has no gaps.
    if (!stored) into.fill(0)

    // Read the staged parts first, because their files may be removed during any `await`.
    for (const [start, end, source] of parts) {
      if (isStaged(source)) this.#deps.staging.read(source, partOf(start, end), start)
    }

    for (const [start, end, cid] of parts) {
      if (isStaged(cid)) continue
      // `end` limits the read-ahead, which may go to the end of a file that is stored as a whole.
      const range = { cid, offset: start, end: stored ? sizeBytes : end }
      await this.#deps.reader.read(handle, range, partOf(start, end))
    }

    return length
  }

  async bytes(content: Content, offset = 0, length = content.sizeBytes): Promise<Uint8Array> {
    const into = Buffer.alloc(length)
    return into.subarray(0, await this.read(content, into, offset))
  }

  async target({ target, stored }: Content): Promise<string> {
    return target ?? (await this.#deps.reader.readLink(stored!.cid))
  }
}
