// The adapter for clusters in which a member runs potluck at commit e252ece, which predates groups. Each machine with
// the folder open fetches all versions and says so in its head. While too few have, the online one with the lowest peer
// ID pins whole states on other members. Once every member is upgraded and the folder's groups are proven,
// `releaseStatePins` ends those pins.
//
// A *head* is the record in which a machine announces its state of the folder. A state is *whole* on a machine that
// stores all its content, including earlier versions.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { missingBlock } from '../../base/failures.ts'
import { type MeasuredDag, Seen } from '../../content/files/read/dag.ts'
import type { FolderHooks } from '../../content/pins/folder-set.ts'
import type { Pins } from '../../content/pins/pins.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'
import { contentsSince } from '../map/contents.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import { readState, type SharedState, type StateDeps } from '../state/state.ts'
import type { FolderMode } from '../types.ts'

/** A folder that is open here. */
export interface KeptFolder {
  readonly state: SharedState
  readonly options: { name: string; id: string; mode: FolderMode; keepMs: number }
  /** The latest heads of the other machines that have the folder open. */
  readonly others: readonly Head[]
}

export interface LegacyReplicationDeps {
  store: StateDeps['store']
  membership: Membership
  records: FolderRecords
  pins: Pick<Pins, 'pin' | 'unpin' | 'status' | 'awayMs'>
  /** The size of all blocks of a state. With an `earlier` measurement, the result may be an overestimate. */
  measure: (cid: CID, options?: Abortable & { earlier?: MeasuredDag }) => Promise<number>
  /** The number of copies that is currently required. */
  copies: () => number
  clock: Clock
}

/** The callbacks through which the pin layer finds and ends the pins of a folder's whole states. */
export function legacyHooksOf(
  folder: KeptFolder & { readonly ids: readonly string[] },
  deps: LegacyReplicationDeps,
): FolderHooks['legacy'] {
  const { records, pins } = deps
  const { id } = folder.options

  return {
    async holders(options) {
      const pinned = acceptPartial(await records.pinned(id, options))
      const newestTwo = pinned.slice(-2)
      const statuses = await Promise.all(newestTwo.map((root) => pins.status(CID.parse(root), options)))
      return statuses.flatMap((status) => status?.holders ?? [])
    },
    async hasPins(options) {
      const reads = await Promise.all(folder.ids.map((id) => records.pinned(id, options)))
      return reads.flatMap(acceptPartial).length > 0
    },
    async release(options) {
      for (const id of folder.ids) await releaseStatePins(folder, deps, id, options)
    },
  }
}

/**
 * Fetches the missing content of the current state, including versions. Tries every batch, then throws the first error.
 */
export async function completeState(
  state: SharedState,
  { store, clock }: Pick<LegacyReplicationDeps, 'store' | 'clock'>,
  { signal }: Abortable = {},
): Promise<void> {
  const { cid, roots, state: currentState } = state
  if (!cid || roots.isWhole) return

  // Only what was added since the last whole state can be missing.
  const before = roots.whole && (await readState(store, roots.whole))
  const seen = new Seen()
  const breaks = new Breaks(clock)

  let missing: CID[] = []
  let failure: unknown
  const fetchAll = async (): Promise<void> => {
    await state.fetchAvailable(missing, { signal }).catch((error: unknown) => {
      signal?.throwIfAborted()
      failure ??= error
    })
    missing = []
  }

  for await (const content of contentsSince(state.nodes, before, currentState)) {
    await breaks.due({ signal })
    if (seen.add(content)) missing.push(content)
    if (missing.length >= folderLimits.fetchedTogether) await fetchAll()
  }
  await fetchAll()
  if (failure) throw failure

  // Mark the state as whole only if it is still current: a later state may have released some of its blocks.
  // `between` runs this between two changes of the state.
  await state.between(async () => {
    if (state.cid === cid) await roots.keepWhole(cid)
  })
}

/** True if enough online machines, counting this one, report a whole copy that includes `state`. */
export async function hasWholeCopies(
  { others }: KeptFolder,
  { store, copies, pins }: LegacyReplicationDeps & { pins: Pick<Pins, 'pool'> },
  state: State,
): Promise<boolean> {
  const provers: PeerId[] = []
  for (const { peer, root, isWhole } of others) {
    const theirs = isWhole ? await readState(store, root).catch(missingBlock) : undefined
    if (theirs && includes(theirs, state)) provers.push(peer)
  }
  return await pins.pool.groups.areJustified([{ provers, needed: copies() - 1 }])
}

/**
 * Removes the pins of the states that this machine's state includes. The caller must have checked that the groups are
 * proven.
 */
async function releaseStatePins(
  { state }: KeptFolder,
  { records, pins }: LegacyReplicationDeps,
  id: string,
  options: Abortable,
): Promise<void> {
  const pinned = requireConclusive(await records.pinned(id, options))
  const remaining: string[] = []
  for (const text of pinned) {
    const root = CID.parse(text)
    const pin = await pins.status(root, options)
    if (!pin) continue

    // A state that cannot be read keeps its pin.
    const pinnedState = await readState(state.reader, root, options).catch(() => undefined)
    const isIncluded = pinnedState !== undefined && includes(state.state, pinnedState)
    if (isIncluded) await pins.unpin(root, { ...options, isFinal: true, isAutomatic: true })
    else remaining.push(text)
  }

  if (remaining.length < pinned.length) await records.setPinned(id, remaining, options)
}
