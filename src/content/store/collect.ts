// Mark-and-sweep garbage collection, concurrent with reads and writes. Marks are kept in memory (marking.ts), so a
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
//   - blocks that a mount has read recently, that may be below a lost node, or that were rescued after the loss of the
//     catalog.
//
// It also updates each block's `held` flag, which says that the block is kept for the cluster. A block is held if it is
// loose, a held root reaches it, or a lease for held content protects it.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { HeldCount } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import type { BlockFiles, FileName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { type Entry, ownBytesOf } from './entry.ts'
import type { GcRoots, Root } from './gc-roots.ts'
import { storeLimits } from './limits.ts'
import type { LooseBlocks, LooseSize } from './loose-blocks.ts'
import { Marking, type MarkingDeps } from './marking.ts'
import { seededHash } from './marks.ts'
import type { RecentBlocks } from './recent-blocks.ts'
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

export interface CollectDeps extends MarkingDeps {
  files: BlockFiles
  pins: GcRoots
  whole: WholeDags
  loose?: Pick<LooseBlocks, 'keeps'>
  recent?: Pick<RecentBlocks, 'keeps'>
  /** Limits the collection to some blocks. Other garbage stays. */
  mayDelete?: (key: Uint8Array) => boolean
  /** The generation of the oldest lease; undefined if there is none. */
  oldestLease: () => number | undefined
  /** Says which roots are held for the cluster; undefined if that is unknown. */
  count: HeldCount | undefined
}

