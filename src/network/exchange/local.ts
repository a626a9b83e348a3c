// What a fetch wants and this peer has already, perhaps only on its way to the disk: nobody need be asked for it, unless it has
// rotted.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import type { Block } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Passing, Using } from '../../core/ports.ts'

/** The block if it is here and whole, which the writer then keeps here; undefined if it is to be fetched. */
export async function blockFromHere(
  { store, writer }: { store: Pick<BlockStore, 'has' | 'get'>; writer: BlockWriter },
  cid: CID,
  signal: AbortSignal | undefined,
  { isPassing, isKept = true, isCopied = false }: Passing & Using & { isCopied?: boolean } = {},
): Promise<Block | undefined> {
  if (isCopied || !writer.touch(cid)) {
    // It may lie in a file of the user, where it is safe from nothing.
    const block = store.has(cid) ? await store.get(cid, { signal }).catch(() => undefined) : undefined
    signal?.throwIfAborted()
    if (block && isKept) await writer.put(block, { signal })
    return block
  }
  try {
    return await store.get(cid, { signal, isPassing })
  } catch (error) {
    signal?.throwIfAborted()
    // On its way to the disk: there once it has been flushed. Rotted or gone: to be fetched.
    if (codeOf(error) !== 'NOT_FOUND') return undefined
    await writer.flush({ signal })
    return await store.get(cid, { signal }).catch(() => undefined)
  }
}
