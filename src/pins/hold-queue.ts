// What a holder fetches next: the most endangered first, the smallest of these, and last what it holds and is to check again. It
// takes half a minute to find out that nobody has a content, as when a laptop pinned much and was closed. So what was tried in
// vain, or was pinned by somebody who is away, waits in a queue of its own, in which each has its turn. While there is something
// else to fetch, that queue gets half of the places at most.
import type { PeerId } from '../core/peer.ts'
import type { HeldPin } from './held-pin.ts'

export class HoldQueue {
  /** Contents that are fetched at a time. */
  places: number
  readonly #seesPeer: (peer: PeerId) => boolean
  /** The first of each at the end. */
  #likely: HeldPin[] = []
  #unlikely: HeldPin[] = []

  constructor({ places, seesPeer }: { places: number; seesPeer: (peer: PeerId) => boolean }) {
    this.places = places
    this.#seesPeer = seesPeer
  }

  get isEmpty(): boolean {
    return this.#likely.length + this.#unlikely.length === 0
  }

  /** Replaces all that waited. */
  fill({ missing, toRecheck }: { missing: readonly HeldPin[]; toRecheck: readonly HeldPin[] }): void {
    const { likely = [], unlikely = [] } = Object.groupBy(missing, (held) =>
      this.#isLikely(held) ? 'likely' : 'unlikely',
    )
    likely.sort((a, b) => b.others - a.others || b.sizeBytes - a.sizeBytes || (a.key < b.key ? 1 : -1))
    unlikely.sort((a, b) => b.retryAtMs - a.retryAtMs || (a.key < b.key ? 1 : -1))
    this.#likely = [...toRecheck, ...likely]
    this.#unlikely = unlikely
  }

  /** Takes out what is to be fetched beside what is being fetched. */
  next(fetching: Iterable<HeldPin>): HeldPin | undefined {
    const unlikely = [...fetching].filter((held) => !this.#isLikely(held)).length
    const mayTry = this.#likely.length === 0 || unlikely < Math.floor(this.places / 2)
    return (mayTry ? this.#unlikely.pop() : undefined) ?? this.#likely.pop()
  }

  /** Somebody who may have it is here, and it has not been tried in vain. */
  #isLikely({ failures, from }: HeldPin): boolean {
    return failures === 0 && (from.length === 0 || from.some(this.#seesPeer))
  }
}
