// Decides what a peer in the open network may serve if its store also has a cluster's content (see open-network.ts):
// only the pins that were never the cluster's. It keeps a list of allowed blocks. A list of forbidden ones could not be
// built, because no root leads to the cluster's cached or removed blocks.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { type CountingLog, logged } from '../../base/failures.ts'
import { isClusterPin } from '../../content/pins/pin.ts'
import type { Store } from '../../content/store/open.ts'
import type { LinksOf } from '../../core/ports.ts'
import { isLeaf } from '../../core/walk.ts'
import type { Announcer } from '../../network/routing/announcer.ts'
import { NodeError } from '../home/errors.ts'
import { clusterTables } from '../home/tables.ts'

interface PublicPinsDeps {
  store: Pick<Store, 'get' | 'pins' | 'table'>
  linksOf: LinksOf
  log: CountingLog
}

export function notPublic(cid: CID): NodeError {
  const why = "this home directory has a cluster's content, so only pins added in the open network are announced"
  return new NodeError('NOT_PROVIDED', `${cid} is not public: ${why}`)
}

export class PublicPins {
  readonly #deps: PublicPinsDeps
  /** By multihash. The blocks of a removed pin stay public until they are collected, as on any open peer. */
  readonly #blocks = new Set<string>()

  constructor(deps: PublicPinsDeps) {
    this.#deps = deps
  }

  readonly hasBlock = (cid: CID): boolean => this.#blocks.has(textOf(cid.multihash.bytes))

  /** Whether the value of an IPNS record names only public content. */
  readonly hasPath = (path: string): boolean => {
    const [, namespace, root = ''] = path.split('/')

    return namespace !== 'ipfs' || this.isPublic(CID.parse(root))
  }

  /** Limits an announcer to the public pins. Every pin passes it when it is added, and at each start. */
  guard(announcer: Announcer): Announcer {
    const announce: Announcer['announce'] = async (root, options = {}) => {
      if (!this.isPublic(root)) return

      await this.#allowBlocksOf(root, options)
      await announcer.announce(root, options)
    }

    const provide: Announcer['provide'] = async (cid, options) => {
      if (this.isPublic(cid)) await this.#allowBlocksOf(cid, options ?? {})
      if (!this.hasBlock(cid)) throw notPublic(cid)

      await announcer.provide(cid, options)
    }

    return { ...announcer, announce, provide }
  }

  isPublic(root: CID): boolean {
    const { store } = this.#deps

    return store.pins.get(root) !== undefined && !isClusterPin(store.table(clusterTables.pins), root)
  }

  async #allowBlocksOf(root: CID, { signal }: Abortable): Promise<void> {
    const { store, linksOf, log } = this.#deps
    const toVisit = [root]

    for (let cid = toVisit.pop(); cid; cid = toVisit.pop()) {
      signal?.throwIfAborted()
      if (this.hasBlock(cid)) continue

      if (!isLeaf(store, cid)) {
        const block = await store.get(cid).catch(logged(log, 'read a public pin', signal))
        if (!block) continue

        for (const link of linksOf(block)) toVisit.push(link)
      }

      this.#blocks.add(textOf(cid.multihash.bytes))
    }
  }
}
