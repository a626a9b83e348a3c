// Notes which blocks one fetch visits or skips. When it completes, the visited ones become entries of whole-dags.ts.
import type { CID } from 'multiformats/cid'
import type { Lru } from '../../base/lru.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'

export interface Entry {
  /** True if the whole DAG also counts as held for the cluster. */
  isHeld: boolean
  isLeaf: boolean
  /** A held root that is known to contain this DAG. */
  above?: CID | undefined
}

/** A DAG that a fetch has skipped, and that must therefore stay in the store. */
export interface Reliance {
  cid: CID
  isHeld: boolean
}

/** One fetch remembers at most this many nodes and as many leaves, so that it fills at most half of the cache. */
const visitedPerKindMax = limits.blocksRememberedMax / 4

/**
 * Of the blocks that are added, keeps those nearest to the root. A walk is depth first, so its first blocks would cover
 * only one corner of a large tree, and the next change elsewhere would have to walk the rest again.
 */
class NearestBlocks {
  /** The last list is never empty. */
  readonly #keysByDepth: string[][] = []
  #count = 0

  add(cid: CID, depth: number): void {
    const byDepth = this.#keysByDepth
    const isFull = this.#count === visitedPerKindMax
    if (isFull && depth >= byDepth.length - 1) return

    while (byDepth.length <= depth) byDepth.push([])
    byDepth[depth]!.push(keyOfNode(cid))

    if (isFull) this.#dropDeepest()
    else this.#count++
  }

  /** The keys of the blocks, the deepest first. */
  keys(): string[] {
    return this.#keysByDepth.flat().reverse()
  }

  #dropDeepest(): void {
    const byDepth = this.#keysByDepth
    byDepth.at(-1)!.pop()
    while (byDepth.at(-1)!.length === 0) byDepth.pop()
  }
}

/** The blocks that one fetch has visited or skipped. */
export class TrackedFetch {
  /** True if the fetched content is held for the cluster. */
  readonly isHeld: boolean
  readonly skippedDags: Reliance[] = []
  readonly #store: Pick<BlockStore, 'sizeOf'>
  readonly #entries: Lru<string, Entry>
  readonly #visitedNodes = new NearestBlocks()
  readonly #visitedLeaves = new NearestBlocks()
  /** The first few blocks are enough to tell whether the DAG is too small to be worth remembering. */
  readonly #firstVisited: CID[] = []

  constructor(store: Pick<BlockStore, 'sizeOf'>, entries: Lru<string, Entry>, { isHeld }: { isHeld: boolean }) {
    this.#store = store
    this.#entries = entries
    this.isHeld = isHeld
  }

  visit(cid: CID, depth: number): void {
    if (this.#firstVisited.length < limits.rememberedFromBlocks) this.#firstVisited.push(cid)

    const visited = cid.code === codecs.raw ? this.#visitedLeaves : this.#visitedNodes
    visited.add(cid, depth)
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

  #rememberAll(visited: NearestBlocks, { isLeaf }: { isLeaf: boolean }): void {
    for (const key of visited.keys()) {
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
