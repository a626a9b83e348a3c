// Paths that were followed before. What is below a CID never changes, and finding one name among the thousands of a large folder costs
// more than all else that a small file does.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader } from '../../core/ports.ts'
import { formatRef, type Ref } from '../../core/ref.ts'
import { contentOf } from '../../content/files/read/list.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'

export class Ways {
  readonly #known = new Lru<string, CID[]>(limits.gatewayWaysMax)

  /** Throws as `resolvePath` does. */
  async resolve({ content, signal }: Abortable & { content: BlockReader }, ref: Ref): Promise<Resolved> {
    const name = formatRef(ref)
    const isKept = ref.path.length > 0 && name.length <= limits.gatewayWayCharactersMax
    const way = isKept ? this.#known.get(name) : undefined
    const cid = way?.at(-1)
    if (!way || !cid) {
      const found = await resolvePath(content, ref, { signal })
      if (isKept) this.#known.set(name, found.way)
      return found
    }
    const block = await content.get(cid, { signal })
    return { cid, block, way, ...contentOf(unixfsOf(block)) }
  }
}
