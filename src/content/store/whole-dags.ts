// Remembers which DAGs are completely in the store, so that fetching a new root over an old DAG costs only what is new
// in it. A *mark* on a block says that everything below it is stored. Only the latest marks are kept, in memory.
//
// Three rules keep the marks true. A lost block clears them all. A garbage collection keeps the DAGs that running
// fetches have skipped. It drops every other mark, unless a root keeps that whole DAG.
import type { CID } from 'multiformats/cid'
import { bytesOfText } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, KnownDags, Shortcuts } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'
import type { Marking } from './marking.ts'

interface Mark {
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

export class WholeDags implements KnownDags {
  readonly #store: Pick<BlockStore, 'sizeOf'>
  #marks = new Lru<string, Mark>(limits.blocksRememberedMax)
  /** For each open fetch, the DAGs that it has left out. */
  readonly #fetches = new Set<Reliance[]>()
  /** While a collection is marking, the reliances that it has yet to mark. */
  #unmarked: Reliance[] | undefined

  constructor(store: Pick<BlockStore, 'sizeOf'>) {
    this.#store = store
  }

  has(cid: CID, { isHeld }: { isHeld: boolean }): boolean {
    const mark = this.#marks.get(keyOfNode(cid))
    return mark !== undefined && (mark.isHeld || !isHeld)
  }

  above(cid: CID): CID | undefined {
    return this.#marks.peek(keyOfNode(cid))?.above
  }

  forget(): void {
    this.#marks = new Lru(limits.blocksRememberedMax)
  }

  /**
   * Tracks one fetch. The fetch asks `skips` for each block that it reaches. If it completes, it calls `done`, which
   * marks the blocks that it visited.
   */
  shortcuts({ isHeld }: { isHeld: boolean }): Shortcuts {
    // After `forget`, this fetch marks only the discarded cache.
    const fetch = new TrackedFetch(this.#store, this.#marks, { isHeld })
    const { skippedDags } = fetch
    this.#fetches.add(skippedDags)

    return {
      get wereTaken() {
        return skippedDags.length > 0
      },
      skips: (cid) => this.#skips(fetch, cid),
      done: (roots) => fetch.markVisited(roots),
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
    this.#unmarked?.push({ cid, isHeld })
    return true
  }

  /** Call when a collection begins, with no `await` between raising the catalog's generation and this call. */
  beginCollection(): Disposable {
    this.#unmarked = [...this.#fetches].flat()

    return {
      [Symbol.dispose]: () => {
        this.#unmarked = undefined
      },
    }
  }

  /** The DAGs that fetches have begun to rely on since the last call. The collection must keep them. */
  takeRelied(): Reliance[] {
    return this.#unmarked?.splice(0) ?? []
  }

  /** Drops the marks that the sweep may invalidate. Call it directly after `takeRelied` has returned nothing. */
  retain(marking: Pick<Marking, 'keepsWhole'>): void {
    this.#unmarked = undefined

    for (const [key, mark] of this.#marks) {
      // A key is the codec, a space and the multihash.
      const multihash = bytesOfText(key.slice(key.indexOf(' ') + 1))
      const kept = marking.keepsWhole(multihash, mark)
      if (!kept) this.#marks.delete(key)
      else mark.isHeld &&= kept === 'held'
    }
  }
}

/** The blocks that one fetch has visited or skipped. */
class TrackedFetch {
  /** True if the fetched content is held for the cluster. */
  readonly isHeld: boolean
  readonly skippedDags: Reliance[] = []
  readonly #store: Pick<BlockStore, 'sizeOf'>
  readonly #marks: Lru<string, Mark>
  readonly #visitedNodes: string[] = []
  readonly #visitedLeaves: string[] = []
  /** The first few blocks are enough to tell whether the DAG is too small to be worth marking. */
  readonly #firstVisited: CID[] = []

  constructor(store: Pick<BlockStore, 'sizeOf'>, marks: Lru<string, Mark>, { isHeld }: { isHeld: boolean }) {
    this.#store = store
    this.#marks = marks
    this.isHeld = isHeld
  }

  visit(cid: CID): void {
    if (this.#firstVisited.length < limits.rememberedFromBlocks) this.#firstVisited.push(cid)

    const keys = cid.code === codecs.raw ? this.#visitedLeaves : this.#visitedNodes
    if (keys.length < limits.blocksRememberedMax / 4) keys.push(keyOfNode(cid))
  }

  /** Call when the fetch of `roots` has completed. */
  markVisited(roots: readonly CID[]): void {
    if (this.skippedDags.length === 0 && this.#isCheap()) return

    // The blocks nearest to the root come last, so that they stay longest.
    this.#markAll(this.#visitedLeaves, { isLeaf: true })
    this.#markAll(this.#visitedNodes, { isLeaf: false })

    // With a single held root, the DAGs that were skipped are known to be below it.
    const [root, secondRoot] = roots
    if (!this.isHeld || secondRoot) return
    for (const { cid } of this.skippedDags) {
      const mark = this.#marks.peek(keyOfNode(cid))
      if (mark && !cid.equals(root)) mark.above = root
    }
  }

  #markAll(keys: string[], { isLeaf }: { isLeaf: boolean }): void {
    for (const key of keys.reverse()) {
      const wasHeld = this.#marks.peek(key)?.isHeld === true
      this.#marks.set(key, { isHeld: this.isHeld || wasHeld, isLeaf })
    }
  }

  /** True if the blocks are so few and small that a later fetch should read them again, and so find damage sooner. */
  #isCheap(): boolean {
    const blocks = this.#firstVisited
    const sizeBytes = blocks.reduce((sum, cid) => sum + (this.#store.sizeOf(cid) ?? 0), 0)
    return blocks.length < limits.rememberedFromBlocks && sizeBytes <= limits.smallPinBytesMax
  }
}
