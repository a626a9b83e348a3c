// Remembers the blocks below which everything is in the store, so that a new root over an old DAG costs only what is new
// in it. The marks are in memory, and the latest are kept. They stay true because a lost block ends them all, and a
// collection keeps those that fetches rely on, and drops the others unless a root keeps their whole DAG.
import type { CID } from 'multiformats/cid'
import { bytesOfText } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, KnownDags, Shortcuts } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'
import type { Marking } from './marking.ts'

interface Mark {
  isHeld: boolean
  isLeaf: boolean
  above?: CID | undefined
}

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

  shortcuts({ isHeld }: { isHeld: boolean }): Shortcuts {
    // After `forget`, this fetch marks only the discarded cache.
    const marks = this.#marks
    const relied: Reliance[] = []
    const visited = { nodes: [] as string[], leaves: [] as string[] }
    const first: CID[] = []
    this.#fetches.add(relied)

    const skips = (cid: CID): boolean => {
      if (this.has(cid, { isHeld })) {
        relied.push({ cid, isHeld })
        this.#unmarked?.push({ cid, isHeld })
        return true
      }

      if (first.length < limits.rememberedFromBlocks) first.push(cid)
      const keys = cid.code === codecs.raw ? visited.leaves : visited.nodes
      if (keys.length < limits.blocksRememberedMax / 4) keys.push(keyOfNode(cid))
      return false
    }

    const markAll = (keys: string[], { isLeaf }: { isLeaf: boolean }): void => {
      for (const key of keys.reverse()) {
        const wasHeld = marks.peek(key)?.isHeld === true
        marks.set(key, { isHeld: isHeld || wasHeld, isLeaf })
      }
    }

    const done = (roots: readonly CID[]): void => {
      if (relied.length === 0 && this.#isCheap(first)) return

      // The blocks nearest to the root come last, so that they stay longest.
      markAll(visited.leaves, { isLeaf: true })
      markAll(visited.nodes, { isLeaf: false })

      // With a single held root, the DAGs that were left out are known to be below it.
      const [root, another] = roots
      if (!isHeld || another) return
      for (const { cid } of relied) {
        const mark = marks.peek(keyOfNode(cid))
        if (mark && !cid.equals(root)) mark.above = root
      }
    }

    return {
      get wereTaken() {
        return relied.length > 0
      },
      skips,
      done,
      [Symbol.dispose]: () => void this.#fetches.delete(relied),
    }
  }

  /** So few and small blocks are simply read again, which also finds damage sooner. */
  #isCheap(blocks: readonly CID[]): boolean {
    const sizeBytes = blocks.reduce((sum, cid) => sum + (this.#store.sizeOf(cid) ?? 0), 0)
    return blocks.length < limits.rememberedFromBlocks && sizeBytes <= limits.smallPinBytesMax
  }

  /** Call when a collection begins, without a pause after raising the generation. */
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

  /** Call before the sweep, without a pause after `takeRelied` has returned nothing. */
  retain(marking: Pick<Marking, 'keepsWhole'>): void {
    this.#unmarked = undefined

    for (const [key, mark] of this.#marks) {
      const multihash = bytesOfText(key.slice(key.indexOf(' ') + 1))
      const kept = marking.keepsWhole(multihash, mark)
      if (!kept) this.#marks.delete(key)
      else mark.isHeld &&= kept === 'held'
    }
  }
}
