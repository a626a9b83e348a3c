// Reads blocks for a lean folder, which is kept only as files. The store gets the inner nodes of those files, but not
// their leaves, the blocks with their bytes.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import type { BlockReader, BlockWriter, Using } from '../../../core/ports.ts'
import type { FolderState } from '../../types.ts'
import type { DiskStore } from '../storage.ts'

/** Reads blocks from this machine or from others. It stores no leaves, and gives inner nodes to `writer`. */
export class LeanReader implements BlockReader {
  /** The first leaf that could not be fetched. */
  lacking: CID | undefined
  readonly #deps: { state: Pick<FolderState, 'reader'>; store: DiskStore }
  readonly #writer: BlockWriter | undefined

  constructor(deps: { state: Pick<FolderState, 'reader'>; store: DiskStore }, writer?: BlockWriter) {
    this.#deps = deps
    this.#writer = writer
  }

  async get(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    if (cid.code !== codecs.raw) {
      const node = await this.#deps.state.reader.get(cid, { signal })
      await this.#writer?.put(node, { signal })
      return node
    }

    // `use` may only lend a block's buffer to its callback. `lasting` returns a block that stays valid afterwards.
    let leaf: Block | undefined
    const keep = async (block: Block): Promise<void> => {
      leaf = block.lasting()
    }
    await this.use(cid, keep, { signal })
    return leaf!
  }

  /** Calls `work` with a leaf, without storing it. */
  async use(cid: CID, work: (block: Block) => Promise<void>, { signal, onExtraBytes }: Using = {}): Promise<void> {
    const { state, store } = this.#deps
    const local = await readLocal(store, cid, { signal })
    if (local) return await work(local)

    let hasArrived = false
    const onBlock = (block: Block): Promise<void> => {
      hasArrived = true
      return work(block)
    }

    try {
      if (state.reader.use) await state.reader.use(cid, onBlock, { signal, isKept: false, onExtraBytes })
      else await onBlock(await state.reader.get(cid, { signal }))
    } catch (error) {
      if (!hasArrived && !signal?.aborted) this.lacking ??= cid
      throw error
    }
  }
}

/** Reads a block from the store or a user's file; undefined if neither has it now. */
export async function readLocal({ readable }: DiskStore, cid: CID, { signal }: Abortable): Promise<Block | undefined> {
  if (!readable.has(cid)) return undefined

  return await readable.get(cid, { signal }).catch(() => {
    signal?.throwIfAborted()
    return undefined
  })
}
