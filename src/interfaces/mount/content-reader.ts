// Reads the content of a file in a mount from its extents: staged bytes, the folder's blocks, and zeros between them.
import { isStaged, within } from './extents.ts'
import type { Content } from './inode.ts'
import type { RemoteReader } from './remote-reader.ts'
import type { Staging } from './staging.ts'

/** No program has this handle. */
const ownHandle = 0

export class ContentReader {
  readonly #deps: { staging: Staging; reader: RemoteReader }

  constructor(deps: { staging: Staging; reader: RemoteReader }) {
    this.#deps = deps
  }

  /** Returns the number of bytes, which is less than asked for only at the end of the file. */
  async read(
    { sizeBytes, extents, stored }: Content,
    into: Uint8Array,
    offset: number,
    handle = ownHandle,
  ): Promise<number> {
    const length = Math.max(0, Math.min(into.byteLength, sizeBytes - offset))
    const parts = within(extents, offset, offset + length)
    const partOf = (start: number, end: number): Uint8Array => into.subarray(start - offset, end - offset)
    if (!stored) into.fill(0)
    // Before any wait, during which the staged files may be removed.
    for (const [start, end, source] of parts)
      if (isStaged(source)) this.#deps.staging.read(source, partOf(start, end), start)
    for (const [start, end, cid] of parts)
      if (!isStaged(cid))
        await this.#deps.reader.read(handle, { cid, offset: start, end: stored ? sizeBytes : end }, partOf(start, end))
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
