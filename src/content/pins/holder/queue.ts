// The order in which a holder fetches its replicas. Small pins are fetched in batches. There are three queues:
// - `likely`: the fewest other copies first, then the smallest, and last the replicas to be checked again.
// - `fresh`: new small pins. It alternates with `likely`, so that a flood of them cannot starve repairs.
// - `unlikely`: replicas that have failed, or whose sources are all offline, as when a laptop pinned a lot and was
//   closed. Finding out that no member has the content takes half a minute, so these get at most half of the fetch
//   slots while there is other work.

import { isPrivateBlock } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isSmall, smallPins } from '../small-pins.ts'
import type { Replica } from './copy-index.ts'
import type { FetchState } from './decide.ts'
import { isStrangersCopy } from './fetch-space.ts'

interface QueueDeps {
  stateOf: (replica: Replica) => FetchState
  seesPeer: (peer: PeerId) => boolean
}

export class FetchQueue {
  /** The number of fetch slots: how many replicas or batches are fetched at a time. */
  slots: number
  readonly #deps: QueueDeps
  // The three queues. Each has its next replica at the end, so they are sorted in reverse.
  /** Replicas whose fetch will probably succeed, and those to check again. */
  #likely: Replica[] = []
  /** Replicas that have failed, or whose sources are all offline. */
  #unlikely: Replica[] = []
  /** New small pins. */
  #fresh: Replica[] = []
  #isTurnOfFresh = false

  constructor(deps: QueueDeps, slots: number) {
    this.#deps = deps
    this.slots = slots
  }

  get isEmpty(): boolean {
    return this.#likely.length + this.#unlikely.length + this.#fresh.length === 0
  }

  /** Replaces the contents. */
  fill({ missing, toRecheck }: { missing: readonly Replica[]; toRecheck: readonly Replica[] }): void {
    const { stateOf } = this.#deps
    const { likely = [], unlikely = [], fresh = [] } = Object.groupBy(missing, (replica) => this.#queueOf(replica))

    // These comparators put the replica to fetch first at the front.
    const byKey = (a: Replica, b: Replica): number => (b.key < a.key ? 1 : -1)
    const byUrgency = (a: Replica, b: Replica): number =>
      stateOf(a).others - stateOf(b).others || a.sizeBytes - b.sizeBytes || byKey(a, b)
    const byRetryTime = (a: Replica, b: Replica): number => stateOf(a).retryAtMs - stateOf(b).retryAtMs || byKey(a, b)

    // Each queue is taken from its end, so it is stored in reverse.
    this.#fresh = fresh.reverse()
    this.#likely = [...toRecheck, ...likely.sort((a, b) => byUrgency(b, a))]
    this.#unlikely = unlikely.sort((a, b) => byRetryTime(b, a))
  }

  /** Dequeues the replica or batch for one free slot. `fetching`: the replicas that are being fetched now. */
  next(fetching: Iterable<Replica>): Replica[] {
    this.#isTurnOfFresh = !this.#isTurnOfFresh
    const takesFresh = this.#fresh.length > 0 && (this.#isTurnOfFresh || this.#likely.length === 0)
    const queue = takesFresh ? this.#fresh : this.#likely

    const unlikelyCount = [...fetching].filter((replica) => !this.#isLikely(replica)).length
    const mayTryUnlikely = queue.length === 0 || unlikelyCount < Math.floor(this.slots / 2)
    if (mayTryUnlikely && this.#unlikely.length > 0) return this.#unlikely.splice(-1)

    return this.#batchFrom(queue)
  }

  #queueOf(replica: Replica): 'likely' | 'unlikely' | 'fresh' {
    if (!this.#isLikely(replica)) return 'unlikely'

    const isFresh = isSmall(replica.pin) && !replica.wasHeld && !replica.pin.proven?.length
    return isFresh ? 'fresh' : 'likely'
  }

  /** Takes small replicas from the end of a queue, up to the limits of a batch, or else its last replica alone. */
  #batchFrom(queue: Replica[]): Replica[] {
    const batch: Replica[] = []
    let bytes = 0
    while (queue.length > 0) {
      const next = queue.at(-1)!
      if (!this.#isBatched(next)) break

      bytes += next.sizeBytes
      if (batch.length === smallPins.batchPinsMax || bytes > smallPins.batchBytesMax) break
      batch.push(queue.pop()!)
    }

    return batch.length > 0 ? batch : queue.splice(-1)
  }

  #isBatched(replica: Replica): boolean {
    if (isStrangersCopy(replica)) return false

    const { isAlone: hasFailedInBatch, why: lastFailure } = this.#deps.stateOf(replica)

    // Do not batch private pins: a batch asks the same peers for all its roots, and private blocks come from other
    // peers than plain ones.
    if (!isSmall(replica.pin) || isPrivateBlock(replica.cid)) return false

    // A replica that was complete once, or that has failed, is fetched on its own.
    return !replica.wasHeld && !hasFailedInBatch && lastFailure === undefined
  }

  #isLikely(replica: Replica): boolean {
    const { failures, from } = this.#deps.stateOf(replica)
    return failures === 0 && (from.length === 0 || from.some(this.#deps.seesPeer))
  }
}
