// Anti-entropy: two owners of the same partitions compare one hash over all of them, and go down only where it differs: to
// groups of partitions, to partitions, to keys. So equal stores cost one small question, and whatever was missed by writes,
// hints and repairs is found in the end. One co-owner a step, in turn.

import { sameBytes } from '../../base/bytes.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { limits, partitionCount } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import type { PartitionRange } from './messages.ts'
import type { Peers } from './peers.ts'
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
  peers: Peers
  watchers: Watchers
  random: Random
}

export class AntiEntropyWorker implements Worker {
  readonly name = 'anti-entropy'
  readonly #deps: AntiEntropyDeps
  #last: PeerId | undefined
  /** By member, the count of changes that it reported last. */
  readonly #changes = new Map<PeerId, number | undefined>()
  #doing = 'has not compared anything yet'

  constructor(deps: AntiEntropyDeps) {
    this.#deps = deps
  }

  status(): string {
    return this.#doing
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { random, readiness } = this.#deps
    const peer = this.#next()
    if (peer) {
      const partitions = await this.compareWith(peer, signal)
      // They agree on the ring, or they would not have compared.
      const { replica, rings } = this.#deps
      await readiness.met(replica.digests.held().every((partition) => rings.isOwner(partition)))
      this.#doing =
        partitions === 0
          ? `has the same records as ${peer}`
          : `repaired ${counted(partitions, 'partition')} with ${peer}`
    } else this.#doing = 'no other owner is there to compare with'
    if (readiness.isLastOwner) await readiness.met(true)
    await readiness.compared(peer)
    if (readiness.isIncomplete) return { next: 'later', delayMs: times.fillEveryMs, idleMs: times.idlePollMs }
    // Not in step with everybody else.
    return { next: 'later', delayMs: times.antiEntropyEveryMs * (0.5 + random.unit()), idleMs: times.idlePollMs }
  }

  /** Makes all partitions shared with a peer equal; returns how many differed. Throws what calls throw. */
  async compareWith(peer: PeerId, signal: AbortSignal): Promise<number> {
    let differing = await this.#differing(peer, [[0, partitionCount]], signal)
    while (differing.some(([from, to]) => to - from > 1)) {
      const parts = differing.flatMap(split)
      differing = []
      for (let at = 0; at < parts.length; at += limits.recordRangesMax)
        differing.push(...(await this.#differing(peer, parts.slice(at, at + limits.recordRangesMax), signal)))
    }
    for (const [partition] of differing) await syncPartition(this.#deps, peer, partition, { signal })
    return differing.length
  }

  async #differing(peer: PeerId, ranges: PartitionRange[], signal: AbortSignal): Promise<PartitionRange[]> {
    const { peers, rings, replica } = this.#deps
    const answer = expect(await peers.ask(peer, { type: 'hashes', ranges }, { signal }), 'hashes')
    this.#noteChanges(peer, answer.changes)
    return ranges.filter((range, index) => {
      const own = replica.digests.over(rings.sharedWithin(peer, range, answer.copies))
      const other = answer.hashes[index]
      return other !== undefined && !sameBytes(own, other)
    })
  }

  /**
   * News of records that this peer does not own comes only by gossip, which may be lost. So whoever follows such records polls while
   * any change elsewhere. Earlier releases do not report whether they do.
   */
  #noteChanges(peer: PeerId, changes: number | undefined): void {
    const { membership, rings, activities, watchers } = this.#deps
    const owners = membership.view().members.filter(({ capacity }) => capacity > 0)
    const ownsAll = owners.length <= rings.copies && rings.isOwner(0)
    if (!ownsAll && (changes === undefined || changes !== this.#changes.get(peer))) {
      activities?.members.note()
      watchers.gaps.tell('possible')
    }
    this.#changes.set(peer, changes)
  }

  /** The co-owner after the last one, among those alive. */
  #next(): PeerId | undefined {
    const { membership } = this.#deps
    const others = membership
      .members()
      .filter(
        ({ peer, liveness, state, capacity }) =>
          peer !== membership.self && liveness !== 'dead' && state === 'joined' && capacity > 0,
      )
      .map(({ peer }) => peer)
    const last = this.#last
    this.#last = others.find((peer) => last !== undefined && peer > last) ?? others[0]
    return this.#last
  }
}

function split([from, to]: PartitionRange): PartitionRange[] {
  const size = Math.ceil((to - from) / limits.recordRangesMax)
  const parts: PartitionRange[] = []
  for (let at = from; at < to; at += size) parts.push([at, Math.min(at + size, to)])
  return parts
}
