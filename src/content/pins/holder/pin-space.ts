// Computes how much capacity a new replica of a pin needs. A block is *held* if this machine already keeps it for the
// cluster, and then it needs no further space.
import type { CID } from 'multiformats/cid'
import { limits } from '../../../core/limits.ts'
import type { FetchSession, Lease } from '../../../core/ports.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { Context } from '../context.ts'
import type { Attempt } from './attempt.ts'

/**
 * The space that a pin needs. If space is short, blocks already held for other pins are subtracted, which requires
 * fetching the DAG's nodes but not its leaves.
 */
export async function newBytesOf(deps: Context, attempt: Attempt, lease: Lease): Promise<number> {
  const { store, fetcher, measure, room } = deps
  const { replica, signal } = attempt
  if (room.verdict(replica.sizeBytes) === 'fits') return replica.sizeBytes

  // Fetch the nodes under a separate lease, so that they do not count as held if the pin is refused.
  using measuring = store.lease(`look at ${replica.cid}`)
  await using session = fetcher.session(replica.cid, measuring, { hints: attempt.sources(), background: true, signal })

  // A pin of a series shares most blocks with the pin before it, so a cheap upper bound often suffices.
  if (replica.pin.series) {
    const mostBytes = await extensionBytesOf(deps, attempt, session)
    if (room.verdict(mostBytes) === 'fits') return mostBytes
  }

  await using writer = store.writer(lease)
  // `measure` adds up the sizes that this reader reports. For a leaf, `sizeOf` reports 0 unless it is held. Nodes must
  // be read and so always count; those that are not held are subtracted afterwards.
  let unheldNodeBytes = 0
  const reader = {
    get: async (cid: CID) => {
      const block = await session.get(cid, { signal })
      if (store.heldSizeOf(cid) === 0) unheldNodeBytes += block.bytes.byteLength
      return block
    },
    isKnownLeaf: (cid: CID) => store.isKnownLeaf?.(cid) === true,
    sizeOf: (cid: CID) => {
      const sizeBytes = store.heldSizeOf(cid)
      // Lease the block, since a garbage collection may be about to delete it.
      if (sizeBytes > 0) writer.touch(cid)
      return sizeBytes
    },
  }

  const measuredBytes = await measure(replica.cid, { reader, signal })
  await writer.flush({ signal })

  const heldBytes = measuredBytes - unheldNodeBytes
  return replica.sizeBytes - heldBytes
}

/** The most space that a pin needs beyond the DAGs that are known to be held. Only its new nodes are read. */
async function extensionBytesOf(deps: Context, { replica, signal }: Attempt, session: FetchSession): Promise<number> {
  const { store } = deps
  let mostBytes = 0
  const count = (cid: CID): undefined => {
    if (store.heldSizeOf(cid) === 0) mostBytes += store.sizeOf(cid) ?? limits.blockBytesMax
  }

  const readable = {
    has: () => true,
    get: (cid: CID) => session.get(cid, { signal }),
    isKnownLeaf: (cid: CID) => store.isKnownLeaf?.(cid) === true,
  }
  const skips = (node: CID): boolean => store.whole?.has(node, { isHeld: true }) === true
  await walkBlocks({ ...deps, readable }, replica.cid, count, { skips, signal })
  return mostBytes
}
