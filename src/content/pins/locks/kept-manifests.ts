// Keeps the list of a group's locked manifests short: a new manifest replaces those that it makes redundant, and two
// manifests can be merged into one. Neither unlocks a block. locks.ts stores the list.
import { CID } from 'multiformats/cid'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { isSealed, keyOfBlock } from '../../../core/block.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { groupLimits } from '../groups/limits.ts'
import { buildManifest, bytesOf, compareManifests, noContents, readManifest } from '../groups/manifest.ts'
import type { Entry } from '../ports.ts'
import type { Kept } from './formats.ts'
import { outlasts } from './notices.ts'
import { closestPair, joinKept } from './rules.ts'

interface Deps {
  store: BlockStore
  log: Log
}

/**
 * Adds `next` to the kept manifests. An earlier entry is dropped if the notice of `next` outlasts it and the manifest
 * of `next` is known to list all its blocks.
 */
export async function addKept(deps: Deps, kept: readonly Kept[], next: Kept): Promise<Kept[]> {
  const outlasted = kept.filter(({ notice }) => outlasts(next.notice, notice))
  // Only the latest of them is compared with the new manifest.
  const latestRoot = outlasted.at(-1)?.root

  const comparing = latestRoot ? compareManifests(deps.store, CID.parse(latestRoot), CID.parse(next.root)) : undefined
  // If the manifests cannot be compared, both are kept.
  const difference = await comparing?.catch(() => undefined)
  const containsLatest = difference?.removed.live.length === 0

  const replaced = outlasted.filter(({ root }) => root === next.root || (containsLatest && root === latestRoot))
  return [...kept.filter((old) => !replaced.includes(old)), next]
}

/**
 * Merges the two kept manifests that `closestPair` chooses. Tries another pair if a manifest is unreadable, only one
 * of them is encrypted, or together they list too many blocks. Returns `kept` if no pair can be merged.
 */
export async function mergeClosestPair(
  deps: Deps,
  kept: readonly Kept[],
  lease: ReturnType<BlockStore['lease']>,
): Promise<readonly Kept[]> {
  let candidates = kept
  for (let pair = closestPair(kept); pair; pair = closestPair(candidates)) {
    const [a, b] = pair
    candidates = candidates.filter((candidate) => candidate !== a)

    const liveOfA = await readLiveEntries(deps, a.root)
    const liveOfB = await readLiveEntries(deps, b.root)
    if (!liveOfA || !liveOfB) continue

    const live = withoutDuplicates([...liveOfA, ...liveOfB])
    if (live.length > groupLimits.blocksMax) continue

    const isEncrypted = isSealed(CID.parse(a.root))
    if (isEncrypted !== isSealed(CID.parse(b.root))) continue

    const { root, blocks } = buildManifest({ ...noContents, live }, undefined, isEncrypted)
    await using writer = deps.store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush()

    const mergedEntry = { ...joinKept(a, b), root: `${root}`, sizeBytes: bytesOf(live) }
    return kept.filter((old) => old !== a).map((old) => (old === b ? mergedEntry : old))
  }
  return kept
}

/** The blocks that a manifest lists as live. Undefined if it cannot be read. */
export async function readLiveEntries(deps: Deps, root: string): Promise<readonly Entry[] | undefined> {
  const { store, log } = deps
  const contents = await readManifest(store, CID.parse(root)).catch(logged(log, 'read a manifest'))
  return contents?.live
}

/** Deduplicates by CID and label together, so that an entry with a forged label cannot displace the true one. */
function withoutDuplicates(entries: readonly Entry[]): Entry[] {
  const byId = new Map<string, Entry>()
  for (const entry of entries) {
    const { cid, label = new Uint8Array() } = entry
    byId.set(keyOfBlock(cid) + Buffer.from(label).toString('latin1'), entry)
  }

  return [...byId.values()]
}
