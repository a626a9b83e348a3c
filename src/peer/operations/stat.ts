// `stat`: the type and size of content, and whether this machine has all of it. It fetches only the blocks on the path.
import type { CID } from 'multiformats/cid'
import type { Stat, StatOptions } from '../../api/content.ts'
import { incompleteFiles } from '../../content/files/read/incomplete.ts'
import { declaredSizeOf } from '../../content/files/read/list.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { BlockStore } from '../../core/ports.ts'
import type { Reading } from '../ground/reading/reading.ts'

export function stat(reading: Reading, readable: BlockStore, ref: string, options: StatOptions): Promise<Stat> {
  return reading.run(ref, 'ls', options, async (content, resolved, signal) => {
    const { cid, block, type, sizeBytes } = await resolvePath(content, resolved, { signal })

    const reader = resolved.space?.store.readable ?? readable
    const absent = async (blocks: readonly CID[]): Promise<CID[]> => blocks.filter((block) => !reader.has(block))
    const incomplete = await Array.fromAsync(incompleteFiles({ reader, absent }, [{ cid }], { signal }))

    const declared = type === 'directory' && { declaredSize: declaredSizeOf(block) }
    return { cid: cid.toString(), type, size: sizeBytes ?? null, ...declared, local: incomplete.length === 0 }
  })
}
