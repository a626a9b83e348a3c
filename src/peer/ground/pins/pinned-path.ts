// Keeps the way to a pin of `ROOT/path`, so that peers that each keep a part of a directory keep all of it readable.
// Only for the open network: the blocks list the names of the other entries, and they are served.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { recordingReader, resolvePath } from '../../../content/files/read/resolve.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import type { MatchedRef } from '../reading/refs.ts'
import type { PinningDeps } from './pinning-deps.ts'

export interface PathTarget {
  cid: CID
  /** The blocks that are read to reach it, including the shards of large directories. */
  parents: Block[]
}

/** Throws as `resolvePath` does. */
export async function resolveWithParents(content: BlockReader, ref: Ref, options: Abortable): Promise<PathTarget> {
  const read: Block[] = []
  const { cid } = await resolvePath(recordingReader(content, read), ref, options)
  return { cid, parents: read.filter((block) => !block.cid.equals(cid)) }
}

/** Call it once the target is pinned. On an open peer, it keeps the names and the path that have led there. */
export async function keepWayTo(
  pinning: PinningDeps,
  target: PathTarget,
  { ipnsNames = [], isOpen, signal }: Pick<MatchedRef, 'ipnsNames'> & { isOpen: boolean } & Abortable,
): Promise<void> {
  if (!isOpen) return

  await keepParents(pinning, target, { signal })
  await pinning.components?.ipns.keep(ipnsNames, target.cid, { signal })
}

/** Call it once the target is pinned. The parents are released together with that pin. */
export async function keepParents(
  { store, servedContent, components }: PinningDeps,
  { cid, parents: read }: PathTarget,
  { signal }: Abortable,
): Promise<void> {
  // A stranger's path may lead through a withheld directory.
  const parents = read.filter((block) => !servedContent.clearances.isLacking(block.cid))
  if (parents.length === 0) return

  // Reading a stored block does not lease it, so a collection may have deleted it since.
  using lease = store.lease(`the path to ${cid}`)
  await using writer = store.writer(lease)
  for (const block of parents) await writer.put(block, { signal })

  const cids = parents.map((block) => block.cid)
  await writer.flush({ signal, rows: store.pins.paths.prepareKeep(cid, cids) })

  if (store.pins.get(cid)) await components?.announcer.announce(cid, { signal })
}
