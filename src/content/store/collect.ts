// Mark-and-sweep garbage collection, concurrent with reads and writes. Marks are kept in memory (mark-phase.ts), so a
// collection changes only the entries of blocks that it deletes or whose `held` flag changes.
//
// Blocks and leases are dated by a counter, the catalog's *generation*, and a collection begins by raising it. A lease
// protects the blocks of a running operation. The collection keeps:
//
//   - marked blocks, which a root reaches. A DAG that a running fetch has skipped because it is complete
//     (whole-dags.ts) counts as a root;
//   - blocks that were written or touched after the start, and therefore have the new generation;
//   - blocks under a lease that was open at the start, which have at least that lease's generation. They stay even if
//     the lease ends meanwhile, because its pin may come too late for the marking;
//   - loose blocks, which are kept on their own, without a root (see `LooseBlocks`);
//   - blocks in a grace period (grace.ts);
//   - blocks that a cache protects (cache.ts), that may be below a lost node, or that were rescued after the loss of
//     the catalog.
//
// It also updates each block's `held` flag, which says that the block is kept for the cluster. A block is held if it is
// loose, a held root reaches it, or a lease for held content protects it.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { HeldCount } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { BlockSweep, type SweepDeps } from './block-sweep.ts'
import type { Catalog } from './catalog.ts'
import type { GcRoots, Root } from './gc-roots.ts'
import type { Grace } from './grace.ts'
import { storeLimits } from './limits.ts'
import { MarkPhase, type MarkPhaseDeps } from './mark-phase.ts'
import { seededHash } from './mark-sets.ts'
import type { WholeDags } from './whole-dags.ts'

export interface Collected {
  /** Blocks deleted, and their bytes. */
  blocks: number
  bytes: number
  /** The number of blocks left in the store. */
  kept: number
  /** Pins with missing or unreadable blocks, and named roots that have lost a node. */
  incomplete: CID[]
}

export interface CollectDeps extends MarkPhaseDeps, SweepDeps {
  pins: GcRoots
  whole: WholeDags
  grace: Pick<Grace, 'mark'>
  /** The generation of the oldest lease; undefined if there is none. */
  oldestLease: () => number | undefined
}

export interface CollectOptions extends Abortable, Reporting {
  /**
   * True if the user requested the collection. Only then does it delete loose blocks, blocks in a grace period, and
   * blocks whose roots were lost with a catalog.
   */
  isRequested?: boolean
  /** The cache of fetched content stays. Otherwise the collection empties it. */
  keepsFetched?: boolean
  /** What was removed from Kubo's file tree stays, although the collection was requested. */
  keepsRemoved?: boolean | undefined
}

/** Describes the blocks that leases protected from a collection. */
export interface Leased {
  /** Bytes that only a lease kept. */
  bytes: number
  /** Blocks of this generation and later ones were kept. */
  threshold: number
  /** Leases of this generation and later ones began after the collection did. */
  collection: number
}

/** The unneeded blocks that a collection had to keep. */
export interface Spared {
  leased: Leased
  graceBytes: number
  /** What the end of all grace periods would free now. */
  evictableBytes: number
}

/** The generation in which blocks count as first stored if they were recovered after the loss of the catalog. */
const recoveredGeneration = 0

/** Commits an empty change, which waits for all earlier changes and saves the catalog's flags. */
function flushCatalog(catalog: Catalog): Promise<void> {
  return catalog.change(() => {})
}

/** Collects once. It can be stopped at any moment. */
export async function collect(deps: CollectDeps, options: CollectOptions): Promise<Collected & Spared> {
  const { catalog, pins, count: heldCount } = deps
  const isRequested = options.isRequested === true

  catalog.generation++
  const newGeneration = catalog.generation
  // Blocks of this generation and later ones are kept: they are new, or a lease protects them.
  const leaseThreshold = Math.min(newGeneration, deps.oldestLease() ?? newGeneration)

  // `takeLate` empties the list of recently set roots. Its result is not needed: after the flush, marking sees them.
  pins.takeLate()
  using _collecting = deps.whole.beginCollection()
  await flushCatalog(catalog)

  const hasGrace = await deps.grace.mark(deps, options)
  const marking = new MarkPhase(deps, seededHash(newGeneration), options)
  const incomplete = await markRoots(deps, marking)
  await updateLosses(deps, marking, leaseThreshold)

  // Keep the blocks that were recovered after the loss of the catalog, unless the user asked for this collection. The
  // sweep spares every block that was first stored in the generation `protectedUpTo` or earlier.
  const keepsRecovered = catalog.isRecovered && !isRequested
  if (keepsRecovered) marking.protectedUpTo = Math.max(marking.protectedUpTo, recoveredGeneration)

  const sweep = new BlockSweep(deps, marking, leaseThreshold, hasGrace)
  await sweep.run(options)

  await deps.leafMarks.save()
  const haveFlagsChanged = updateCatalogFlags(deps, { isRequested })
  if (haveFlagsChanged) await flushCatalog(catalog)
  heldCount?.done()

  const { blocks, bytes, leasedBytes, graceBytes, evictableBytes } = sweep
  const leased = { bytes: leasedBytes, threshold: leaseThreshold, collection: newGeneration }
  return { blocks, bytes, kept: catalog.counts.blocks, incomplete, leased, graceBytes, evictableBytes }
}

