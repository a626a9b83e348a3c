// Rewrites the manifests of a folder's groups. A *group* is a set of blocks that is replicated as a unit, and its
// *manifest* lists them in three sections: `live`, `retired` and `missing`. A rewrite moves no data: the group's
// holders only stop keeping the blocks that the new manifest omits. There are two reasons for a rewrite:
//
// - A block is lost, so no holder can complete the group. `declareMissing` moves that block to `missing`.
// - The folder no longer needs some blocks. This *compaction* has two steps, because another machine may at this moment
//   refer to a block that looks unused here. First, `retireUnused` moves the blocks to `retired`: holders keep them,
//   but writers no longer rely on them, and every machine checks its state again and appends what it still needs.
//   Later, `releaseRetired` removes them.
//
// Between rewrites, `keepUnproven` keeps newly written blocks on this machine until the holders have proven their
// copies.
//
// The *covered* state is the last state of the folder whose blocks were all found in groups. A manifest's `basis`
// identifies the state for which the group was last appended to. `set.groupOf(cid)` is the key of the first group that
// lists a block as live, or undefined if none does.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged, loggedUnlessAborted } from '../../../base/failures.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { GroupPin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { byHolders } from '../safety/deletion.ts'
import { type GroupState, holdersOf } from '../verdict.ts'
import { openBasis, plainEntries } from './live-index.ts'
import type { LiveSet } from './live-set.ts'
import { hasEarlierRevisions, isManifestLost, largestRevision, splitByAbsence, withSubject } from './lost-manifest.ts'
import { noContents } from './manifest.ts'

/** True if holders are failing to fetch the group, none has it, and none is offline. Pure. */
export function isStuck(state: GroupState): boolean {
  const holders = state.report?.holders ?? []
  const has = (wanted: string): boolean => holders.some(({ state }) => state === wanted)
  return has('failing') && !has('held') && !has('away')
}

/**
 * Moves the live blocks that no online member has to the section `missing`. With `suspects`, it looks only for those
 * blocks. Without them, it looks for all blocks, and also replaces the group's newest manifest if that is lost.
 */
export async function declareMissing(
  set: LiveSet,
  key: string,
  { suspects, signal }: Abortable & { suspects?: readonly Entry[] },
): Promise<void> {
  const { groups, local } = set.deps
  const pin = set.records.get(key)
  if (!pin) return

  // Normally this machine has the newest revision of the manifest, and the rewrite starts from that.
  let contents = await set.contents(key, { signal }).catch(logged(set.deps.log, 'read a manifest', signal))
  let rewrittenPin = pin
  signal?.throwIfAborted()
  const hasNewestManifest = contents !== undefined && local.get(key)?.pin.cid === pin.cid

  // Otherwise go on only if the newest revision is lost, and start from the largest one that is left. Holders release
  // whatever the new manifest omits.
  if (!hasNewestManifest) {
    if (suspects) return
    if (!(await isManifestLost(set, pin, { signal }))) return

    const { held, isComplete: haveAllAnswered } = await groups.heldContents(key, pin, { signal })
    const largerRevision = largestRevision(held, { above: contents?.live.length ?? 0 })
    if (largerRevision) {
      contents = largerRevision
      rewrittenPin = withSubject(pin, largerRevision.subject)
    }

    // If no revision was found, the new manifest is empty. That is unsafe while a silent holder may have a revision.
    if (!contents && !haveAllAnswered && hasEarlierRevisions(pin)) return
  }

  // Ask the online members for the blocks.
  const { live, retired, missing, basis } = contents ?? { ...noContents, basis: new Uint8Array() }
  const sought = (suspects ?? live).map(({ cid }) => cid)
  const { absent, isComplete } = await groups.probe(sought, { first: pin.holders, signal })
  if (!isComplete) return

  // A lost manifest is replaced even if none of its blocks is gone.
  const { gone, kept } = splitByAbsence(live, absent)
  if (hasNewestManifest && gone.length === 0) return
  await set.rewrite(key, { live: kept, retired, missing: [...missing, ...gone], basis }, { of: rewrittenPin, signal })
}

/** Reads a group's newest manifest locally. Returns undefined on failure, so that other groups can proceed. */
async function currentContents(set: LiveSet, key: string, { signal }: Abortable): ReturnType<LiveSet['contents']> {
  if (set.deps.local.get(key)?.pin.cid !== set.records.get(key)?.cid) return undefined
  return await set.contents(key, { signal }).catch(loggedUnlessAborted(set.deps.log, 'read a manifest', signal))
}

export interface Compaction extends Abortable {
  /** True if the folder's state has every change of a manifest's `basis`. Otherwise the group is not compacted. */
  includes: (basis: Uint8Array, pin: GroupPin) => boolean
  /** True if every group has its copies. A block that several groups list is then retired from all but the first. */
  mayDeduplicate: boolean
}

/**
 * The first step of compaction: retires the blocks that the covered state does not use. Returns the number of the
 * state's blocks; undefined if not all of it could be read.
 */
