// The order in which a holder fetches: the fewest other copies first, then the smallest, and last the replicas to be checked again.
// Finding out that no member has some content takes half a minute, as when a laptop pinned much and was closed. So replicas that have
// failed, or whose sources are all away, wait in a second queue. It gets at most half of the places while the first has work.
import type { PeerId } from '../../core/peer.ts'
import type { FetchState } from './decide.ts'
import type { Replica } from './holdings.ts'

interface QueueDeps {
  stateOf: (replica: Replica) => FetchState
  seesPeer: (peer: PeerId) => boolean
}

export class FetchQueue {
  /** Replicas that are fetched at a time. */
  places: number
  readonly #deps: QueueDeps
  /** The next of each is at its end. */
  #likely: Replica[] = []
  #unlikely: Replica[] = []

  constructor(deps: QueueDeps, places: number) {
    this.#deps = deps
    this.places = places
  }

  get isEmpty(): boolean {
    return this.#likely.length + this.#unlikely.length === 0
  }

  /** Replaces the contents. */
  fill({ missing, toRecheck }: { missing: readonly Replica[]; toRecheck: readonly Replica[] }): void {
    const { stateOf } = this.#deps
    const { likely = [], unlikely = [] } = Object.groupBy(missing, (one) =>
      this.#isLikely(one) ? 'likely' : 'unlikely',
    )
    const byKey = (a: Replica, b: Replica): number => (a.key < b.key ? 1 : -1)
    likely.sort((a, b) => stateOf(b).others - stateOf(a).others || b.sizeBytes - a.sizeBytes || byKey(a, b))
    this.#likely = [...toRecheck, ...likely]
    this.#unlikely = unlikely.sort((a, b) => stateOf(b).retryAtMs - stateOf(a).retryAtMs || byKey(a, b))
  }

  /** Removes the replica to fetch next, beside those that are being fetched. */
  next(fetching: Iterable<Replica>): Replica | undefined {
    const unlikely = [...fetching].filter((replica) => !this.#isLikely(replica)).length
    const mayTry = this.#likely.length === 0 || unlikely < Math.floor(this.places / 2)
    return (mayTry ? this.#unlikely.pop() : undefined) ?? this.#likely.pop()
  }

  #isLikely(replica: Replica): boolean {
    const { failures, from } = this.#deps.stateOf(replica)
    return failures === 0 && (from.length === 0 || from.some(this.#deps.seesPeer))
  }
}
