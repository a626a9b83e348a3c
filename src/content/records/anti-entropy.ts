// Anti-entropy: two owners compare one hash over all partitions that they share, and descend only where it differs: to
// ranges of partitions, to partitions, to keys. Identical stores thus cost one small request, and any difference left
// by writes, hints and read repair is eventually found. Each step compares with the next live member that offers space.
//
// Keys are divided into *partitions*, and the *ring* says which members own each. The comparisons also tell `readiness`
// when this store can be trusted again:
// - A new store must have compared with every other owner (`readiness.compared`).
// - After a long absence, this peer must have compared with one owner, and must have handed off the partitions that it
//   no longer owns (`readiness.met`).

import { sameBytes } from '../../base/bytes.ts'
import { chunksOf } from '../../base/parallel.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { partitionCount } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { PartitionRange } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import type { Readiness } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import { expect, syncPartition } from './sync.ts'
import type { Watchers } from './watchers.ts'

export interface AntiEntropyDeps extends ActivityDeps {
  membership: Membership
  rings: Rings
  replica: Replica
  readiness: Readiness
  peers: RecordsClient
  watchers: Watchers
  random: Random
}

export class AntiEntropyWorker implements Worker {
  readonly name = 'anti-entropy'
  readonly #deps: AntiEntropyDeps
  #lastPeer: PeerId | undefined
  /** The change counter that each member reported last. */
  readonly #changes = new Map<PeerId, number | undefined>()
  #statusText = 'has not compared anything yet'

  constructor(deps: AntiEntropyDeps) {
    this.#deps = deps
  }

  status(): string {
    return this.#statusText
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { random, readiness } = this.#deps
    const peer = this.#nextPeer()
    if (peer) await this.#compareAndNote(peer, signal)
    else this.#statusText = 'no other owner is online to compare records with'

    // The last owner has nobody to catch up with or to hand partitions to, so it counts as up to date.
    const isHandOffDone = true
    if (readiness.isLastOwner) await readiness.met(isHandOffDone)

    // A new store compares at shorter intervals until it is complete. Without a peer, this only checks whether it is.
    await readiness.compared(peer)
    if (readiness.isIncomplete) return { next: 'later', delayMs: recordTimes.fillEveryMs, idleMs: times.idlePollMs }

    // Jitter keeps the members from comparing at the same time.
    const delayMs = recordTimes.antiEntropyEveryMs * (0.5 + random.unit())
    return { next: 'later', delayMs, idleMs: times.idlePollMs }
  }

  async #compareAndNote(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { readiness, replica, rings } = this.#deps
    const repairedCount = await this.compareWith(peer, signal)

    // The comparison has shown that both peers agree on the ring, so `isOwner` is up to date.
    const isHandOffDone = replica.digests.held().every((partition) => rings.isOwner(partition))
    await readiness.met(isHandOffDone)

    if (repairedCount === 0) this.#statusText = `has the same records as ${peer}`
    else this.#statusText = `repaired ${counted(repairedCount, 'partition')} with ${peer}`
  }

  /** Synchronizes all partitions shared with a peer, and returns how many differed. Throws like `RecordsClient.ask`. */
  async compareWith(peer: PeerId, signal: AbortSignal): Promise<number> {
    let differing = await this.#differingRanges(peer, [[0, partitionCount]], signal)
    // Narrow the differing ranges down until each is a single partition.
    while (differing.some(([from, to]) => to - from > 1)) {
      const parts = differing.flatMap(split)
      differing = []
      for (const ranges of chunksOf(parts, recordLimits.rangesMax)) {
        const found = await this.#differingRanges(peer, ranges, signal)
        differing.push(...found)
      }
    }

    for (const [partition] of differing) await syncPartition(this.#deps, peer, partition, { signal })
    return differing.length
  }

  async #differingRanges(peer: PeerId, ranges: PartitionRange[], signal: AbortSignal): Promise<PartitionRange[]> {
    const { peers, rings, replica } = this.#deps
    const answer = expect(await peers.ask(peer, { type: 'hashes', ranges }, { signal }), 'hashes')
    this.#noteChanges(peer, answer.changes)

    return ranges.filter((range, index) => {
      const sharedPartitions = rings.sharedWithin(peer, range, answer.copies)
      const ownHash = replica.digests.over(sharedPartitions)
      const otherHash = answer.hashes[index]
      return otherHash !== undefined && !sameBytes(ownHash, otherHash)
    })
  }

  /**
   * Changes to records that this peer does not own arrive only by gossip, which can be lost. So unless this peer owns
   * all records, watchers are prompted to poll when another member's change counter moves. Older versions of potluck
   * send no counter, which counts as a change.
   */
  #noteChanges(peer: PeerId, changes: number | undefined): void {
    const { membership, rings, activities, watchers } = this.#deps
    const owners = membership.view().members.filter(({ capacity }) => capacity > 0)
    // With no more owners than copies, every owner has every partition, so it is enough to test one.
    const anyPartition = 0
    const ownsAll = owners.length <= rings.copies && rings.isOwner(anyPartition)

    const mayHaveChanged = changes === undefined || changes !== this.#changes.get(peer)
    if (!ownsAll && mayHaveChanged) {
      // Wake the idle workers, and tell the watchers that they may have missed a change.
      activities?.members.note()
      watchers.gaps.emit('possible')
    }
    this.#changes.set(peer, changes)
  }

  /** The next member in rotation that offers space and is not dead. */
  #nextPeer(): PeerId | undefined {
    const { membership } = this.#deps
    const owners = membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0)
    const live = owners.filter(({ liveness }) => liveness !== 'dead').map(({ peer }) => peer)
    const others = live.filter((peer) => peer !== membership.self)

    // Start behind this peer, or members that join together would all ask the same member at once.
    const last = this.#lastPeer ?? membership.self
    this.#lastPeer = others.find((peer) => peer > last) ?? others[0]
    return this.#lastPeer
  }
}

function split([from, to]: PartitionRange): PartitionRange[] {
  const size = Math.ceil((to - from) / recordLimits.rangesMax)
  const parts: PartitionRange[] = []
  for (let at = from; at < to; at += size) parts.push([at, Math.min(at + size, to)])
  return parts
}
