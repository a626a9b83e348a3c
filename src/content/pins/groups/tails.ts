// A folder's blocks are replicated in *groups*. This file chooses the group to which this machine appends (the *tail*).
//
// Appending to a group from before a restart is risky. If the machine was restored from a backup or VM snapshot, the
// group may have a newer revision that it does not know, and one of the two appends would be lost. Such a group is
// therefore reused only if all members answer a request for the current records, or if there are too many open groups.
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { SleepWatch } from '../../../base/sleep.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Kind } from '../../../core/walk.ts'
import { inherited } from '../locks/notices.ts'
import { type GroupPin, isWanted } from '../pin.ts'
import { groupLimits, groupTimes } from './limits.ts'
import { type Placement, withNotices } from './record.ts'
import type { SetBuilderDeps } from './set-builder.ts'

type TailsDeps = Pick<SetBuilderDeps, 'local' | 'groups' | 'self' | 'random'> & { clock: Clock }

interface KnownGroups {
  readonly records: ReadonlyMap<string, GroupPin>
  refresh(options: Abortable & { unreached: Set<PeerId> }): Promise<unknown>
}

export class Tails {
  readonly #deps: TailsDeps
  readonly #known: KnownGroups
  readonly #jumps: SleepWatch
  #lastAppendedTo: Partial<Record<Kind, string>> = {}

  constructor(deps: TailsDeps, known: KnownGroups) {
    this.#deps = deps
    this.#known = known
    this.#jumps = new SleepWatch(deps.clock, groupTimes.jumpMs)
  }

  appended(kind: Kind, key: string): void {
    this.#lastAppendedTo[kind] = key
  }

  /**
   * The group that was appended to last if it has room, or else one of this machine's that is at most half full.
   * Undefined if a new group is needed.
   */
  async find(kind: Kind, sizeBytes: number, options: Abortable): Promise<string | undefined> {
    // A jump of the clock may mean that a VM snapshot was restored.
    if (this.#jumps.take()) this.#lastAppendedTo = {}

    const last = this.#lastAppendedTo[kind]
    if (last && this.#hasRoom(last, { kind, sizeBytes, fillMax: 1 })) return last

    const isOpen = (key: string): boolean => this.#hasRoom(key, { kind, sizeBytes, fillMax: 0.5 })
    const listOpenKeys = (): string[] => [...this.#known.records.keys()].filter(isOpen)
    if (listOpenKeys().length === 0) return undefined

    // Asking the members updates the records, so the open groups must be listed again afterwards.
    if (await this.#allMembersAnswer(options)) return listOpenKeys()[0]

    // Some member did not answer, so start a new group unless too many are open. In that case choose one at random, so
    // that a run which was rolled back is unlikely to have appended to the same group.
    const keys = listOpenKeys()
    if (keys.length < groupLimits.openGroupsMax) return undefined

    return keys[Math.floor(this.#deps.random.unit() * keys.length)]
  }

  async #allMembersAnswer({ signal }: Abortable): Promise<boolean> {
    const unreached = new Set<PeerId>()
    const refresh = (signal: AbortSignal): Promise<unknown> => this.#known.refresh({ signal, unreached })

    try {
      await withDeadline(this.#deps.clock, groupTimes.confirmMs, 'listing groups', refresh, { signal })
      return unreached.size === 0
    } catch {
      signal?.throwIfAborted()
      return false
    }
  }

  /** `fillMax` is the share of a group's limits that may be used. */
  #hasRoom(key: string, { kind, sizeBytes, fillMax }: { kind: Kind; sizeBytes: number; fillMax: number }): boolean {
    const { local, groups, self } = this.#deps
    const pin = this.#known.records.get(key)
    const localGroup = local.get(key)
    if (!pin || !localGroup?.isMine) return false

    const hasRecordedRevision = localGroup.pin.cid === pin.cid
    if (!hasRecordedRevision || pin.group.kind !== kind || !isWanted(pin)) return false

    // A machine that should no longer hold a group keeps it while no other member can take it. Do not enlarge it then.
    const isUnwillingHolder = pin.holders.includes(self) && pin.group.placement.excluded.includes(self)
    if (isUnwillingHolder) return false

    const hasBlockRoom = pin.group.blocks < groupLimits.blocksMax * fillMax
    return hasBlockRoom && pin.sizeBytes + sizeBytes <= groups.bytesMax * fillMax
  }
}

/** All groups of folders use this request ID, so that removing and restoring a folder works as it does for pins. */
const requestId = 'folder'

/** The record of an empty group. `placement` is told which members have some of the folder's content already. */
export async function newGroup(
  records: ReadonlyMap<string, GroupPin>,
  { self, clock }: Pick<TailsDeps, 'self' | 'clock'>,
  { kind, placement }: { kind: Kind; placement: (holding: ReadonlySet<PeerId>) => Promise<Placement> },
): Promise<GroupPin> {
  const holding = new Set([...records.values()].flatMap(membersWithContent))

  const counts = { revision: 0, rewrites: 0, blocks: 0, missing: 0, retired: 0 }
  const group = { kind, ...counts, subject: undefined, set: undefined, placement: await placement(holding) }
  const pinRequest = { id: requestId, by: self, copies: 1, expiresMs: undefined, offload: false }
  let pin: GroupPin = { cid: '', sizeBytes: 0, pinRequests: [pinRequest], ended: [], holders: [], group }
  if (kind !== 'index') return pin

  // An index group stores the folder's file list, which is needed to read locked files. The list that was locked may
  // leave all groups later, so each new index group inherits the locks of the others.
  for (const other of records.values()) pin = withNotices(pin, inherited(other.group.locks, clock.nowMs()))
  return pin
}

/** The holders of a data group. For any other group, or one without holders, the members that it prefers as holders. */
function membersWithContent({ holders, group }: GroupPin): readonly PeerId[] {
  return holders.length > 0 && group.kind === 'data' ? holders : group.placement.first
}
