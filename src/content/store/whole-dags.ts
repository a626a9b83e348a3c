// Remembers which DAGs are completely in the store, so that fetching a new root over an old DAG costs only what is new
// in it. An *entry* for a block says that everything below it is stored. Only the latest entries are kept, in memory.
// A DAG is *held* if it was also verified, and counts as a copy that this machine keeps for the cluster.
//
// A lost block clears all entries (`forget`). A garbage collection keeps them true in three steps:
// 1. `beginCollection` starts to list the DAGs that running fetches have skipped, and so rely on.
// 2. The collection calls `takeRelied` and keeps those DAGs, until no more are returned.
// 3. `retain` drops the entries of all DAGs that the collection does not keep completely.
import type { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, KnownDags, Shortcuts } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'
import type { MarkPhase } from './mark-phase.ts'
import { type Entry, type Reliance, TrackedFetch } from './tracked-fetch.ts'

export class WholeDags implements KnownDags {
  readonly #store: Pick<BlockStore, 'sizeOf'>
  #entries = new Lru<string, Entry>(limits.blocksRememberedMax)
  readonly #openFetches = new Set<TrackedFetch>()
  /** During a garbage collection, the skipped DAGs that `takeRelied` has not returned yet. */
  #newlyRelied: Reliance[] | undefined

  constructor(store: Pick<BlockStore, 'sizeOf'>) {
    this.#store = store
  }

  has(cid: CID, { isHeld }: { isHeld: boolean }): boolean {
    const entry = this.#entries.get(keyOfNode(cid))
    if (!entry) return false
    return isHeld ? entry.isHeld : true
  }

  /** A held root that is known to contain this DAG. While that root is kept, releasing the DAG frees nothing. */
  above(cid: CID): CID | undefined {
    return this.#entries.peek(keyOfNode(cid))?.above
  }

  forget(): void {
    this.#entries = new Lru(limits.blocksRememberedMax)
  }

  /**
   * Tracks one fetch. The fetch asks `skips` for each block that it reaches. If it completes, it calls `done`, which
   * adds entries for the blocks that it visited.
   */
  shortcuts({ isHeld }: { isHeld: boolean }): Shortcuts {
    // The fetch keeps the present cache. If `forget` replaces that meanwhile, the fetch's entries are discarded with
    // it.
    const fetch = new TrackedFetch(this.#store, this.#entries, { isHeld })
    this.#openFetches.add(fetch)

    return {
      get wereTaken() {
        return fetch.skippedDags.length > 0
      },
      skips: (cid, depth = 0) => this.#skips(fetch, cid, depth),
      done: (roots) => fetch.rememberVisited(roots),
      [Symbol.dispose]: () => {
        this.#openFetches.delete(fetch)
      },
    }
  }

  /** Makes garbage collection keep whatever is stored of a DAG, until the result is disposed of. It reads nothing. */
  keep(cid: CID): Disposable {
    const fetch = new TrackedFetch(this.#store, this.#entries, { isHeld: false })
    this.#openFetches.add(fetch)
    this.#relyOn(fetch, cid)

    return { [Symbol.dispose]: () => void this.#openFetches.delete(fetch) }
  }

  #skips(fetch: TrackedFetch, cid: CID, depth: number): boolean {
    const { isHeld } = fetch
    if (!this.has(cid, { isHeld })) {
      fetch.visit(cid, depth)
      return false
    }

    this.#relyOn(fetch, cid)
    return true
  }

  #relyOn({ skippedDags, isHeld }: TrackedFetch, cid: CID): void {
    skippedDags.push({ cid, isHeld })
    this.#newlyRelied?.push({ cid, isHeld })
  }

  /**
   * A collection begins by raising the catalog's generation, so that it keeps the blocks stored from then on. Call this
   * next, with no `await` in between.
   */
  beginCollection(): Disposable {
    this.#newlyRelied = [...this.#openFetches].flatMap(({ skippedDags }) => skippedDags)

    return {
      [Symbol.dispose]: () => {
        this.#newlyRelied = undefined
      },
    }
  }

  /** The DAGs that fetches have begun to rely on since the last call. The collection must keep them. */
  takeRelied(): Reliance[] {
    return this.#newlyRelied?.splice(0) ?? []
  }

  /** Drops the entries of DAGs that may lose blocks. Call it directly after `takeRelied` has returned nothing. */
  retain(marking: Pick<MarkPhase, 'keepsWhole'>): void {
    this.#newlyRelied = undefined

    for (const [key, entry] of this.#entries) {
      const keptAs = marking.keepsWhole(key, entry)
      const mayLoseBlocks = !keptAs
      if (mayLoseBlocks) this.#entries.delete(key)
      else entry.isHeld &&= keptAs === 'held'
    }
  }
}
