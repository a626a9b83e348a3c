// Decides which blocks the holder of a ticket, a *guest*, may have: those below one root. The DAG is walked only as far
// as the requests need, so a guest that fetches a few changes causes little work. What else the store has never enters
// the decision.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { textOf } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'

/** It includes the codec, so that a guest cannot have a file's bytes read as a node with links. */
const keyOf = ({ code, multihash }: CID): string => `${code} ${textOf(multihash.bytes)}`

export class HolderBlocks {
  readonly #clock: Clock
  readonly #reachableKeys = new Set<string>()
  /** The reachable nodes whose links have not been read. */
  readonly #unreadNodes = new Map<string, CID>()

  constructor(clock: Clock, root: CID) {
    this.#clock = clock
    this.#add(root)
  }

  /** Conclusive only for CIDs that were passed to `decide`. */
  readonly has = (cid: CID): boolean => this.#reachableKeys.has(keyOf(cid))

  async decide(reader: BlockReader, cids: readonly CID[], options: Abortable): Promise<void> {
    const breaks = new Breaks(this.#clock)
    const read = async (node: CID): Promise<void> => {
      await breaks.due(options)
      const links = isLeaf(reader, node) ? [] : linksOf(await reader.get(node, options))
      for (const link of links) this.#add(link)
      this.#unreadNodes.delete(keyOf(node))
    }

    for (const cid of cids) {
      // Read nodes until the CID turns up. This loop also visits the nodes that `read` adds to the map.
      for (const node of this.#unreadNodes.values()) {
        if (this.has(cid)) break
        await read(node)
      }

      // The guest will ask for this node's children next, so read its links now.
      if (this.#unreadNodes.has(keyOf(cid))) await read(cid)
    }
  }

  #add(cid: CID): void {
    const key = keyOf(cid)
    if (this.#reachableKeys.has(key)) return

    this.#reachableKeys.add(key)
    if (cid.code !== codecs.raw) this.#unreadNodes.set(key, cid)
  }
}