/** Notes in the catalog what a complete collection has achieved. Returns true if a flag has changed. */
function updateCatalogFlags({ catalog, count }: CollectDeps, { isRequested }: { isRequested: boolean }): boolean {
  const isFirstHeldCount = count !== undefined && !catalog.knowsHeld
  if (isFirstHeldCount) catalog.knowsHeld = true

  const endsRecovery = catalog.isRecovered && isRequested
  if (endsRecovery) catalog.isRecovered = false

  return isFirstHeldCount || endsRecovery
}

/** Returns the roots that are incomplete. */
async function markRoots(
  { pins, whole: wholeDags, count: heldCount }: CollectDeps,
  marking: MarkPhase,
): Promise<CID[]> {
  const incomplete = new Map<string, CID>()

  const mark = async (root: Root, isHeld: boolean) => {
    const isComplete = await marking.mark(root, isHeld)
    if (!isComplete) incomplete.set(root.cid.toString(), root.cid)
  }

  // Mark held roots first, so that a node shared with other roots need not be walked again to mark it as held. The
  // second pass does not skip them, because the result of `isHeld` may have changed in between.
  if (heldCount) {
    for (const root of pins.all()) {
      if (heldCount.isHeld(root.cid)) await mark(root, true)
    }
  }
  for (const root of pins.all()) await mark(root, heldCount?.isHeld(root.cid) ?? false)

  // Catch up with what happened during the marking: roots that were set, and DAGs that a fetch skipped as complete.
  for (;;) {
    const lateRoots = pins.takeLate()
    const skippedDags = wholeDags.takeRelied()
    if (lateRoots.length + skippedDags.length === 0) break

    for (const root of lateRoots) await mark(root, heldCount?.isHeld(root.cid) ?? false)
    for (const { cid, isHeld } of skippedDags) await mark({ cid, recursive: true, isNamed: true }, isHeld)
  }

  // `wholeDags` remembers which DAGs are complete. It must forget those from which the sweep may delete blocks.
  wholeDags.retain(marking)
  return [...incomplete.values()]
}

/** Records the losses that marking found, and forgets earlier losses that affect no root. */
async function updateLosses(
  { catalog, whole }: CollectDeps,
  marking: MarkPhase,
  leaseThreshold: number,
): Promise<void> {
  // No DAG is known to be complete once marking has met a lost node.
  const isNeededNodeLost = hasMetLostNode(marking)
  if (isNeededNodeLost) whole.forget()

  if (marking.unrecordedLosses.size > 0) {
    await catalog.change(() => {
      for (const key of marking.unrecordedLosses.values()) catalog.recordLoss(key)
    })
  }

  // Keep all loss records while a needed node is lost, because other lost nodes may be below it.
  if (isNeededNodeLost) return

  let after: Uint8Array | undefined
  for (;;) {
    const keys = catalog.losses(after, storeLimits.collectBatchBlocks)
    if (keys.length === 0) return

    await catalog.change(() => forgetLossesBefore(catalog, keys, leaseThreshold))
    after = keys.at(-1)
  }
}

/** Marking raises `protectedUpTo` from -1 when it meets a lost node, to protect the blocks that may be below it. */
function hasMetLostNode({ protectedUpTo }: MarkPhase): boolean {
  return protectedUpTo >= 0
}

/** Keeps the record of a loss that happened during a lease: the lease's owner may yet set a root above that block. */
function forgetLossesBefore(catalog: Catalog, keys: readonly Uint8Array[], leaseThreshold: number): void {
  for (const key of keys) {
    if (catalog.lostIn(key)! < leaseThreshold) catalog.forgetLoss(key)
  }
}

/**
 * Starts a recount of held bytes in each component that holds content for the cluster, and combines the recounts.
 * Undefined if no component does.
 */
export function jointCount(counters: Iterable<() => HeldCount>): HeldCount | undefined {
  const counts = Array.from(counters, (begin) => begin())
  if (counts.length <= 1) return counts[0]
  return {
    isHeld: (root) => counts.some((count) => count.isHeld(root)),
    done: () => {
      for (const count of counts) count.done()
    },
  }
}