export async function retireUnused(
  set: LiveSet,
  root: CID,
  { includes, mayDeduplicate, signal }: Compaction,
): Promise<number | undefined> {
  const { random } = set.deps

  // Collect the state's blocks. Give up if a node in a group is unreadable, since the blocks below it would look
  // unused.
  const needed = new BlockIndex(random)
  let hasUnreadable = false
  const visit = (cid: CID, kind: string): undefined => {
    needed.set(cid)
    if (kind === 'unreadable' && set.groupOf(cid) !== undefined) hasUnreadable = true
  }
  await walkBlocks(set.deps, root, visit, { signal })
  if (hasUnreadable || !set.groupOf(root)) return undefined

  const staysLive = (cid: CID, key: string): boolean => {
    if (!needed.has(cid)) return false
    const isDuplicate = mayDeduplicate && set.groupOf(cid) !== key
    return !isDuplicate
  }
  // A block is no longer missing once some group lists it as live.
  const staysMissing = (cid: CID): boolean => needed.has(cid) && !set.groupOf(cid)

  const plans: Retirement[] = []
  // Plan all rewrites before running any, because planning needs the index and a rewrite invalidates it.
  for (const [key, pin] of [...set.records]) {
    const contents = await currentContents(set, key, { signal })
    if (!contents || !includes(openBasis(set.deps, contents.basis), pin)) continue

    // In a private folder, the manifest lists encrypted blocks, whereas `needed` has the CIDs of their plaintext.
    const liveEntries = plainEntries(set.deps, contents.live)
    const missingEntries = plainEntries(set.deps, contents.missing)
    if (!liveEntries || !missingEntries) continue

    const keepsLive = liveEntries.map(({ cid }) => staysLive(cid, key))
    const keepsMissing = missingEntries.map(({ cid }) => staysMissing(cid))
    const hasUnused = keepsLive.includes(false) || keepsMissing.includes(false)
    if (hasUnused) plans.push({ key, pin, keepsLive, keepsMissing })
  }

  for (const plan of plans) await retire(set, plan, { signal })
  return needed.size
}

/** A planned rewrite of one group. Each list has a flag for every entry of its section: true if the entry stays. */
interface Retirement {
  key: string
  pin: GroupPin
  keepsLive: boolean[]
  keepsMissing: boolean[]
}

async function retire(
  set: LiveSet,
  { key, pin, keepsLive, keepsMissing }: Retirement,
  { signal }: Abortable,
): Promise<void> {
  // Read the manifest again, so that only one is in memory at a time.
  const { live, retired, missing, basis } = (await set.contents(key, { signal }))!

  const unusedLive = live.filter((_, at) => !keepsLive[at])
  const unusedMissing = missing.filter((_, at) => !keepsMissing[at])
  const contents = {
    live: live.filter((_, at) => keepsLive[at]),
    missing: missing.filter((_, at) => keepsMissing[at]),
    retired: [...retired, ...unusedLive, ...unusedMissing],
    basis,
  }
  // `isChecked` keeps the covered state valid: the plan has shown that it needs none of these entries.
  await set.rewrite(key, contents, { of: pin, isChecked: true, signal })
}

/** True if each group's current revision has a proven holder, or no member can hold it. Pure. */
export function isSettled(states: readonly GroupState[]): boolean {
  // A group that all its holders refuse as full counts as settled. Waiting for room would never end, because releasing
  // the retired blocks is what makes room.
  const isRefused = ({ report }: GroupState): boolean =>
    report !== undefined && report.holders.length > 0 && report.holders.every(({ state }) => state === 'full')
  return states.every((state) => holdersOf(state).length > 0 || state.report?.possible === 0 || isRefused(state))
}

/**
 * The second step of compaction: removes the retired blocks from the manifests. Since the first step, the caller must
 * have merged every writer's changes and covered the resulting state.
 */
export async function releaseRetired(set: LiveSet, keys: Iterable<string>, { signal }: Abortable): Promise<void> {
  for (const key of keys) {
    const pin = set.records.get(key)
    const contents = await currentContents(set, key, { signal })
    if (pin && contents?.retired.length) await set.rewrite(key, { ...contents, retired: [] }, { of: pin, signal })
  }
}

/**
 * Keeps the blocks below the `written` roots on this machine until holders have proven them. It does so by marking
 * their under-replicated groups as *pending*. Call it before releasing the roots. `set.covered` must include these
 * writes, and `set.isCurrent` must be true.
 */
export async function keepUnproven(set: LiveSet, written: Iterable<CID>, options: Abortable): Promise<void> {
  const { local, groups, store } = set.deps

  const notPending = [...set.records].filter(([key, pin]) => !local.get(key)?.isPending && pin.group.blocks > 0)
  const states = await groups.states(new Map(notPending), options)

  // A group is proven if enough holders have proven the same manifest that is stored here, and still answer.
  const withLocalManifest = states.filter(({ key, pin }) => pin?.cid === local.get(key)?.pin.cid)
  const reportedProofs = withLocalManifest.map((state) => ({ ...byHolders(state), key: state.key }))
  const proven = await groups.withConfirmedCopies(reportedProofs, options)
  const unprovenKeys = new Set(states.map(({ key }) => key))
  for (const { key } of proven) unprovenKeys.delete(key)

  // Find the unproven groups that list a written block which is stored here.
  const reliedOn = new Set<string>()
  const visit = (cid: CID): undefined => {
    const key = set.groupOf(cid)
    if (key !== undefined && unprovenKeys.has(key) && store.has(cid)) reliedOn.add(key)
  }
  if (unprovenKeys.size > 0) {
    for (const root of written) await walkBlocks(set.deps, root, visit, options)
  }

  // Also mark a group that lists as missing a block that is stored here, because no holder's proof covers that block.
  for (const [key, entries] of set.missing) {
    if (entries.some(({ cid }) => !set.groupOf(cid) && store.has(cid))) reliedOn.add(key)
  }

  for (const key of reliedOn) await local.markPending(key)
}
