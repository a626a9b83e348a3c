// Tracks which partitions this store has received in full. An owner that is still waiting for a partition cannot say
// that a key in it does not exist.
//
// The *ring* assigns *partitions* (ranges of key hashes) to `copies` owners each. It is computed from a *view*, the
// list of members, whose hash is its *epoch*. After the ring has changed, each member moves records to their new owners
// in a *hand-off* (hand-off.ts). This store has *caught up* with a ring once every other member that may hold records
// has finished its hand-off and has then compared its records with this store's.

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
import { copies as copiesShape, voterId } from './strict/layout.ts'
import type { LayoutStore } from './strict/layout-store.ts'
import { electorateOf, recordOwners, recordOwnersIn } from './strict/voting.ts'
import { expect as requireAnswer } from './sync.ts'

const rows = message(row('coverage', { id: voterId, members: ring, copies: copiesShape }), { refuse: invalid })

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
  /** The last result of `hasAll`, which may look at every partition. `key` identifies the rings for which it holds. */
  #hasAllCache = { key: '', isTrue: false }

  constructor(deps: CoverageDeps) {
    this.#deps = deps
    const bytes = deps.clusterTable.get(coverageRow)
    const saved = bytes && rows.decode(bytes)

    // The ID changes when the store is wiped or restored from a backup. It must then catch up again.
    if (saved?.id === deps.layouts.id) this.#caughtUpRing = { ...saved, view: viewOf(saved.members) }
  }

  /** True if this store has caught up with the present ring. */
  get isCurrent(): boolean {
    const { rings } = this.#deps
    return this.#caughtUpRing?.view.epoch === rings.epoch && this.#caughtUpRing.copies === rings.copies
  }

  /** True until this store has caught up with a ring of its cluster for the first time. */
  get isNew(): boolean {
    return this.#caughtUpRing === undefined
  }

  /** True while a new machine that was invited has not compared its records with any member that has caught up. */
  get isEmpty(): boolean {
    if (!this.isNew) return false

    const { formation, clusterTable } = this.#deps
    const expectsOtherMembers = formation.expected > 1
    return expectsOtherMembers && !clusterTable.get(firstRecordsRow)
  }

  async markReceived(): Promise<void> {
    await this.#deps.clusterTable.write([{ put: firstRecordsRow, value: Uint8Array.of(1) }])
  }

  /** True if a member was forgotten since this store last caught up, so that its copies may not be replaced yet. */
  get hasLostMember(): boolean {
    return this.#caughtUpRing?.view.members.some(({ peer }) => !this.#deps.membership.member(peer)) === true
  }

  /**
   * True if this store owns every partition, and already did when it last caught up.
   *
   * A store that has never caught up qualifies only in a small cluster, where at most `copies` members have both a vote
   * and capacity. Catching up needs every member, so a single absent one would otherwise keep it waiting.
   */
  get hasAll(): boolean {
    if (this.isEmpty) return false

    const { epoch, view, copies } = this.#deps.rings
    const caughtUp = this.#caughtUpRing
    const key = [epoch, copies, caughtUp?.view.epoch, caughtUp?.copies].join()

    if (this.#hasAllCache.key !== key) {
      const voters = electorateOf(view).members.filter(({ capacity }) => capacity > 0)
      const isSmallCluster = voters.length <= copies
      const hadAll = caughtUp ? this.#ownsAllIn(caughtUp.view, caughtUp.copies) : isSmallCluster
      this.#hasAllCache = { key, isTrue: hadAll && this.#ownsAllIn(view, copies) }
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
    const caughtUp = this.#caughtUpRing
    if (!caughtUp || !rings.isOwner(partition)) return false
    if (this.isCurrent) return true

    // If `copies` was lowered, catch up first. For example, 2 of 3 owners have acknowledged a write, and the only owner
    // that remains may be the third.
    const earlierOwnerCount = ringOf(caughtUp.view).owners(partition, caughtUp.copies).length
    if (earlierOwnerCount > rings.copies) return false

    // A store that was alone knows nothing about the records of the members it has met since.
    const wasAlone = caughtUp.view.members.length === 1
    if (wasAlone) return false

    const views = [caughtUp.view, ...rings.earlier]
    return views.every((view) => recordOwners(view, partition, caughtUp.copies).includes(membership.self))
  }

  async markCurrent(): Promise<void> {
    const { membership, rings, layouts, clusterTable } = this.#deps
    const current = { view: membership.view(), copies: rings.copies }
    const value = rows.encode({ id: layouts.id, members: current.view.members, copies: current.copies })
    await clusterTable.write([{ put: coverageRow, value }])
    this.#caughtUpRing = current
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
  readonly ringKey: string
  /** The members with which this store has compared its records at least once. */
  readonly comparedOnce: Set<PeerId>
  /** The members with which it has compared them after their hand-off ended. */
  readonly finished: Set<PeerId>
  attempts: number
  /** How many attempts in a row some member has failed, or could not compare all partitions. */
  failures: number
}

/** The first attempts after a change of the members may fail only because a connection is still being made. */
const failuresTolerated = 3

function newProgress(ringKey: string): Progress {
  return { ringKey, comparedOnce: new Set(), finished: new Set(), attempts: 0, failures: 0 }
}

/** Compares records with each member twice: at once, and again after that member's hand-off has ended. */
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
    const { membership, coverage } = this.#deps
    if (coverage.isCurrent || this.#isLeaving) return 0

    const { ringKey, comparedOnce } = this.#progress
    const isCompared = (peer: PeerId): boolean => ringKey === this.#currentRingKey && comparedOnce.has(peer)
    const liveSources = this.#sources.filter((peer) => membership.member(peer)?.liveness !== 'dead')
    return liveSources.filter((peer) => !isCompared(peer)).length
  }

  /** True while this store has not caught up, and no absent or failing member prevents that. */
  get isUnderWay(): boolean {
    const { membership, layouts, coverage } = this.#deps
    if (coverage.isCurrent || layouts.lacksCluster || this.#isLeaving) return false

    const { ringKey, failures } = this.#progress
    if (ringKey === this.#currentRingKey && failures > failuresTolerated) return false
    return this.#sources.every((peer) => membership.member(peer)?.liveness !== 'dead')
  }

  /** True if this peer is leaving the cluster, or has left it. */
  get #isLeaving(): boolean {
    return !this.#deps.rings.stays
  }

  get #currentRingKey(): string {
    return `${this.#deps.membership.view().epoch} ${this.#deps.rings.copies}`
  }

  /** The members to compare records with. None if this peer stores nothing. */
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
    const { isNew } = requireAnswer(await peers.ask(peer, { type: 'fetch', keys: [] }, { signal }), 'records')
    await antiEntropy.compareWith(peer, signal)
    if (!isNew) await coverage.markReceived()
  }

  /** True if a member's `copies` setting is so low that it compares only some of the partitions that this peer owns. */
  #comparesTooFew(memberCopies: number | undefined): boolean {
    if (memberCopies === undefined) return false

    // A small cluster has fewer owners for each partition than `copies` asks for.
    const { rings } = this.#deps
    const ownerCount = Math.min(rings.copies, rings.owners(0).length)
    return memberCopies < ownerCount
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { membership, layouts, coverage, peers, antiEntropy, log } = this.#deps
    if (coverage.isCurrent || layouts.lacksCluster || this.#isLeaving)
      return { next: 'later', delayMs: strictTimes.retry.mostMs }

    if (this.#progress.ringKey !== this.#currentRingKey) this.#progress = newProgress(this.#currentRingKey)
    const { ringKey, finished, comparedOnce } = this.#progress
    const sources = this.#sources.filter((peer) => !finished.has(peer))
    let hasFailed = false

    for (const peer of sources) {
      if (membership.member(peer)?.liveness === 'dead') continue

      try {
        if (!comparedOnce.has(peer) || coverage.isEmpty) await this.#compareFirst(peer, signal)
        comparedOnce.add(peer)

        const handOff = requireAnswer(await peers.ask(peer, { type: 'settled' }, { signal }), 'done')
        if (!handOff.isDone) continue

        // A request for no hashes only asks for the member's `copies` setting.
        const { copies } = requireAnswer(await peers.ask(peer, { type: 'hashes', ranges: [] }, { signal }), 'hashes')
        if (this.#comparesTooFew(copies)) {
          hasFailed = true
          continue
        }

        await antiEntropy.compareWith(peer, signal)
        finished.add(peer)
      } catch (error) {
        hasFailed = true
        log.debug(`could not compare records with ${peer}: ${sentenceOf(error)}`)
      }
      if (signal.aborted || ringKey !== this.#currentRingKey) return { next: 'now' }
    }

    if (sources.every((peer) => finished.has(peer))) await coverage.markCurrent()
    this.#progress.attempts++
    this.#progress.failures = hasFailed ? this.#progress.failures + 1 : 0
    return { next: 'later', delayMs: backOffMs(this.#progress.attempts, strictTimes.retry) }
  }
}
