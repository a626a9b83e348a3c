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
// The *covered* state is the last state of the folder whose blocks were all found in groups. `set.groupOf(cid)` is the
// key of the first group that lists a block as live, or undefined if none does.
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

  // Choose the revision of the manifest to start from. Normally that is the newest one, which is stored here.
  let base = await set.contents(key, { signal }).catch(logged(set.deps.log, 'read a manifest', signal))
  signal?.throwIfAborted()
  const hasNewestManifest = base !== undefined && local.get(key)?.pin.cid === pin.cid
  let basePin = pin

  if (!hasNewestManifest) {
    if (suspects) return
    if (!(await isManifestLost(set, pin, { signal }))) return

    // Holders release whatever the new manifest omits, so prefer a holder's revision if it is larger than the local
    // one.
    const { held, isComplete: haveAllAnswered } = await groups.heldContents(key, pin, { signal })
    const largerRevision = largestRevision(held, { above: base?.live.length ?? 0 })
    if (largerRevision) {
      base = largerRevision
      basePin = withSubject(pin, largerRevision.subject)
    }

    // If no revision was found, the new manifest is empty. That is unsafe while a silent holder may have a revision.
    if (!base && !haveAllAnswered && hasEarlierRevisions(pin)) return
  }

  // Ask the online members for the blocks.
  const { live, retired, missing, basis } = base ?? { ...noContents, basis: new Uint8Array() }
  const sought = (suspects ?? live).map(({ cid }) => cid)
  const { absent, isComplete } = await groups.probe(sought, { first: pin.holders, signal })
  if (!isComplete) return

  // A lost manifest is replaced even if none of its blocks is gone.
  const { gone, kept } = splitByAbsence(live, absent)
  if (hasNewestManifest && gone.length === 0) return
  await set.rewrite(key, { live: kept, retired, missing: [...missing, ...gone], basis }, { of: basePin, signal })
}

/**
 * Each append (`revision`) and each rewrite makes a new manifest, so only a total of 1 means that there is no other.
 */
function hasEarlierRevisions({ group }: GroupPin): boolean {
  return group.revision + group.rewrites > 1
}

/** Sets the group's `subject`, the last state of the folder whose root block was appended to it, if one is given. */
function withSubject(pin: GroupPin, subject: CID | undefined): GroupPin {
  if (!subject) return pin
  return { ...pin, group: { ...pin.group, subject: `${subject}` } }
}

function splitByAbsence(entries: readonly Entry[], absent: readonly CID[]): { gone: Entry[]; kept: Entry[] } {
  const absentKeys = new Set(absent.map(keyOfBlock))
  const isAbsent = ({ cid }: Entry): boolean => absentKeys.has(keyOfBlock(cid))
  return { gone: entries.filter(isAbsent), kept: entries.filter((entry) => !isAbsent(entry)) }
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
 * Marks as pending the under-replicated groups that list blocks below the `written` roots, so that those blocks stay
 * here until holders have proven them. Call it before releasing the roots. `set.covered` must include these writes, and
 * `set.isCurrent` must be true.
 */
export async function keepUnproven(set: LiveSet, written: Iterable<CID>, options: Abortable): Promise<void> {
  const { local, groups, store } = set.deps

  const notPending = [...set.records].filter(([key, pin]) => !local.get(key)?.isPending && pin.group.blocks > 0)
  const states = await groups.states(new Map(notPending), options)

  // A group is proven if enough online holders have proven the same manifest that is stored here.
  const withLocalManifest = states.filter(({ key, pin }) => pin?.cid === local.get(key)?.pin.cid)
  const proofs = withLocalManifest.map((state) => ({ ...byHolders(state), key: state.key }))
  const proven = await groups.justified(proofs, options)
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
