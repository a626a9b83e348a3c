// What a folder costs on this machine's disk besides its files: the store keeps their content for others, and that of earlier versions.
// Where the disk can clone files, the store shares their bytes.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codecs } from '../../core/block.ts'
import { leavesOf } from '../../content/files/read/read.ts'
import type { Store } from '../../content/store/open.ts'
import { onlyIn } from '../map/contents.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry } from '../map/types.ts'

export type CostStore = Pick<Store, 'get' | 'has' | 'sharesBytes' | 'isReference'>

export interface Cost {
  /** Of its files: the store has these bytes too, and they lie on the disk once. */
  sharedBytes: number
  /** Of its files: they lie on the disk a second time. */
  copiedBytes: number
  /** Of its files: the store only refers to the user's files, so an edit destroys these bytes. */
  referencedBytes: number
  /** What only earlier versions have. */
  versionsBytes: number
}

/** Goes through all that is in a directory. Throws what the reader of the nodes throws. */
export async function costOf(
  { nodes, store }: { nodes: Nodes; store: CostStore },
  directory: Directory | undefined,
  options: Abortable = {},
): Promise<Cost> {
  const cost = { sharedBytes: 0, copiedBytes: 0, referencedBytes: 0, versionsBytes: 0 }
  for await (const rows of nodes.groups(directory?.names))
    for (const [, row] of rows) {
      options.signal?.throwIfAborted()
      const counted = new Set<string>()
      for (const entry of row.live)
        for await (const { cid, length } of blocksOf(store, entry, counted)) cost[kindOf(store, cid)] += length
      for (const entry of row.past)
        for await (const { cid, length } of blocksOf(store, entry, counted))
          if (!store.isReference?.(cid)) cost.versionsBytes += length
      const below = await costOf({ nodes, store }, row.below, options)
      for (const name of Object.keys(cost) as (keyof Cost)[]) cost[name] += below[name]
    }
  return cost
}

/** What snapshots have here besides the files and versions at the same paths. One whose file list is not here counts as nothing. */
export async function snapshotBytes(
  { nodes, store }: { nodes: Nodes; store: CostStore },
  snapshots: readonly Directory[],
  now: Directory | undefined,
  options: Abortable = {},
): Promise<number> {
  const counted = new Set<string>()
  let bytes = 0
  for (const snapshot of snapshots)
    try {
      for await (const { entry, present } of onlyIn(nodes, snapshot, now)) {
        options.signal?.throwIfAborted()
        for (const other of present ? [...present.live, ...present.past] : [])
          await Array.fromAsync(blocksOf(store, other, counted))
        for await (const { cid, length } of blocksOf(store, entry, counted))
          if (!store.isReference?.(cid)) bytes += length
      }
    } catch {
      options.signal?.throwIfAborted()
    }
  return bytes
}

function kindOf(store: CostStore, cid: CID): keyof Cost {
  if (store.isReference?.(cid)) return 'referencedBytes'
  return store.sharesBytes(cid) ? 'sharedBytes' : 'copiedBytes'
}

/** Blocks with content that are here, but for those that have been counted. */
async function* blocksOf(
  store: CostStore,
  { item }: Entry,
  counted: Set<string>,
): AsyncGenerator<{ cid: CID; length: number }> {
  if (item.type !== 'file' || !store.has(item.cid)) return
  const whole = [{ cid: item.cid, length: item.sizeBytes }]
  try {
    for await (const leaf of item.cid.code === codecs.raw ? whole : leavesOf(store, item.cid, { skipRaw: true })) {
      if (counted.has(leaf.cid.toString()) || !store.has(leaf.cid)) continue
      counted.add(leaf.cid.toString())
      yield leaf
    }
  } catch {
    // Not all of it is here yet.
  }
}
