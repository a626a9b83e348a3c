// Where the nodes of a folder's map are read from and written to during one change of its state.
import type { Abortable } from '../base/abort.ts'
import type { Breaks } from '../base/breaks.ts'
import type { Block } from '../core/block.ts'
import type { BlockReader, BlockStore, BlockWriter } from '../core/ports.ts'
import { decodeState } from './map/encoding.ts'
import { Nodes } from './map/nodes.ts'

export interface Changing {
  nodes: Nodes
  writer: BlockWriter
}

export class StateBlocks {
  readonly nodes: Nodes
  readonly #store: BlockStore
  readonly #purpose: string
  #reader: BlockReader
  #writer: BlockWriter | undefined
  #signal: AbortSignal | undefined

  constructor(store: BlockStore, breaks: Breaks, id: string) {
    this.#store = store
    this.#purpose = `folder ${id}`
    this.#reader = store
    this.nodes = new Nodes({
      reader: { get: (cid, options) => this.#reader.get(cid, options) },
      local: store,
      writer: {
        flush: () => this.#writer!.flush({ signal: this.#signal }),
        put: async (block) => {
          await breaks.due({ signal: this.#signal })
          await this.#writer!.put(block)
        },
      },
    })
  }

  /** One change at a time. What it writes is kept from collection until it ends. */
  async during<T>(
    { reader = this.#store, signal }: Abortable & { reader?: BlockReader | undefined },
    work: (changing: Changing) => Promise<T>,
  ): Promise<T> {
    using lease = this.#store.lease(this.#purpose)
    await using writer = this.#store.writer(lease)
    ;[this.#reader, this.#writer, this.#signal] = [reader, writer, signal]
    try {
      return await work({ nodes: this.nodes, writer })
    } finally {
      this.nodes.forgetWritten()
      ;[this.#reader, this.#writer, this.#signal] = [this.#store, undefined, undefined]
    }
  }

  /** Makes the block of a state durable, with its nodes and the list of what was written for it. */
  async store(state: Block, written: Block | undefined): Promise<void> {
    // With what others have told it may be more than can be read again, and the folder could never be opened any more.
    decodeState(state.bytes)
    await this.#writer!.put(state)
    if (written) await this.#writer!.put(written)
    await this.#writer!.flush()
    this.nodes.flushed()
  }
}
