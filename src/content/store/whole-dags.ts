// Remembers which DAGs are completely in the store, so that fetching a new root over an old DAG costs only what is new
// in it. An *entry* for a block says that everything below it is stored. Only the latest entries are kept, in memory.
// A DAG is *held* if it was also verified, and counts as a copy that this machine keeps for the cluster.
//
// A lost block clears all entries (`forget`). A garbage collection keeps them true in three steps:
// 1. `beginCollection` starts to list the DAGs that running fetches have skipped, and so rely on.
// 2. The collection calls `takeRelied` and keeps those DAGs, until no more are returned.
// 3. `retain` drops the entries of all DAGs that the collection does not keep completely.
import type { CID } from 'multiformats/cid'
import { bytesOfText } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, KnownDags, Shortcuts } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'
import type { Marking } from './marking.ts'

interface Entry {
  /** True if the whole DAG also counts as held for the cluster. */
  isHeld: boolean
  isLeaf: boolean
  /** A held root that is known to contain this DAG. */
  above?: CID | undefined
}

/** A DAG that a fetch has skipped, and that must therefore stay in the store. */
interface Reliance {
  cid: CID
  isHeld: boolean
}

/** One fetch remembers at most this many nodes and as many leaves, so that it fills at most half of the cache. */
const visitedPerKindMax = limits.blocksRememberedMax / 4

export class WholeDags implements KnownDags {
  readonly #store: Pick<BlockStore, 'sizeOf'>
  #entries = new Lru<string, Entry>(limits.blocksRememberedMax)
  /** For each open fetch, the DAGs that it has left out. */
  readonly #fetches = new Set<Reliance[]>()
  /** During a garbage collection, the skipped DAGs that `takeRelied` has not returned yet. */
  #untaken: Reliance[] | undefined

  constructor(store: Pick<BlockStore, 'sizeOf'>) {
    this.#store = store
  }

  has(cid: CID, { isHeld }: { isHeld: boolean }): boolean {
    const entry = this.#entries.get(keyOfNode(cid))
    if (!entry) return false
    return isHeld ? entry.isHeld : true
  }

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
    const { skippedDags } = fetch
    this.#fetches.add(skippedDags)

    return {
      get wereTaken() {
        return skippedDags.length > 0
      },
      skips: (cid) => this.#skips(fetch, cid),
      done: (roots) => fetch.rememberVisited(roots),
      [Symbol.dispose]: () => {
        this.#fetches.delete(skippedDags)
      },
    }
  }

  #skips(fetch: TrackedFetch, cid: CID): boolean {
    const { isHeld } = fetch
    if (!this.has(cid, { isHeld })) {
      fetch.visit(cid)
      return false
    }

    fetch.skippedDags.push({ cid, isHeld })
    this.#untaken?.push({ cid, isHeld })
    return true
  }

  /** Call when a collection begins, with no `await` between raising the catalog's generation and this call. */
  beginCollection(): Disposable {
    this.#untaken = [...this.#fetches].flat()

    return {
      [Symbol.dispose]: () => {
        this.#untaken = undefined
      },
    }
  }

  /** The DAGs that fetches have begun to rely on since the last call. The collection must keep them. */
  takeRelied(): Reliance[] {
    return this.#untaken?.splice(0) ?? []
  }

  /** Drops the entries of DAGs that may lose blocks. Call it directly after `takeRelied` has returned nothing. */
  retain(marking: Pick<Marking, 'keepsWhole'>): void {
    this.#untaken = undefined

    for (const [key, entry] of this.#entries) {
      // A key is the codec, a space and the multihash.
      const multihash = bytesOfText(key.slice(key.indexOf(' ') + 1))
      const kept = marking.keepsWhole(multihash, entry)
      if (!kept) this.#entries.delete(key)
      else if (kept !== 'held') entry.isHeld = false
    }
  }
}

/** The blocks that one fetch has visited or skipped. */
class TrackedFetch {
  /** True if the fetched content is held for the cluster. */
  readonly isHeld: boolean
  readonly skippedDags: Reliance[] = []
  readonly #store: Pick<BlockStore, 'sizeOf'>
  readonly #entries: Lru<string, Entry>
  readonly #visitedNodes: string[] = []
  readonly #visitedLeaves: string[] = []
  /** The first few blocks are enough to tell whether the DAG is too small to be worth remembering. */
  readonly #firstVisited: CID[] = []

  constructor(store: Pick<BlockStore, 'sizeOf'>, entries: Lru<string, Entry>, { isHeld }: { isHeld: boolean }) {
    this.#store = store
    this.#entries = entries
    this.isHeld = isHeld
  }

  visit(cid: CID): void {
    if (this.#firstVisited.length < limits.rememberedFromBlocks) this.#firstVisited.push(cid)

    const keys = cid.code === codecs.raw ? this.#visitedLeaves : this.#visitedNodes
    if (keys.length < visitedPerKindMax) keys.push(keyOfNode(cid))
  }

  /** Call when the fetch of `roots` has completed. */
  rememberVisited(roots: readonly CID[]): void {
    if (this.skippedDags.length === 0 && this.#isCheap()) return

    // The blocks nearest to the root come last, so that they stay longest.
    this.#rememberAll(this.#visitedLeaves, { isLeaf: true })
    this.#rememberAll(this.#visitedNodes, { isLeaf: false })

    // With a single held root, the DAGs that were skipped are known to be below it.
    const [root, secondRoot] = roots
    if (!this.isHeld || secondRoot) return
    for (const { cid } of this.skippedDags) {
      const entry = this.#entries.peek(keyOfNode(cid))
      if (entry && !cid.equals(root)) entry.above = root
    }
  }

  #rememberAll(keys: string[], { isLeaf }: { isLeaf: boolean }): void {
    for (const key of keys.reverse()) {
      const wasHeld = this.#entries.peek(key)?.isHeld === true
      this.#entries.set(key, { isHeld: this.isHeld || wasHeld, isLeaf })
    }
  }

  /** True if the blocks are so few and small that a later fetch should read them again, and so find damage sooner. */
  #isCheap(): boolean {
    const blocks = this.#firstVisited
    const sizeBytes = blocks.reduce((sum, cid) => sum + (this.#store.sizeOf(cid) ?? 0), 0)
    return blocks.length < limits.rememberedFromBlocks && sizeBytes <= limits.smallPinBytesMax
  }
}
