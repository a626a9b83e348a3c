// Which supplier has which block, for a fetch whose suppliers each hold only part of the content. It does no I/O.
//
// Content is spread in groups of consecutive blocks, so consecutive wants form a run that is assumed to be stored on
// the same peers. Each supplier is queried about one block per run, and is then asked for the runs whose sample it has.
// When the assumption fails, or nobody has the sample, the run becomes "mixed": every supplier is queried about each of
// its remaining blocks.
import type { CID } from 'multiformats/cid'
import { exchangeLimits } from './limits.ts'
import { RunQueue } from './run-queue.ts'

/** A set of the peers of one fetch, one bit per peer. A parameter named `peer` has exactly one bit set. */
export type PeerSet = bigint

export function hasPeer(peers: PeerSet, peer: PeerSet): boolean {
  return (peers & peer) !== 0n
}

export function hasAllPeers(peers: PeerSet, required: PeerSet): boolean {
  return (peers & required) === required
}

export interface Locatable {
  readonly cid: CID
  readonly run: Run<this>
  /** Suppliers that lack the block. */
  missingAt: PeerSet
  /** Suppliers that reported having the block. */
  heldAt: PeerSet
  /** Suppliers that have been queried about the block. */
  queriedAt: PeerSet
  /** The block's size, once a supplier has reported it. */
  sizeBytes: number | undefined
}

export class Run<W> {
  /** The run's wants that have not been received. */
  readonly wants = new Set<W>()
  /** How many wants have ever been added. */
  added = 0
  isUrgent = false
  isMixed = false
  /** Suppliers that have at least one block of the run. */
  likely: PeerSet = 0n
  /** Suppliers that lack at least one block of the run. */
  unlikely: PeerSet = 0n
  /** Suppliers that have been queried about a block of the run. */
  sampled: PeerSet = 0n
}

/** A supplier that is asked only for blocks that it is likely to have. */
interface Tracked<W extends Locatable> {
  /** Runs about which the supplier may have to be queried. */
  toQuery: RunQueue<W>
  /** Runs from which the supplier may be asked for blocks. */
  offered: RunQueue<W>
  /** Runs of which the supplier has a block. Finished ones are removed lazily. */
  holding: Set<Run<W>>
  /** Unanswered queries, in order. */
  pending: W[]
}

export class SupplierLocations<W extends Locatable> {
  readonly #runs = new Set<Run<W>>()
  #needsSizes = false
  #lastRun = new Run<W>()
  readonly #tracked = new Map<PeerSet, Tracked<W>>()