export interface CollectOptions extends Abortable, Reporting {
  /**
   * True if the user requested the collection. Only then does it delete loose blocks, and blocks whose roots were lost
   * with a catalog.
   */
  isRequested?: boolean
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

/** Names the second argument of `Marking.mark` for a root that is not held for the cluster. */
const notHeld = false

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

/** The generation in which blocks count as first stored if they were recovered after the loss of the catalog. */
const recoveredGeneration = 0

/** Commits an empty change, which waits for all earlier changes and saves the catalog's flags. */
function flushCatalog(catalog: Catalog): Promise<void> {
  return catalog.change(() => {})
}

/** Collects once. It can be stopped at any moment. */
export async function collect(deps: CollectDeps, options: CollectOptions): Promise<Collected & { leased: Leased }> {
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

  const marking = new Marking(deps, seededHash(newGeneration), options)
  const incomplete = await markRoots(deps, marking)
  await updateLosses(deps, marking, leaseThreshold)

  // The sweep spares every block that was first stored in the generation `protectedUpTo` or earlier.
  const keepsRecovered = catalog.isRecovered && !isRequested
  if (keepsRecovered) marking.protectedUpTo = Math.max(marking.protectedUpTo, recoveredGeneration)

  const sweep = new BlockSweep(deps, marking, leaseThreshold)
  await sweep.run(options)

  const haveFlagsChanged = updateCatalogFlags(deps, { isRequested })
  if (haveFlagsChanged) await flushCatalog(catalog)
  heldCount?.done()

  const { blocks, bytes, leasedBytes } = sweep
  const leased = { bytes: leasedBytes, threshold: leaseThreshold, collection: newGeneration }
  return { blocks, bytes, kept: catalog.counts.blocks, incomplete, leased }
}

/** Notes in the catalog what a complete collection has achieved. Returns true if a flag has changed. */
function updateCatalogFlags({ catalog, count }: CollectDeps, { isRequested }: { isRequested: boolean }): boolean {
  const isFirstHeldCount = count !== undefined && !catalog.knowsHeld
  if (isFirstHeldCount) catalog.knowsHeld = true

  const endsRecovery = catalog.isRecovered && isRequested
  if (endsRecovery) catalog.isRecovered = false

  return isFirstHeldCount || endsRecovery
}

/**
 * Measures the loose blocks that no root reaches. `pinned` yields the roots that other machines keep, and is read only
 * if the local ones leave blocks over.
 */
export async function measureUnpinned(
  deps: MarkingDeps & { pins: GcRoots; loose: LooseBlocks },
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
export async function markAll(deps: MarkingDeps & { pins: GcRoots }, options: Abortable): Promise<Marking> {
  const marking = new Marking(deps, seededHash(deps.catalog.generation), options)
  for (const root of deps.pins.all()) await marking.mark(root, notHeld)
  return marking
}

/** Returns the roots that are incomplete. */
async function markRoots({ pins, whole, count }: CollectDeps, marking: Marking): Promise<CID[]> {
  const incomplete = new Map<string, CID>()

  const mark = async (root: Root, isHeld: boolean) => {
    const isComplete = await marking.mark(root, isHeld)
    if (!isComplete) incomplete.set(root.cid.toString(), root.cid)
  }

  // Mark held roots first, so that a node shared with other roots need not be walked again to mark it as held. The
  // second pass does not skip them, because the result of `isHeld` may have changed in between.
  if (count) {
    for (const root of pins.all()) {
      if (count.isHeld(root.cid)) await mark(root, true)
    }
  }
  for (const root of pins.all()) await mark(root, count?.isHeld(root.cid) ?? false)

  // Catch up with what happened during the marking: roots that were set, and DAGs that a fetch skipped as complete.
  for (;;) {
    const lateRoots = pins.takeLate()
    const skippedDags = whole.takeRelied()
    if (lateRoots.length + skippedDags.length === 0) break

    for (const root of lateRoots) await mark(root, count?.isHeld(root.cid) ?? false)
    for (const { cid, isHeld } of skippedDags) await mark({ cid, recursive: true, isNamed: true }, isHeld)
  }

  // `whole` remembers which DAGs are complete. It must forget those from which the sweep may delete blocks.
  whole.retain(marking)
  return [...incomplete.values()]
}

/** Records the losses that marking found, and forgets earlier losses that affect no root. */
async function updateLosses({ catalog, whole }: CollectDeps, marking: Marking, leaseThreshold: number): Promise<void> {
  // `protectedUpTo` stays negative unless marking has met a lost node. No DAG is known to be complete after that.
  const isNeededNodeLost = marking.protectedUpTo >= 0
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

/** Keeps the record of a loss that happened during a lease: the lease's owner may yet set a root above that block. */
function forgetLossesBefore(catalog: Catalog, keys: readonly Uint8Array[], leaseThreshold: number): void {
  for (const key of keys) {
    if (catalog.lostIn(key)! < leaseThreshold) catalog.forgetLoss(key)
  }
}

type Action = 'keep' | 'keep for lease' | 'delete' | 'set held' | 'clear held'

/** Goes through all entries of the catalog, deletes the garbage and corrects the `held` flags. */
class BlockSweep {
  readonly #deps: CollectDeps
  readonly #marking: Marking
  readonly #leaseThreshold: number
  /** Keys to delete or update, gathered across batches because every transaction rewrites the catalog's upper pages. */
  readonly #pendingKeys: Uint8Array[] = []
  /** The deleted blocks, and their bytes. */
  blocks = 0
  bytes = 0
  /** Bytes that only a lease kept. */
  leasedBytes = 0

  constructor(deps: CollectDeps, marking: Marking, leaseThreshold: number) {
    this.#deps = deps
    this.#marking = marking
    this.#leaseThreshold = leaseThreshold
  }

  async run({ signal, onProgress }: Abortable & Reporting): Promise<void> {
    const { catalog } = this.#deps
    const total = catalog.counts.blocks
    let done = 0
    let after: Uint8Array | undefined

    for (;;) {
      signal?.throwIfAborted()
      const batch = catalog.entries(after, storeLimits.collectBatchBlocks)
      if (batch.length === 0) return await this.#commit(this.#pendingKeys.length)
      after = batch.at(-1)!.key

      for (const listed of batch) this.#classify(listed)

      if (this.#pendingKeys.length < storeLimits.collectBatchBlocks) await catalog.pause()
      else await this.#commit(storeLimits.collectBatchBlocks)

      done += batch.length
      onProgress?.({ phase: 'sweeping', done, total, unit: 'blocks' })
    }
  }

  /** Queues a block for the next transaction if its entry must change. */
  #classify(listed: Listed): void {
    const action = this.#actionFor(listed)
    if (action === 'keep for lease') this.leasedBytes += ownBytesOf(listed.entry)
    else if (action !== 'keep') this.#pendingKeys.push(listed.key)
  }

  /** Deletes or updates the first `count` queued blocks. */
  async #commit(count: number): Promise<void> {
    const { catalog, files } = this.#deps
    const keys = this.#pendingKeys.splice(0, count)
    if (keys.length === 0) return

    const unneededFiles = await catalog.change(() => keys.flatMap((key) => this.#apply(key)))
    await files.remove(unneededFiles)
  }

  #actionFor({ key, entry }: Listed): Action {
    const { catalog, count: heldCount, loose, recent, mayDelete } = this.#deps
    const isMarked = this.#marking.isMarked(key)

    // `since` is the generation in which the block was first stored. One that is old enough may be below a lost node.
    const isProtectedByLoss = !isMarked && entry.since <= this.#marking.protectedUpTo
    if (isProtectedByLoss) return 'keep'

    // Delete the block if there is no reason to keep it.
    const isLoose = loose?.keeps(key) === true
    const isSpared = !isMarked && mayDelete?.(key) === false
    const isKept = isMarked || isLoose || isSpared || recent?.keeps(key)
    if (!isKept && !this.#isLeased(key, entry)) return 'delete'

    // The block stays. Correct its `held` flag, if it is known which roots are held.
    const isHeld = isLoose || this.#marking.isHeld(key) || this.#isHeldByLease(entry)
    const isHeldFlagWrong = heldCount !== undefined && isHeld !== catalog.countsAsHeld(entry)
    if (isHeldFlagWrong) return isHeld ? 'set held' : 'clear held'

    return isKept ? 'keep' : 'keep for lease'
  }

  #isLeased(key: Uint8Array, { generation }: Entry): boolean {
    return generation >= this.#leaseThreshold || this.#deps.catalog.isProtected(key)
  }

  #isHeldByLease({ held }: Entry): boolean {
    return held?.isLeased === true && held.generation >= this.#leaseThreshold
  }

  /**
   * Runs inside the transaction and decides again, since a writer may have touched the block. Returns the file to
   * delete, if there is one.
   */
  #apply(key: Uint8Array): FileName[] {
    const { catalog } = this.#deps
    const entry = catalog.listed(key)
    if (!entry) return []

    const action = this.#actionFor({ key, entry })
    if (action === 'set held') catalog.set(key, { ...entry, held: { generation: catalog.generation, isLeased: false } })
    if (action === 'clear held') catalog.set(key, { ...entry, held: undefined })
    if (action !== 'delete') return []

    catalog.remove(key)
    catalog.locations.unlist(key)
    this.blocks++
    this.bytes += ownBytesOf(entry)
    return entry.kind === 'file' ? [{ key, fileId: entry.fileId }] : []
  }
}
