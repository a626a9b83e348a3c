// Decides which block of a fetch to request from which peer ("supplier"). A "want" is a block that the fetch still
// needs. This file does no I/O.
//
// A want is queued until a supplier has room for it. An idle supplier may also be assigned ("steal") a want that is
// outstanding at another, so that the slowest supplier does not determine when the fetch ends. While blocks arrive, a
// want is outstanding at two suppliers at most, not counting silent ones, which bounds duplicate traffic. More are
// asked only when none delivers.
//
// A supplier that may have only part of the content is "tracked": it is asked only for the blocks that locations.ts
// expects it to have. That file groups consecutive wants into "runs", which are probably stored on the same peers.
// After a run has changed, `locations.publish` queues it for the tracked suppliers that should be asked about it.

import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { hasAllPeers, hasPeer, holders, type Locatable, type PeerSet, SupplierLocations } from './locations.ts'
import { allPeers, noPeers, PeerBits } from './peer-bits.ts'
import { WantQueue } from './want-queue.ts'

/**
 * A block that the fetch needs. To save memory, all wants share one empty `wrongAt` map until they get a corrupt copy:
 * there are thousands of wants, and corruption is rare.
 */
export interface Want extends Locatable {
  /** Suppliers that have been asked and have not answered. */
  askedOf: readonly PeerId[]
  /** Suppliers that sent a corrupt copy, each with the error. They are not asked for this block again. */
  wrongAt: ReadonlyMap<PeerId, string>
}

export interface StealOptions {
  /** The most wants to steal in all. */
  most: number
  /** Once this many are stolen, only wants whose suppliers are all silent are added. Default: `most`. */
  few?: number
  /** How many suppliers beyond the usual two may be asked for one block. */
  moreAskers?: number
  /** Suppliers that have stopped answering. They do not count as having been asked. */
  silent?: ReadonlySet<PeerId>
}

const suppliersPerWantMax = 2
const nobody: ReadonlySet<PeerId> = new Set()
const noReasons: ReadonlyMap<PeerId, string> = new Map()

export class Wants {
  readonly #wants = new Map<string, Want>()
  readonly #queue = new WantQueue<Want>()
  /** For each supplier, the wants that it has been asked for and has not answered. */
  readonly #outstanding = new Map<PeerId, Set<Want>>()
  /** Wants that another fetch of this machine has asked for. */
  readonly #awaitedFromOtherFetch = new Set<Want>()
  readonly #locations = new SupplierLocations<Want>()
  readonly #bits = new PeerBits()
  #suppliers: PeerSet = noPeers
  /** Peers that have failed to supply a requested block. */
  #lackingSome: PeerSet = noPeers

  get size(): number {
    return this.#wants.size
  }