  /** Whether tracked suppliers are asked only for blocks whose size they have reported. */
  set needsSizes(needsSizes: boolean) {
    if (needsSizes === this.#needsSizes) return
    this.#needsSizes = needsSizes
    for (const run of this.#runs) this.publish(run)
  }

  isTracked(peer: PeerSet): boolean {
    return this.#tracked.has(peer)
  }

  pendingWith(peer: PeerSet): number {
    return this.#tracked.get(peer)?.pending.length ?? 0
  }

  /** True if a tracked supplier is likely to have a wanted block. Forgets the runs in which it has none left. */
  mayHaveAny(peer: PeerSet): boolean {
    const heldRuns = this.#tracked.get(peer)?.holding
    if (!heldRuns) return false

    for (const run of heldRuns) {
      if (run.wants.values().some((want) => holders(want, peer) !== 0n)) return true
      heldRuns.delete(run)
    }
    return false
  }

  /**
   * The run for the next want. If a reader is waiting for the block (`isUrgent`), a new run inherits the likely
   * suppliers of the previous run, which saves a query.
   */
  nextRun(isUrgent: boolean): Run<W> {
    const previous = this.#lastRun
    if (previous.added < exchangeLimits.runBlocks) return previous

    this.#lastRun = new Run()
    if (isUrgent && !previous.isMixed) this.#lastRun.likely = previous.likely
    return this.#lastRun
  }

  add(want: W): void {
    const { run } = want
    run.added++
    run.wants.add(want)
    this.#runs.add(run)
  }

  remove(want: W): void {
    const { run } = want
    run.wants.delete(want)
    if (run.wants.size === 0) this.#runs.delete(run)
  }

  /** Queues a run for the suppliers that should be queried about it or asked for its blocks. */
  publish(run: Run<W>): void {
    for (const [peer, tracked] of this.#tracked) this.#enqueue(run, peer, tracked)
  }

  track(peer: PeerSet): void {
    if (this.#tracked.has(peer)) return

    const tracked: Tracked<W> = { toQuery: new RunQueue(), offered: new RunQueue(), holding: new Set(), pending: [] }
    this.#tracked.set(peer, tracked)
    for (const run of this.#runs) this.#enqueue(run, peer, tracked)
  }

  /** Removes a supplier. If it returns, its unanswered queries are repeated. */
  untrack(peer: PeerSet): void {
    for (const want of this.#tracked.get(peer)?.pending ?? []) {
      want.queriedAt &= ~peer
      want.run.sampled &= ~peer
    }
    this.#tracked.delete(peer)
  }

  /** The next wants to query a supplier about. They count as pending from now on. */
  queries(peer: PeerSet): W[] {
    const tracked = this.#tracked.get(peer)
    if (!tracked || tracked.pending.length > exchangeLimits.queriesMax / 2) return []

    const room = exchangeLimits.queriesMax - tracked.pending.length
    // Each want is marked as soon as it is chosen, so that the rest of its run no longer needs a sample.
    const wants = tracked.toQuery.take(room, (want) => this.#markIfQueryNeeded(want, peer))

    tracked.pending.push(...wants)
    return wants
  }

  /** Removes the supplier's oldest pending query, which it has just answered, and returns the query's want. */
  answered(peer: PeerSet): W | undefined {
    return this.#tracked.get(peer)?.pending.shift()
  }

  /** Up to `most` wants that a supplier is likely to have and that `isWaiting` accepts. */
  offers(peer: PeerSet, most: number, mostBytes: number, isWaiting: (want: W) => boolean): W[] {
    const isOffered = (want: W) => isWaiting(want) && holders(want, peer) !== 0n && !this.#lacksSize(want)
    return this.#tracked.get(peer)?.offered.take(most, isOffered, mostBytes) ?? []
  }

  /** Records that `peer` has a block. If it has lacked another block of the same run, the run becomes mixed. */
  held(peer: PeerSet, want: W): void {
    const { run } = want
    want.heldAt |= peer
    run.likely |= peer
    if (hasPeer(run.unlikely, peer)) this.#mix(run)

    const tracked = this.#tracked.get(peer)
    if (tracked) this.#enqueue(run, peer, tracked)
  }

  /** Records that `peer` lacks a block. `suppliers` are all current suppliers of the fetch. */
  missing(peer: PeerSet, want: W, suppliers: PeerSet): void {
    const { run } = want
    want.missingAt |= peer
    run.unlikely |= peer

    const isPartlyHeld = hasPeer(run.likely, peer)
    if (isPartlyHeld || isStranded(run, suppliers)) this.#mix(run)
  }

  /** Marks a run as mixed if each of these suppliers lacks one of its blocks. Does nothing without suppliers. */
  mixStranded(suppliers: PeerSet): void {
    if (suppliers === 0n) return
    for (const run of this.#runs) if (isStranded(run, suppliers)) this.#mix(run)
  }

  /** Forgets which suppliers have or lack a block. Only the suppliers in `stillMissing` remain marked as lacking it. */
  reset(want: W, stillMissing: PeerSet): void {
    const { run } = want
    want.missingAt = stillMissing
    want.heldAt = 0n
    want.queriedAt = 0n

    if (run.isMixed) return
    run.unlikely = 0n
    run.sampled = 0n
  }

  #markIfQueryNeeded(want: W, peer: PeerSet): boolean {
    if (!this.#needsQuery(want, peer)) return false

    want.run.sampled |= peer
    want.queriedAt |= peer
    return true
  }

  /** One sample per run is enough, unless the run is mixed or the supplier has to report each block's size. */
  #needsQuery(want: W, peer: PeerSet): boolean {
    const { run } = want
    const mustReportSize = this.#lacksSize(want) && hasPeer(run.likely, peer)
    const asksAboutEachBlock = run.isMixed || mustReportSize
    if (asksAboutEachBlock) return !hasPeer(want.queriedAt | want.missingAt, peer)

    return needsSample(run, peer)
  }

  #lacksSize({ sizeBytes }: W): boolean {
    return this.#needsSizes && sizeBytes === undefined
  }

  #enqueue(run: Run<W>, peer: PeerSet, { toQuery, offered, holding }: Tracked<W>): void {
    if (run.isMixed || this.#needsSizes || needsSample(run, peer)) toQuery.add(run)
    if (!hasPeer(run.likely, peer)) return
    offered.add(run)
    holding.add(run)
  }

  #mix(run: Run<W>): void {
    if (run.isMixed) return
    run.isMixed = true
    this.publish(run)
  }
}

/** The subset of `peers` that is likely to have the block. */
export function holders({ run, heldAt, missingAt }: Locatable, peers: PeerSet): PeerSet {
  const likely = run.isMixed ? heldAt : run.likely
  return likely & ~missingAt & peers
}

/** True if each of the suppliers lacks a block of the run. */
function isStranded<W>(run: Run<W>, suppliers: PeerSet): boolean {
  return hasAllPeers(run.unlikely, suppliers)
}

/** True if nothing is known about the peer and this run, and no query is under way. */
function needsSample<W>(run: Run<W>, peer: PeerSet): boolean {
  return !hasPeer(run.sampled | run.likely | run.unlikely, peer)
}
