// Chooses the *tail*: the group (list of blocks) of a folder to which this machine appends. If the machine was restored
// from a backup or VM snapshot, a group of an earlier run may have revisions that it does not know, and one of two
// appends would be lost. So it reuses such a group only after all members have answered a listing of the records, or if
// it has `openGroupsMax` of them.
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
  readonly #set: KnownGroups
  readonly #jumps: SleepWatch
  #lastAppendedTo: Partial<Record<Kind, string>> = {}

  constructor(deps: TailsDeps, set: KnownGroups) {
    this.#deps = deps
    this.#set = set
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

    // The open groups are listed again after the wait, which refreshes the records.
    const isOpen = (key: string): boolean => this.#hasRoom(key, { kind, sizeBytes, fillMax: 0.5 })
    const listOpenKeys = (): string[] => [...this.#set.records.keys()].filter(isOpen)
    if (listOpenKeys().length === 0) return undefined
    if (await this.#allMembersAnswer(options)) return listOpenKeys()[0]

    // Some member did not answer, so start a new group unless too many are open. In that case choose one at random, so
    // that a run which was rolled back is unlikely to have appended to the same group.
    const keys = listOpenKeys()
    if (keys.length < groupLimits.openGroupsMax) return undefined

    return keys[Math.floor(this.#deps.random.unit() * keys.length)]
  }

  async #allMembersAnswer({ signal }: Abortable): Promise<boolean> {
    const unreached = new Set<PeerId>()
    const refresh = (signal: AbortSignal): Promise<unknown> => this.#set.refresh({ signal, unreached })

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
    const pin = this.#set.records.get(key)
    const localGroup = local.get(key)
    if (!pin || !localGroup?.isMine || localGroup.pin.cid !== pin.cid) return false
    if (pin.group.kind !== kind || !isWanted(pin)) return false

    // A machine whose folder has become lean still holds the groups that no other member can take. Do not enlarge them.
    if (pin.holders.includes(self) && pin.group.placement.excluded.includes(self)) return false

    return pin.group.blocks < groupLimits.blocksMax * fillMax && pin.sizeBytes + sizeBytes <= groups.bytesMax * fillMax
  }
}

/** All groups of folders use this request ID, so that removing and restoring a folder works as it does for pins. */
const requestId = 'folder'

export async function newGroup(
  records: ReadonlyMap<string, GroupPin>,
  { self, clock }: Pick<TailsDeps, 'self' | 'clock'>,
  { kind, placement }: { kind: Kind; placement: (holding: ReadonlySet<PeerId>) => Promise<Placement> },
): Promise<GroupPin> {
  // Find the members that have some of the folder: the holders of its data groups. For an index group, or a group that
  // has no holders yet, use the members that its placement asks first.
  const membersWithContent = ({ holders, group }: GroupPin): readonly PeerId[] =>
    holders.length > 0 && group.kind === 'data' ? holders : group.placement.first
  const holding = new Set([...records.values()].flatMap(membersWithContent))

  const counts = { revision: 0, rewrites: 0, blocks: 0, missing: 0, retired: 0 }
  const group = { kind, ...counts, subject: undefined, set: undefined, placement: await placement(holding) }
  const pinRequest = { id: requestId, by: self, copies: 1, expiresMs: undefined, offload: false }
  let pin: GroupPin = { cid: '', sizeBytes: 0, pinRequests: [pinRequest], ended: [], holders: [], group }
  if (kind !== 'index') return pin

  // A new index group inherits the other groups' locks. A future holder needs some folder state to read locked data,
  // and the state that was locked may be in no group by then.
  for (const other of records.values()) pin = withNotices(pin, inherited(other.group.locks, clock.nowMs()))
  return pin
}
