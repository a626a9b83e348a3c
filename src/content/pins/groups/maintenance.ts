// Rewrites the manifests of a folder's groups: declares blocks missing that keep a group from ever being held, and
// compacts groups whose blocks the folder no longer needs. A rewrite moves no data; holders only stop keeping some
// blocks. A manifest lists a group's blocks in three sections: `live`, `retired` and `missing`. The *covered* state is
// the last state of the folder whose blocks were all found in groups.
//
// Compaction has two steps, because another machine may at this moment refer to a block that looks unused here. Blocks
// are first retired: holders keep them, but writers no longer rely on them, and every machine checks its state again
// and appends what it still needs. Only a later call releases them.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged, loggedUnlessAborted } from '../../../base/failures.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { GroupPin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { byHolders } from '../safety/deletion.ts'
import { type GroupState, holdersOf } from '../verdict.ts'
import { openBasis, plainEntries } from './live-index.ts'
import type { LiveSet } from './live-set.ts'
import { type Contents, noContents } from './manifest.ts'

/** True if holders are failing to fetch the group, none has it, and none is offline. Pure. */
export function isStuck(state: GroupState): boolean {
  const holders = state.report?.holders ?? []
  const has = (wanted: string): boolean => holders.some(({ state }) => state === wanted)
  return has('failing') && !has('held') && !has('away')
}

/** Moves the live blocks that no online member has to the section `missing`; `suspects` limits which are looked for. */
export async function declareMissing(
  set: LiveSet,
  key: string,
  { suspects, signal }: Abortable & { suspects?: readonly Entry[] },
): Promise<void> {
  const { groups, local } = set.deps
  const pin = set.records.get(key)
  if (!pin) return

  const contents = await set.contents(key, { signal }).catch(logged(set.deps.log, 'read a manifest', signal))
  signal?.throwIfAborted()
  const hasNewestManifest = contents !== undefined && local.get(key)?.pin.cid === pin.cid
  if (!hasNewestManifest) {
    if (suspects) return
    if (!(await isManifestLost(set, pin, { signal }))) return
  }

  // Without the newest manifest, start from the largest revision that is here or on a holder. Holders release whatever
  // the new manifest omits, and may have a revision that this machine has never seen.
  const holderRevisions = hasNewestManifest ? undefined : await groups.heldContents(key, pin, { signal })
  const largestHeld = largestRevision(holderRevisions?.held ?? [], { above: contents?.live.length ?? 0 })
  const base = largestHeld ?? contents

  // With no revision at hand, start from an empty manifest, unless a silent holder may have an earlier revision.
  const hasEarlierRevisions = pin.group.revision + pin.group.rewrites > 1
  if (!base && !holderRevisions?.isComplete && hasEarlierRevisions) return

  const { live, retired, missing, basis } = base ?? { ...noContents, basis: new Uint8Array() }
  const sought = (suspects ?? live).map(({ cid }) => cid)
  const { absent, isComplete } = await groups.probe(sought, { first: pin.holders, signal })
  const absentKeys = new Set(absent.map(keyOfBlock))
  const { gone = [], kept = [] } = Object.groupBy(live, ({ cid }) =>
    absentKeys.has(keyOfBlock(cid)) ? 'gone' : 'kept',
  )
  if (!isComplete || (hasNewestManifest && gone.length === 0)) return

  const before = largestHeld?.subject ? { ...pin, group: { ...pin.group, subject: `${largestHeld.subject}` } } : pin
  await set.rewrite(key, { live: kept, retired, missing: [...missing, ...gone], basis }, { of: before, signal })
}

/** The revision with the most live blocks, if it has more than `above`. */
function largestRevision<T extends Contents>(revisions: readonly T[], { above }: { above: number }): T | undefined {
  const larger = revisions.filter(({ live }) => live.length > above)
  return larger.sort((a, b) => b.live.length - a.live.length)[0]
}

/**
 * True if the online members lack part of the manifest, and none of the group's writers is offline. Always false while
 * no state is covered, because only coverage shows that the blocks still needed are in other groups.
 */
async function isManifestLost(set: LiveSet, pin: GroupPin, options: Abortable): Promise<boolean> {
  const { groups } = set.deps
  if (set.covered === undefined) return false

  const writers = pin.pinRequests.map(({ by }) => by)
  if (pin.label) writers.push(pin.label.by)
  if (writers.some((peer) => groups.isAway(peer))) return false

  return await groups.isManifestLost(pin, options)
}

/** Reads a group's newest manifest locally. Returns undefined on failure, so that other groups can proceed. */
async function currentContents(set: LiveSet, key: string, { signal }: Abortable): ReturnType<LiveSet['contents']> {
  if (set.deps.local.get(key)?.pin.cid !== set.records.get(key)?.cid) return undefined
  return await set.contents(key, { signal }).catch(loggedUnlessAborted(set.deps.log, 'read a manifest', signal))
}

export interface Compaction extends Abortable {
  /**
   * True if the folder's state has every change of `basis`, the state for which the group was last appended to.
   * Otherwise the group is not compacted.
   */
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

  const needed = new BlockIndex(random)
  let hasUnreadable = false
  const visit = (cid: CID, kind: string): undefined => {
    needed.set(cid)
    hasUnreadable ||= kind === 'unreadable' && set.groupOf(cid) !== undefined
  }
  await walkBlocks(set.deps, root, visit, { signal })
  if (hasUnreadable || !set.groupOf(root)) return undefined

  const plans: Retirement[] = []
  // Plan all rewrites before running any, because planning needs the index and a rewrite invalidates it.
  for (const [key, pin] of [...set.records]) {
    const contents = await currentContents(set, key, { signal })
    if (!contents || !includes(openBasis(set.deps, contents.basis), pin)) continue

    const liveEntries = plainEntries(set.deps, contents.live)
    const missingEntries = plainEntries(set.deps, contents.missing)
    if (!liveEntries || !missingEntries) continue

    const keepsLive = liveEntries.map(({ cid }) => needed.has(cid) && (!mayDeduplicate || set.groupOf(cid) === key))
    const keepsMissing = missingEntries.map(({ cid }) => needed.has(cid) && !set.groupOf(cid))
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
 * Marks as pending the under-replicated groups that list blocks below the `written` roots, so that those blocks stay
 * here until holders have proven them. Call it before releasing the roots. `set.covered` must include these writes, and
 * `set.isCurrent` must be true.
 */
export async function keepUnproven(set: LiveSet, written: Iterable<CID>, options: Abortable): Promise<void> {
  const { local, groups, store } = set.deps

  const candidates = [...set.records].filter(([key, pin]) => !local.get(key)?.isPending && pin.group.blocks > 0)
  const states = await groups.states(new Map(candidates), options)
  const current = states.filter(({ key, pin }) => pin?.cid === local.get(key)?.pin.cid)

  const unprovenKeys = new Set(states.map(({ key }) => key))
  const cases = current.map((state) => ({ ...byHolders(state), key: state.key }))
  for (const { key } of await groups.justified(cases, options)) unprovenKeys.delete(key)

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
