// Marks the blocks that roots keep without deleting anything, for example to measure how much a garbage collection
// (collect.ts) would free. A *loose* block is one that is kept on its own, without a root.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { GcRoots } from './gc-roots.ts'
import type { LooseBlocks, LooseSize } from './loose-blocks.ts'
import { MarkPhase, type MarkPhaseDeps } from './mark-phase.ts'
import { seededHash } from './mark-sets.ts'

/** Names the second argument of `MarkPhase.mark` for a root that is not held for the cluster. */
const notHeld = false

/**
 * Measures the loose blocks that no root reaches. `pinned` yields the roots that other machines keep, and is read only
 * if the local ones leave blocks over.
 */
export async function measureUnpinned(
  deps: MarkPhaseDeps & { pins: GcRoots; loose: LooseBlocks },
  pinned: AsyncIterable<CID>,
  options: Abortable,
): Promise<LooseSize> {
  const { loose } = deps
  if (loose.isEmpty) return { blocks: 0, bytes: 0 }

  const marking = await markAll(deps, options)
  const measureUnmarked = (): Promise<LooseSize> => loose.measure((key) => marking.isMarked(key), options)

  const size = await measureUnmarked()
  if (size.blocks === 0) return size

  for await (const cid of pinned) await marking.mark({ cid, recursive: true, isNamed: true }, notHeld)
  return await measureUnmarked()
}

/** Marks what the roots keep, outside a collection. */
export async function markAll(deps: MarkPhaseDeps & { pins: GcRoots }, options: Abortable): Promise<MarkPhase> {
  const marking = new MarkPhase(deps, seededHash(deps.catalog.generation), options)
  for (const root of deps.pins.all()) await marking.mark(root, notHeld)
  return marking
}
