// What a folder costs on this machine's disk besides its files: the store keeps their content for others, and that of
// earlier versions. Where the disk can clone files, the store shares their bytes.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { leavesOf } from '../../content/files/read/read.ts'
import type { Store } from '../../content/store/open.ts'
import { codecs } from '../../core/block.ts'
import { onlyIn } from '../map/contents.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry } from '../map/types.ts'

export type CostStore = Pick<Store, 'get' | 'has' | 'sharesBytes' | 'isReference'>

export interface Cost {
  /** File content that the store shares with the user's files, so it takes space once. */
  sharedBytes: number
  /** File content of which the store has a second copy. */
  copiedBytes: number
  /** File content that the store only refers to, so an edit destroys it. */
  referencedBytes: number
  /** Content that only earlier versions have. */
  versionsBytes: number
}

/** Walks a directory recursively. Throws if a node cannot be read. */
export async function costOf(
  { nodes, store }: { nodes: Nodes; store: CostStore },
  directory: Directory | undefined,
  options: Abortable = {},
): Promise<Cost> {
  const cost = { sharedBytes: 0, copiedBytes: 0, referencedBytes: 0, versionsBytes: 0 }
  for await (const rows of nodes.groups(directory?.names)) {
    for (const [, row] of rows) {
      options.signal?.throwIfAborted()

      const countedCids = new Set<string>()
      for (const entry of row.live) {
        for await (const { cid, length } of blocksOf(store, entry, countedCids)) cost[kindOf(store, cid)] += length
      }
      for (const entry of row.past) {
        for await (const { cid, length } of blocksOf(store, entry, countedCids)) {
          if (!store.isReference?.(cid)) cost.versionsBytes += length
        }
      }

      const below = await costOf({ nodes, store }, row.below, options)
      for (const name of Object.keys(cost) as (keyof Cost)[]) cost[name] += below[name]
    }
  }
  return cost
}

/**
 * The local bytes that snapshots use beyond the files and versions at the same paths. A snapshot whose file list is not
 * stored here counts as 0.
 */
export async function snapshotBytes(
  { nodes, store }: { nodes: Nodes; store: CostStore },
  snapshots: readonly Directory[],
  now: Directory | undefined,
  options: Abortable = {},
): Promise<number> {
  const countedCids = new Set<string>()
  let bytes = 0
  for (const snapshot of snapshots) {
    try {
      for await (const { entry, present } of onlyIn(nodes, snapshot, now)) {
        options.signal?.throwIfAborted()

        // Mark the blocks of the path's own files and versions as counted, so that only the others add to the sum.
        const others = present ? [...present.live, ...present.past] : []
        for (const other of others) await Array.fromAsync(blocksOf(store, other, countedCids))

        for await (const { cid, length } of blocksOf(store, entry, countedCids)) {
          if (!store.isReference?.(cid)) bytes += length
        }
      }
    } catch {
      options.signal?.throwIfAborted()
    }
  }
  return bytes
}

function kindOf(store: CostStore, cid: CID): keyof Cost {
  if (store.isReference?.(cid)) return 'referencedBytes'
  return store.sharesBytes(cid) ? 'sharedBytes' : 'copiedBytes'
}

/** The locally stored leaves of a file that are not in `countedCids`. It adds them to that set. */
async function* blocksOf(
  store: CostStore,
  { item }: Entry,
  countedCids: Set<string>,
): AsyncGenerator<{ cid: CID; length: number }> {
  if (item.type !== 'file' || !store.has(item.cid)) return

  const whole = [{ cid: item.cid, length: item.sizeBytes }]
  try {
    const leaves = item.cid.code === codecs.raw ? whole : leavesOf(store, item.cid, { skipRaw: true })
    for await (const leaf of leaves) {
      if (countedCids.has(leaf.cid.toString()) || !store.has(leaf.cid)) continue
      countedCids.add(leaf.cid.toString())
      yield leaf
    }
  } catch {
    // Part of the file is not stored here yet. Count only the leaves that were found so far.
  }
}
