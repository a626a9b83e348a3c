// The links of a DAG that a fetch has found but not yet followed. The walk is depth first, which keeps the frontier
// small. An inner node is returned once however often it is linked, a raw leaf every time. It does no I/O.
import type { CID } from 'multiformats/cid'
import { type Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { LinksOf } from '../../core/ports.ts'
import { keyOfNode } from '../../core/walk.ts'
import { ExchangeError } from './errors.ts'

export class Frontier {
  readonly #linksOf: LinksOf
  /** The depth at which each inner node was first found. */
  readonly #depths = new Map<string, number>()
  /**
   * The remaining links of each expanded node, the latest node last. Each list is reversed, so `pop` gives the next.
   */
  readonly #levels: { links: CID[]; depth: number }[]
  #linkCount: number

  constructor(roots: readonly CID[], { linksOf }: { linksOf: LinksOf }) {
    this.#linksOf = linksOf
    this.#levels = [{ links: roots.toReversed(), depth: 0 }]
    this.#linkCount = roots.length
  }

  /** Adds a node's links, to be followed next. */
  expand(node: Block): void {
    const links = this.#linksOf(node)
    this.#linkCount += links.length
    const depth = (this.#depths.get(keyOfNode(node.cid)) ?? 0) + 1
    this.#levels.push({ links: links.reverse(), depth })
  }

  /** The number of links from a root to the block that `next` has just returned. */
  get depth(): number {
    return this.#levels.at(-1)?.depth ?? 0
  }

  /** The next link, or undefined until another node is expanded. Throws PEER_BROKEN if the frontier grows too large. */
  next(): CID | undefined {
    for (;;) {
      while (this.#levels.at(-1)?.links.length === 0) this.#levels.pop()
      const cid = this.#levels.at(-1)?.links.pop()
      if (!cid) return undefined
      this.#linkCount--
      if (cid.code === codecs.raw) return cid

      // Nodes that are fetched concurrently each add a level too, so the number of levels alone is not an error.
      if (this.#levels.length > limits.dagDepthMax && this.#linkCount > limits.walkItemsMax)
        throw new ExchangeError(
          'PEER_BROKEN',
          `the DAG above ${cid} has more than ${limits.walkItemsMax} links to follow at one time`,
        )

      const key = keyOfNode(cid)
      if (this.#depths.has(key)) continue
      this.#depths.set(key, this.depth)
      return cid
    }
  }
}
