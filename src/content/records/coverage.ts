// Which partitions this store has received in full. An owner that is still waiting for a partition cannot say that a
// key in it does not exist. The store has caught up with a ring once every other member that may hold records has
// finished its hand-off (hand-off.ts) and has compared its records with this store's.
// The *ring* assigns *partitions* (ranges of key hashes) to owners. A *hand-off* moves records after it has changed.

import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { partitionCount } from '../../core/limits.ts'
import type { View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { message, row } from '../../core/shapes.ts'
import { ringOf, viewOf } from '../placement/ring.ts'
import type { AntiEntropyWorker } from './anti-entropy.ts'
import { invalid } from './errors.ts'
import type { Formation } from './formation.ts'
import { strictTimes } from './limits.ts'
import type { RecordsClient } from './peers.ts'
import { type Rings, ring } from './rings.ts'
import { coverageRow, firstRecordsRow } from './rows.ts'
import { copies, voterId } from './strict/layout.ts'
import type { LayoutStore } from './strict/layout-store.ts'
import { electorateOf, recordOwners, recordOwnersIn } from './strict/voting.ts'
import { expect } from './sync.ts'

const rows = message(row('coverage', { id: voterId, members: ring, copies }), { refuse: invalid })

interface CoverageDeps {
  membership: Membership
  clusterTable: Table
  rings: Rings
  layouts: LayoutStore
  formation: Formation
}

export class PartitionCoverage {
  readonly #deps: CoverageDeps
  /** The last ring that this store caught up with. */
  #caughtUpRing: { view: View; copies: number } | undefined
  /** The last result of `hasAll`, which may look at every partition, and the rings for which it holds. */
  #hasAllCache = { rings: '', isTrue: false }

  constructor(deps: CoverageDeps) {
    this.#deps = deps
    const bytes = deps.clusterTable.get(coverageRow)
    const saved = bytes && rows.decode(bytes)
    if (saved?.id === deps.layouts.id) this.#caughtUpRing = { ...saved, view: viewOf(saved.members) }
  }

  get isCurrent(): boolean {
    const { rings } = this.#deps
    return this.#caughtUpRing?.view.epoch === rings.epoch && this.#caughtUpRing.copies === rings.copies
  }

  /** True until this store has caught up with a ring of its cluster for the first time. */
  get isNew(): boolean {
    return this.#caughtUpRing === undefined
  }

  /** True while a machine that was invited has not compared its records with any established member. */
  get isEmpty(): boolean {
    const { formation, clusterTable } = this.#deps

    return this.isNew && formation.expected > 1 && !clusterTable.get(firstRecordsRow)
  }

  async markReceived(): Promise<void> {
    await this.#deps.clusterTable.write([{ put: firstRecordsRow, value: Uint8Array.of(1) }])
  }

  /** True if a member was forgotten since this store last caught up, so that its copies may not be replaced yet. */
  get hasLostMember(): boolean {
    return this.#caughtUpRing?.view.members.some(({ peer }) => !this.#deps.membership.member(peer)) === true
  }

  /**
   * True if this store owns every partition, and already did when it last caught up. One that has never caught up
   * counts only among at most `copies` voters, where a single absent member would otherwise keep it waiting.
   */
  get hasAll(): boolean {
    if (this.isEmpty) return false

    const { epoch, view, copies } = this.#deps.rings
    const base = this.#caughtUpRing
    const rings = [epoch, copies, base?.view.epoch, base?.copies].join()

    if (this.#hasAllCache.rings !== rings) {
      const voters = electorateOf(view).members.filter(({ capacity }) => capacity > 0)
      const hadAll = base ? this.#ownsAllIn(base.view, base.copies) : voters.length <= copies
      this.#hasAllCache = { rings, isTrue: hadAll && this.#ownsAllIn(view, copies) }
    }
    return this.#hasAllCache.isTrue
  }

  #ownsAllIn(view: View, copies: number): boolean {
    const ownersOf = recordOwnersIn(view, copies)
    const isOwned = (partition: number): boolean => ownersOf(partition).includes(this.#deps.membership.self)

    // In a cluster this small, all partitions have the same owners.
    if (view.members.length <= copies) return isOwned(0)
    return Array(partitionCount).keys().every(isOwned)
  }

  /** True if this store has received the partition in full: it has owned it in every ring since it last caught up. */
  has(partition: number): boolean {
    const { rings, membership } = this.#deps
    const base = this.#caughtUpRing
    if (!base || !rings.isOwner(partition)) return false
    if (this.isCurrent) return true

    // If `copies` was lowered, catch up first: a quorum of the fewer owners may include none that acknowledged an
    // earlier write.
    if (ringOf(base.view).owners(partition, base.copies).length > rings.copies) return false
    // A store that was alone knows nothing about the records of the members it has met since.
    if (base.view.members.length === 1) return false

    const views = [base.view, ...rings.earlier]
    return views.every((view) => recordOwners(view, partition, base.copies).includes(membership.self))
  }

  async markCurrent(): Promise<void> {
    const { membership, rings, layouts, clusterTable } = this.#deps
    const base = { view: membership.view(), copies: rings.copies }
    const value = rows.encode({ id: layouts.id, members: base.view.members, copies: base.copies })
    await clusterTable.write([{ put: coverageRow, value }])
    this.#caughtUpRing = base
  }
}

/**
 * Members that may hold records. A member without capacity holds some only until its hand-off ends, so it is included
 * only while its liveness is `alive`.
 */
export function holdersOf(membership: Membership): PeerId[] {
  return membership
    .members()
    .filter(({ state, capacity, liveness }) => state !== 'left' && (capacity > 0 || liveness === 'alive'))
    .map(({ peer }) => peer)
}

type CatchUpDeps = CoverageDeps & {
  coverage: PartitionCoverage
  peers: RecordsClient
  antiEntropy: AntiEntropyWorker
  log: Log
}

/** How far this store has caught up with one ring. */
interface Progress {
  readonly ring: string
  /** The members with which this store has compared its records at all. */
  readonly heard: Set<PeerId>
  /** The members with which it has compared them after their hand-off ended. */
  readonly compared: Set<PeerId>
  attempts: number
}

function newProgress(ring: string): Progress {
  return { ring, heard: new Set(), compared: new Set(), attempts: 0 }
}

export class CatchUpWorker extends WakeableWorker {
  readonly name = 'catch-up'
  readonly #deps: CatchUpDeps
  #progress = newProgress('')

  constructor(deps: CatchUpDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    return this.#deps.coverage.isCurrent
      ? 'has received all the records that this peer owns'
      : 'waiting to compare records with other members'
  }

  /** True if no live member is left to compare records with, or this peer is leaving. Dead members are ignored. */
  get hasComparedWithLiveMembers(): boolean {
    return this.membersToCompare === 0
  }

  get membersToCompare(): number {
    const { membership, rings, coverage } = this.#deps
    if (coverage.isCurrent || !rings.stays) return 0

    const { ring, heard } = this.#progress
    const isHeard = (peer: PeerId): boolean => ring === this.#currentRingKey && heard.has(peer)
    const liveSources = this.#sources.filter((peer) => membership.member(peer)?.liveness !== 'dead')
    return liveSources.filter((peer) => !isHeard(peer)).length
  }

  get #currentRingKey(): string {
    return `${this.#deps.membership.view().epoch} ${this.#deps.rings.copies}`
  }

  get #sources(): PeerId[] {
    const { membership } = this.#deps
    const stores = (membership.member(membership.self)?.capacity ?? 0) > 0
    return stores ? holdersOf(membership).filter((peer) => peer !== membership.self) : []
  }

  /** The first comparison with a member. If that member has caught up before, this store stops counting as empty. */
  async #compareFirst(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { coverage, peers, antiEntropy } = this.#deps
    if (!coverage.isEmpty) {
      await antiEntropy.compareWith(peer, signal)
      return
    }

    // An empty fetch only asks for the member's state.
    const { isNew } = expect(await peers.ask(peer, { type: 'fetch', keys: [] }, { signal }), 'records')
    await antiEntropy.compareWith(peer, signal)
    if (!isNew) await coverage.markReceived()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { membership, rings, layouts, coverage, peers, antiEntropy, log } = this.#deps
    if (coverage.isCurrent || layouts.lacksCluster || !rings.stays)
      return { next: 'later', delayMs: strictTimes.retry.mostMs }

    if (this.#progress.ring !== this.#currentRingKey) this.#progress = newProgress(this.#currentRingKey)
    const { ring, compared, heard } = this.#progress
    const sources = this.#sources.filter((peer) => !compared.has(peer))

    for (const peer of sources) {
      if (membership.member(peer)?.liveness === 'dead') continue

      try {
        if (!heard.has(peer) || coverage.isEmpty) await this.#compareFirst(peer, signal)
        heard.add(peer)

        const handOff = expect(await peers.ask(peer, { type: 'settled' }, { signal }), 'done')
        if (!handOff.isDone) continue

        // Do not count a member with a lower `copies` setting as done: it compares only some of the partitions that
        // this peer owns.
        const { copies } = expect(await peers.ask(peer, { type: 'hashes', ranges: [] }, { signal }), 'hashes')
        const hasFewerCopies = copies !== undefined && copies < Math.min(rings.copies, rings.owners(0).length)
        if (hasFewerCopies) continue

        await antiEntropy.compareWith(peer, signal)
        compared.add(peer)
      } catch (error) {
        log.debug(`could not compare records with ${peer}: ${sentenceOf(error)}`)
      }
      if (signal.aborted || ring !== this.#currentRingKey) return { next: 'now' }
    }

    if (sources.every((peer) => compared.has(peer))) await coverage.markCurrent()
    this.#progress.attempts++
    return { next: 'later', delayMs: backOffMs(this.#progress.attempts, strictTimes.retry) }
  }
}
