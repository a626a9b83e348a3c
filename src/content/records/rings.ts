// The current ring, and the earlier rings whose hand-off (the move of records to their new owners) has not ended. Until
// it ends, calls need a quorum of the owners in each of these rings. Earlier rings survive a restart, and are forgotten
// once enough of their members report that they have finished their hand-off.
// A *ring* assigns *partitions* (ranges of key hashes) to owners. It is computed from a *view*, the list of members,
// whose hash is its *epoch*.

import { bisect } from '../../base/bisect.ts'
import { limits, partitionCount } from '../../core/limits.ts'
import type { RingMember, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { count, list, message, row, type Shape, text } from '../../core/shapes.ts'
import { viewOf } from '../placement/ring.ts'
import { peer } from './encoding.ts'
import { invalid } from './errors.ts'
import { isHandOffComplete } from './hand-off-progress.ts'
import { recordLimits } from './limits.ts'
import { ringsRow } from './rows.ts'
import type { Rules } from './rules.ts'
import { recordOwners, recordOwnersIn } from './strict/voting.ts'

export interface RingsDeps {
  membership: Membership
  table: Table
  rules: Rules
}

const ringMemberFields = row('member of a ring', { peer, zone: text('zone', 256), capacity: count('capacity') })
/** The encoding of a ring member. A fourth field, `true`, marks a member that is often off. */
const ringMember: Shape<RingMember> = {
  pack(member) {
    const fields = ringMemberFields.pack(member) as unknown[]
    return member.sleeps ? [...fields, true] : fields
  },
  read(packed, refuse) {
    const member = ringMemberFields.read(packed, refuse)
    const sleeps = (packed as unknown[])[3] === true
    return sleeps ? { ...member, sleeps } : member
  },
}
export const ring = list('ring', ringMember, limits.membersMax)
const storedRings = message(list('list of rings', ring, recordLimits.ringsMax + 1), { refuse: invalid })

/** The owners in the ring with this `epoch`. */
interface OwnersCache {
  epoch: string
  byPartition: Map<number, readonly PeerId[]>
  /** The same lists by their text, so that partitions with equal owners share one array. */
  byText: Map<string, readonly PeerId[]>
}

function emptyOwnersCache(epoch: string): OwnersCache {
  return { epoch, byPartition: new Map(), byText: new Map() }
}

/**
 * If there are too many earlier rings, drops some from the middle of the list. The oldest must stay, because their
 * owners have the records from before a burst of joins.
 */
function withinLimit(earlier: readonly View[]): View[] {
  const surplusCount = Math.max(0, earlier.length - recordLimits.ringsMax)
  const middle = recordLimits.ringsMax / 2
  return earlier.toSpliced(middle, surplusCount)
}

export class Rings {
  readonly #deps: RingsDeps
  #copies: number
  #present: View
  #earlier: View[]
  /** The cached results of `sharedWith`. */
  #shared: { epoch: string; byPeer: Map<string, number[]> } = { epoch: '', byPeer: new Map() }

  #owners = emptyOwnersCache('')

  private constructor(deps: RingsDeps, copies: number, earlier: View[]) {
    this.#deps = deps
    this.#copies = copies
    this.#present = deps.membership.view()
    this.#earlier = earlier
  }

  static async open(deps: RingsDeps, { copies }: { copies: number }): Promise<Rings> {
    const view = deps.membership.view()
    const earlier = knownRings(deps, view).filter(({ epoch }) => epoch !== view.epoch)

    const rings = new Rings(deps, copies, withinLimit(earlier))
    await rings.#save()
    return rings
  }

  /** Changes the number of owners per key. Records then move as they would after a restart with the new setting. */
  set copies(copies: number) {
    this.#copies = copies
    this.#owners = emptyOwnersCache('')
    this.#shared = { epoch: '', byPeer: new Map() }
  }

  get copies(): number {
    return this.#copies
  }

  get epoch(): string {
    return this.#present.epoch
  }

  get view(): View {
    return this.#present
  }

  get earlier(): readonly View[] {
    return this.#earlier
  }

  /** Adopts the current membership view and stores it durably. Returns true if the ring has changed. */
  async update(): Promise<boolean> {
    const view = this.#deps.membership.view()
    if (view.epoch === this.#present.epoch) return false

    const earlier = [...this.#earlier, this.#present].filter(({ epoch }) => epoch !== view.epoch)
    this.#earlier = withinLimit(earlier)
    this.#present = view
    await this.#save()
    return true
  }

  /** The owners of a partition by the present ring, the primary first. */
  owners(partition: number): readonly PeerId[] {
    if (this.#owners.epoch !== this.epoch) this.#owners = emptyOwnersCache(this.epoch)

    const { byPartition, byText } = this.#owners
    const cached = byPartition.get(partition)
    if (cached) return cached

    const found = recordOwners(this.#present, partition, this.#copies)
    const text = found.join()
    const owners = byText.get(text) ?? found
    byPartition.set(partition, owners)
    byText.set(text, owners)
    return owners
  }

  /** False once this peer is leaving or has left. It must then not store records in place of an offline owner. */
  get stays(): boolean {
    const { membership } = this.#deps
    return membership.member(membership.self)?.state === 'joined'
  }

  isOwner(partition: number, peer: PeerId = this.#deps.membership.self): boolean {
    return this.owners(partition).includes(peer)
  }

  /** True if `copies`, another member's setting, is higher than the local one and would make this peer an owner. */
  isOwnerWith(partition: number, copies: number): boolean {
    return copies > this.#copies && recordOwners(this.#present, partition, copies).includes(this.#deps.membership.self)
  }

  /** The groups of owners in each of which a call needs a quorum, the current owners first. */
  groups(partition: number): readonly (readonly PeerId[])[] {
    const present = this.owners(partition)
    if (this.#earlier.length === 0) return [present]

    const earlier = this.#earlier.map((view) => this.#withoutDeparted(recordOwners(view, partition, this.#copies)))
    const nonEmpty = earlier.filter((owners) => owners.length > 0)
    return this.#deps.rules.groups(present, nonEmpty)
  }

  /** Members that come after the owners on the ring, and may stand in for them. */
  standIns(partition: number): readonly PeerId[] {
    const owners = this.owners(partition)
    const more = recordOwners(this.#present, partition, this.#copies + recordLimits.standInsMax)
    return more.filter((peer) => !owners.includes(peer))
  }

  /** Partitions that this peer and another both own by the lower of their `copies` settings, ascending. */
  sharedWith(peer: PeerId, theirCopies = this.#copies): readonly number[] {
    const copies = Math.min(theirCopies, this.#copies)
    if (this.#shared.epoch !== this.epoch) this.#shared = { epoch: this.epoch, byPeer: new Map() }

    const cacheKey = `${copies} ${peer}`
    const cached = this.#shared.byPeer.get(cacheKey)
    if (cached) return cached

    const shared = this.#findShared(peer, copies)
    this.#shared.byPeer.set(cacheKey, shared)
    return shared
  }

  #findShared(peer: PeerId, copies: number): number[] {
    // This peer's own partitions take a pass over the whole ring. Those shared with another peer are a subset of them.
    const { self } = this.#deps.membership
    const candidates = peer === self ? Array(partitionCount).keys() : this.sharedWith(self, copies)
    const ownersOf = recordOwnersIn(this.#present, copies)

    const shared: number[] = []
    for (const partition of candidates) {
      if (ownersOf(partition).includes(peer)) shared.push(partition)
    }
    return shared
  }

  /** The partitions of `sharedWith` that are in a range. */
  sharedWithin(peer: PeerId, [from, to]: readonly [from: number, to: number], theirCopies?: number): readonly number[] {
    const shared = this.sharedWith(peer, theirCopies)
    // Return the same array, because `PartitionDigests` caches hashes by array identity.
    if (from === 0 && to === partitionCount) return shared
    return shared.slice(firstAtLeast(shared, from), firstAtLeast(shared, to))
  }

  /**
   * Forgets the earlier rings whose hand-off is complete, given the members that are `done` with theirs. Does nothing
   * if the ring has changed since `epoch`.
   */
  async settle(done: ReadonlySet<PeerId>, epoch: string): Promise<void> {
    if (epoch !== this.#present.epoch) return
    const unsettled = this.#earlier.filter((view) => !this.#isSettled(view, done))
    if (unsettled.length === this.#earlier.length) return

    this.#earlier = unsettled
    await this.#save()
  }

  #isSettled(earlier: View, done: ReadonlySet<PeerId>): boolean {
    const remaining = new Set(this.#withoutDeparted(earlier.members.map(({ peer }) => peer)))
    return isHandOffComplete({ earlier, present: this.#present, copies: this.#copies, remaining, done })
  }

  /** Omits members that were forgotten or have left, since they no longer answer. */
  #withoutDeparted(owners: readonly PeerId[]): PeerId[] {
    return owners.filter((peer) => {
      const state = this.#deps.membership.member(peer)?.state
      return state !== undefined && state !== 'left'
    })
  }

  async #save(): Promise<void> {
    const views = [...this.#earlier, this.#present].map(({ members }) => members)
    await this.#deps.table.write([{ put: ringsRow, value: storedRings.encode(views) }])
  }
}

function knownRings({ table, membership }: RingsDeps, view: View): View[] {
  const row = table.get(ringsRow)
  if (row) return storedRings.decode(row).map(viewOf)

  // A new member has no stored ring. It assumes an earlier ring without itself, whose owners hold its partitions.
  const others = view.members.filter(({ peer }) => peer !== membership.self)
  return others.length > 0 ? [viewOf(others)] : []
}

function firstAtLeast(ascending: readonly number[], wanted: number): number {
  return bisect(0, ascending.length, (at) => ascending[at]! < wanted)
}
