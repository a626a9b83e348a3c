// The first blocks of a file, which are read to find out what it is, and needed again when it is sent. What has just come from another
// machine would have to be on the disk before it could be read there, and the first byte would wait for that.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Block } from '../../core/block.ts'
import type { BlockReader } from '../../core/ports.ts'

export class Begun implements BlockReader {
  readonly #content: BlockReader
  readonly #blocks: Map<string, Block>

  constructor(content: BlockReader, root: Block) {
    this.#content = content
    this.#blocks = new Map([[String(root.cid), root]])
  }

  /** Keeps what it gives. */
  async get(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    const name = String(cid)
    const block = this.#blocks.get(name) ?? (await this.#content.get(cid, { signal }))
    this.#blocks.set(name, block)
    return block
  }

  /** Gives what was kept once more, and then keeps nothing. */
  readonly rest: BlockReader = {
    get: (cid, options) => {
      const name = String(cid)
      const block = this.#blocks.get(name)
      if (!block) return this.#content.get(cid, options)
      this.#blocks.delete(name)
      return Promise.resolve(block)
    },
  }
}
