// Caches the first blocks of a file, which are read to detect its media type and again to send it. Otherwise the first
// byte of the response would wait until blocks just fetched from another machine were written to disk.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Block } from '../../core/block.ts'
import type { BlockReader } from '../../core/ports.ts'

export class FirstBlocksCache implements BlockReader {
  /** The reader for sending the file. It serves each cached block once, evicts it, and caches nothing new. */
  readonly rest: BlockReader
  readonly #content: BlockReader
  readonly #blocks: Map<string, Block>

  constructor(content: BlockReader, root: Block) {
    this.#content = content
    this.#blocks = new Map([[String(root.cid), root]])
    this.rest = { get: (cid, options) => this.#take(cid) ?? content.get(cid, options), readAhead: content.readAhead }
  }

  /** Reads a block and caches it. */
  async get(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    const name = String(cid)
    const block = this.#blocks.get(name) ?? (await this.#content.get(cid, { signal }))
    this.#blocks.set(name, block)
    return block
  }

  #take(cid: CID): Promise<Block> | undefined {
    const name = String(cid)
    const block = this.#blocks.get(name)
    this.#blocks.delete(name)
    return block && Promise.resolve(block)
  }
}