  /** How many suppliers have been asked for blocks and have not answered. */
  get busySuppliers(): number {
    let count = 0
    for (const wants of this.#outstanding.values()) if (wants.size > 0) count++
    return count
  }

  /** Whether tracked suppliers are queried for the size of each block before they are asked for it. */
  set needsSizes(needsSizes: boolean) {
    this.#locations.needsSizes = needsSizes
  }

  get(cid: CID): Want | undefined {
    return this.#wants.get(keyOfBlock(cid))
  }

  /** True if the block with this `keyOfBlock` is wanted. */
  has(key: string): boolean {
    return this.#wants.has(key)
  }

  /** True if a supplier has been asked for the block with this `keyOfBlock`. */
  isOut(key: string): boolean {
    const want = this.#wants.get(key)
    return want !== undefined && want.askedOf.length > 0 && !this.#awaitedFromOtherFetch.has(want)
  }

  /** Suspends a want that was just assigned, because another fetch has requested it. `resume` queues it again. */
  await(peer: PeerId, cid: CID): void {
    const want = this.get(cid)!
    this.#outstanding.get(peer)?.delete(want)
    this.#awaitedFromOtherFetch.add(want)
  }

  awaited(): CID[] {
    return Array.from(this.#awaitedFromOtherFetch, ({ cid }) => cid)
  }

  /** Requeues a want that `await` has suspended. Returns false if it was not suspended. */
  resume(cid: CID): boolean {
    const want = this.#awaitedFromOtherFetch.size > 0 ? this.get(cid) : undefined
    if (!want || !this.#awaitedFromOtherFetch.has(want)) return false

    this.#awaitedFromOtherFetch.delete(want)
    // Undo the assignment that `await` suspended. That supplier was never asked for the block.
    this.#requeue(want, want.askedOf[0]!)
    return true
  }

  /** The number of outstanding block requests to a supplier. */
  outWith(peer: PeerId): number {
    return this.#outstanding.get(peer)?.size ?? 0
  }

  /** The number of outstanding block requests and presence queries to a supplier. */
  owedBy(peer: PeerId): number {
    return this.outWith(peer) + this.#locations.pendingWith(this.#bits.of(peer))
  }

  /** False if there is nothing to assign to this supplier and nothing for it to steal. */
  mayHaveAny(peer: PeerId): boolean {
    const bit = this.#bits.of(peer)
    if (this.#locations.isTracked(bit)) return this.#locations.mayHaveAny(bit)

    // An untracked supplier that has never lacked a block is assumed to have them all, so skip the search.
    if (!hasPeer(this.#lackingSome, bit)) return true
    return this.#wants.values().some(({ missingAt }) => !hasPeer(missingAt, bit))
  }

  /** Adds a supplier. Until `track` is called, it is assumed to have everything. */
  join(peer: PeerId): void {
    this.#suppliers |= this.#bits.of(peer)
  }

  /** From now on, the supplier is asked which blocks it has before any are requested from it. */
  track(peer: PeerId): void {
    this.#locations.track(this.#bits.of(peer))
  }

  /** Adds a want. Returns false if it already exists; `urgent` then still moves it to the urgent queue. */
  add(cid: CID, { urgent = false }: { urgent?: boolean } = {}): boolean {
    const key = keyOfBlock(cid)
    const existingWant = this.#wants.get(key)
    const want = existingWant ?? this.#createAndQueue(cid, urgent)
    this.#wants.set(key, want)

    if (urgent) this.#queue.makeUrgent(want)
    want.run.isUrgent ||= urgent
    this.#locations.publish(want.run)
    return !existingWant
  }

  /**
   * Assigns up to `most` queued wants to a supplier, and records them as outstanding there. For a tracked supplier, it
   * also stops once the known sizes of the assigned blocks reach `mostBytes`.
   */
  assign(peer: PeerId, most: number, mostBytes = Number.POSITIVE_INFINITY): CID[] {
    const bit = this.#bits.of(peer)
    if (this.#locations.isTracked(bit)) {
      const offered = this.#locations.offers(bit, most, mostBytes, isWaiting)
      return offered.map((want) => this.#assignTo(want, peer))
    }

    const assigned: CID[] = []
    for (const queue of this.#queue.byPriority) {
      for (const want of queue) {
        if (assigned.length >= most) return assigned
        if (!hasPeer(want.missingAt, bit)) assigned.push(this.#assignTo(want, peer))
      }
    }
    return assigned
  }

  /** Blocks to query a tracked supplier about. Its answers go to `presence`, in the same order. */
  queries(peer: PeerId): CID[] {
    return this.#locations.queries(this.#bits.of(peer)).map(({ cid }) => cid)
  }

  /** Records the answer to a supplier's oldest query. `sizeBytes` is undefined if it lacks the block. */
  presence(peer: PeerId, sizeBytes: number | undefined): void {
    const bit = this.#bits.of(peer)
    const want = this.#locations.answered(bit)
    if (!want) return

    want.sizeBytes ??= sizeBytes
    if (sizeBytes !== undefined) this.#locations.held(bit, want)
    else this.#locations.missing(bit, want, this.#suppliers)
  }

  /** Assigns to an idle supplier some wants that are outstanding at others, the latest first. */
  steal(peer: PeerId, { most, few = most, moreAskers = 0, silent = nobody }: StealOptions): CID[] {
    const stolen: CID[] = []
    const bit = this.#bits.of(peer)

    for (const [other, wants] of this.#outstanding) {
      if (other === peer) continue
      for (const want of [...wants].reverse()) {
        if (stolen.length >= most) return stolen
        if (!this.#mayHave(bit, want) || want.askedOf.includes(peer)) continue

        const activeSuppliers = want.askedOf.filter((asked) => !silent.has(asked)).length
        if (activeSuppliers >= suppliersPerWantMax + moreAskers) continue

        // An active supplier will probably deliver, so stealing from it is likely to transfer the block twice.
        const risksDuplicate = activeSuppliers > 0
        if (risksDuplicate && stolen.length >= few) continue

        stolen.push(this.#assignTo(want, peer))
      }
    }

    return stolen
  }

  /** Removes the want for a verified block. Returns false if there was none. */
  received(cid: CID): boolean {
    const key = keyOfBlock(cid)
    const want = this.#wants.get(key)
    if (!want) return false

    this.#wants.delete(key)
    this.#queue.delete(want)
    this.#awaitedFromOtherFetch.delete(want)
    this.#locations.remove(want)
    for (const peer of want.askedOf) this.#outstanding.get(peer)?.delete(want)
    return true
  }

  /** Records that a supplier lacks a block, and requeues the want. */
  missing(peer: PeerId, cid: CID): void {
    const want = this.get(cid)
    if (!want) return

    // The want may be suspended for another fetch. If so, it stops waiting for that fetch.
    this.resume(cid)
    this.#outstanding.get(peer)?.delete(want)

    this.#lackingSome |= this.#bits.of(peer)
    this.#locations.missing(this.#bits.of(peer), want, this.#suppliers)
    this.#requeue(want, peer)
  }

  /**
   * Records that a supplier sent a corrupt block. It is ruled out for this block only, since its other blocks may be
   * intact.
   */
  wrong(peer: PeerId, cid: CID, reason: string): void {
    const want = this.get(cid)
    if (want) want.wrongAt = new Map(want.wrongAt).set(peer, reason)
    this.missing(peer, cid)
  }

  /** Removes a supplier, and moves its outstanding wants to the urgent queue. */
  drop(peer: PeerId): void {
    const wants = this.#outstanding.get(peer) ?? []
    this.#outstanding.delete(peer)
    this.#suppliers &= ~this.#bits.of(peer)
    this.#locations.untrack(this.#bits.of(peer))
    for (const want of wants) this.#requeue(want, peer)
  }

  /**
   * Resets the wants that no current supplier is likely to have, so that suppliers that lacked them are asked again.
   * Returns their count.
   */
  askAgain(): number {
    const mustAskAgain = (want: Want): boolean => want.missingAt !== noPeers && !this.isLocated(want)
    const wants = [...this.#wants.values()].filter(mustAskAgain)
    for (const want of wants) this.#locations.reset(want, this.#bits.ofAll(want.wrongAt.keys()))

    const runs = new Set(wants.map(({ run }) => run))
    for (const run of runs) this.#locations.publish(run)
    return wants.length
  }

  /** True if the block has been received, or a current supplier is likely to have it. */
  isLocated(want: Want): boolean {
    // `received` removes a want from its run.
    const isReceived = !want.run.wants.has(want)
    return isReceived || isLikelyAt(want, this.#suppliers)
  }

  /** The wants that every one of these suppliers lacks. */
  lackedBy(peers: Iterable<PeerId>): Want[] {
    const peerSet = this.#bits.ofAll(peers)
    return [...this.#wants.values().filter(({ missingAt }) => hasAllPeers(missingAt, peerSet))]
  }

  /**
   * Prepares to fetch from these suppliers only. If each of them lacks some block of a run, the run has to be pieced
   * together from several, so they are queried about each of its blocks from now on.
   */
  relyOn(peers: Iterable<PeerId>): void {
    this.#locations.mixStranded(this.#bits.ofAll(peers))
  }

  /** True if the block is wanted and every current supplier lacks it. */
  isLacked(cid: CID): boolean {
    const want = this.get(cid)
    return want !== undefined && hasAllPeers(want.missingAt, this.#suppliers)
  }

  /** Returns a predicate: whether one of these suppliers is likely to have a given want's block. */
  heldBy(peers: Iterable<PeerId>): (want: Want) => boolean {
    const set = this.#bits.ofAll(peers)
    return (want) => isLikelyAt(want, set)
  }

  /** Returns a predicate: whether a given peer is known to lack the blocks of all these wants. */
  lacksAll(wants: readonly Want[]): (peer: PeerId) => boolean {
    const lackingAll = wants.reduce((peers, { missingAt }) => peers & missingAt, allPeers)
    return (peer) => hasPeer(lackingAll, this.#bits.ofKnown(peer))
  }

  /** A tracked supplier must be likely to have the block. Any other is assumed to have it until it says otherwise. */
  #mayHave(bit: PeerSet, want: Want): boolean {
    if (this.#locations.isTracked(bit)) return isLikelyAt(want, bit)
    return !hasPeer(want.missingAt, bit)
  }

  #createAndQueue(cid: CID, isUrgent: boolean): Want {
    const run = this.#locations.nextRun(isUrgent)
    const want: Want = {
      cid,
      run,
      askedOf: [],
      wrongAt: noReasons,
      missingAt: noPeers,
      heldAt: noPeers,
      queriedAt: noPeers,
      sizeBytes: undefined,
    }

    this.#locations.add(want)
    this.#queue.add(want, { isUrgent })
    return want
  }

  #assignTo(want: Want, peer: PeerId): CID {
    this.#queue.delete(want)
    want.askedOf = want.askedOf.concat(peer)

    const outstanding = this.#outstanding.get(peer) ?? new Set<Want>()
    outstanding.add(want)
    this.#outstanding.set(peer, outstanding)
    return want.cid
  }

  /** Withdraws the request to one supplier. The want is queued again unless another supplier has been asked too. */
  #requeue(want: Want, askedInVain: PeerId): void {
    want.askedOf = want.askedOf.filter((asked) => asked !== askedInVain)
    if (!isWaiting(want)) return

    this.#queue.putBack(want)
    this.#locations.publish(want.run)
  }
}

/** True if one of these peers is likely to have the want's block. */
function isLikelyAt(want: Want, peers: PeerSet): boolean {
  return holders(want, peers) !== noPeers
}

function isWaiting({ askedOf }: Want): boolean {
  return askedOf.length === 0
}
