// A cache of resolved paths. Content below a CID is immutable, so entries never go stale. Looking up a name in a
// directory of thousands costs more than all other work of serving a small file.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import { contentOf } from '../../content/files/read/list.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import type { BlockReader } from '../../core/ports.ts'
import { formatRef, type Ref } from '../../core/ref.ts'
import { gatewayLimits } from './limits.ts'

export class PathCache {
  /** For each path its `way`: the CIDs from the root down to the target. */
  readonly #cidsByPath = new Lru<string, CID[]>(gatewayLimits.waysMax)
  readonly #mayServe: (cid: CID) => boolean

  /** An entry is used only while `mayServe` is true for all its blocks. */
  constructor(mayServe: (cid: CID) => boolean = () => true) {
    this.#mayServe = mayServe
  }

  /** Throws as `resolvePath` does. */
  async resolve({ content, signal }: Abortable & { content: BlockReader }, ref: Ref): Promise<Resolved> {
    const name = formatRef(ref)
    const isCacheable = ref.path.length > 0 && name.length <= gatewayLimits.wayCharactersMax

    const way = isCacheable ? this.#cidsByPath.get(name) : undefined
    const cid = way?.at(-1)
    if (!way || !cid || !way.every(this.#mayServe)) {
      const found = await resolvePath(content, ref, { signal })
      if (isCacheable) this.#cidsByPath.set(name, found.way.map(detached))
      return found
    }

    const block = await content.get(cid, { signal })
    return { cid, block, way, ...contentOf(unixfsOf(block)) }
  }
}

/** A link is a view of its directory's block, which the cache would otherwise keep once for each path. */
function detached(cid: CID): CID {
  return CID.decode(Uint8Array.from(cid.bytes))
}
