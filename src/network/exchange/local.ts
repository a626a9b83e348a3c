// Reads a block that a fetch needs from the local store, even if it is not flushed yet. A corrupt or unreadable block
// counts as missing, so the fetch requests it from other peers.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import type { Block } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Passing, Using } from '../../core/ports.ts'

/** Returns an intact local block, or undefined if it must be fetched. With `isKept`, the writer's lease protects it. */
export async function readLocalBlock(
  { store, writer }: { store: Pick<BlockStore, 'has' | 'get'>; writer: BlockWriter },
  cid: CID,
  signal: AbortSignal | undefined,
  { isPassing, isKept = true, isCopied = false }: Passing & Using & { isCopied?: boolean } = {},
): Promise<Block | undefined> {
  // `touch` returns true if the block is stored, and protects it from garbage collection.
  if (isCopied || !writer.touch(cid)) {
    // The block may exist only in a user's file, which can change at any time, so keeping it means copying it.
    const block = store.has(cid) ? await store.get(cid, { signal }).catch(missingBlock) : undefined
    signal?.throwIfAborted()
    if (block && isKept) await writer.put(block, { signal, isCopy: true })
    return block
  }

  try {
    return await store.get(cid, { signal, isPassing })
  } catch (error) {
    signal?.throwIfAborted()
    // NOT_FOUND may mean that the block is not flushed yet, so flush and retry. After any other error, treat the block
    // as missing, so that it is fetched.
    if (codeOf(error) !== 'NOT_FOUND') return undefined

    await writer.flush({ signal })
    return await store.get(cid, { signal }).catch(missingBlock)
  }
}
