// Where the nodes of a folder's map (its tree of names) are read from and written to during one change of its state.
// One `Nodes` object serves all changes, so that its cache survives. `during` points it to each change's reader and
// writer.
import type { Abortable } from '../../base/abort.ts'
import type { Breaks } from '../../base/breaks.ts'
import type { BlockReader, BlockStore, BlockWriter } from '../../core/ports.ts'
import { Nodes } from '../map/nodes.ts'

export interface Changing {
  nodes: Nodes
  writer: BlockWriter
}

interface ChangeParts extends Abortable {
  reader?: BlockReader | undefined
  given?: BlockWriter | undefined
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

  /**
   * Runs one change under a lease that protects its new blocks. Calls must not overlap. `given` is a `BlockWriter` to
   * use instead of a new one, under the caller's lease.
   */
  async during<T>(
    { reader = this.#store, signal, given }: ChangeParts,
    work: (changing: Changing) => Promise<T>,
  ): Promise<T> {
    using lease = this.#store.lease(this.#purpose)
    await using ownWriter = given ? undefined : this.#store.writer(lease)
    const writer = given ?? ownWriter!

    this.#reader = reader
    this.#writer = writer
    this.#signal = signal
    try {
      return await work({ nodes: this.nodes, writer })
    } finally {
      this.nodes.forgetWritten()
      this.#reader = this.#store
      this.#writer = undefined
      this.#signal = undefined
    }
  }
}
