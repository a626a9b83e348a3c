// The links of a DAG that a fetch has found and not followed yet. Depth first, so that it stays short; a node is given once
// however often it is linked, a leaf each time. It knows nothing of what is here or elsewhere.
import type { CID } from 'multiformats/cid'
import { type Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { LinksOf } from '../../core/ports.ts'
import { ExchangeError } from './errors.ts'

export class Frontier {
  readonly #linksOf: LinksOf
  readonly #seen = new Set<string>()
  /** The deepest level last, each in reverse so that the next is at the end. */
  readonly #levels: CID[][]
  #waiting: number

  constructor(roots: readonly CID[], { linksOf }: { linksOf: LinksOf }) {
    this.#linksOf = linksOf
    this.#levels = [roots.toReversed()]
    this.#waiting = roots.length
  }

  /** A node is here: what it links to is to be followed next. */
  expand(node: Block): void {
    const links = this.#linksOf(node)
    this.#waiting += links.length
    this.#levels.push(links.reverse())
  }

  /** The next to follow; undefined if there is none until another node is here. Throws PEER_BROKEN for a DAG without end. */
  next(): CID | undefined {
    for (;;) {
      while (this.#levels.at(-1)?.length === 0) this.#levels.pop()
      const cid = this.#levels.at(-1)?.pop()
      if (cid) this.#waiting--
      if (!cid || cid.code === codecs.raw) return cid
      // Nodes that come side by side are a level each too, so many levels alone are no reason.
      if (this.#levels.length > limits.dagDepthMax && this.#waiting > limits.walkItemsMax)
        throw new ExchangeError(
          'PEER_BROKEN',
          `the DAG above ${cid} has more than ${limits.walkItemsMax} links to follow at one time`,
        )
      const name = cid.toString()
      if (this.#seen.has(name)) continue
      this.#seen.add(name)
      return cid
    }
  }
}
