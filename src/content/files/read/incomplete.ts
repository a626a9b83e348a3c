// Finds the files that have an unavailable block. The caller supplies the check for absent blocks. Raw leaves and
// absent blocks are never read, so the search does not wait for a block that cannot be fetched.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { eachOf } from '../../../base/parallel.ts'
import { codecs, impliedBytes } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { linksOf } from '../unixfs/links.ts'
import { Seen } from './dag.ts'

export interface IncompleteDeps {
  reader: BlockReader
  /** Returns the CIDs whose blocks are absent. They must be the given objects, since they are compared by identity. */
  absent: (blocks: readonly CID[]) => Promise<readonly CID[]>
}

const filesAtOnce = 1_000
const nodesAtOnce = 32

export async function* incompleteFiles<T extends { cid: CID }>(
  deps: IncompleteDeps,
  files: AsyncIterable<T> | Iterable<T>,
  options: Abortable = {},
): AsyncGenerator<T> {
  let batch: T[] = []
  for await (const file of files) {
    batch.push(file)
    if (batch.length < filesAtOnce) continue

    yield* await incompleteAmong(deps, batch, options)
    batch = []
  }
  yield* await incompleteAmong(deps, batch, options)
}

async function incompleteAmong<T extends { cid: CID }>(
  { reader, absent }: IncompleteDeps,
  files: readonly T[],
  options: Abortable,
): Promise<T[]> {
  const broken = new Set<T>()
  const seen = new Map<T, Seen>()
  let level = files.map((file) => ({ file, cid: file.cid }))

  while (level.length > 0) {
    const needed = level.map(({ cid }) => cid).filter((cid) => !impliedBytes(cid))
    const gone = new Set(await absent(needed))
    for (const { file, cid } of level) if (gone.has(cid)) broken.add(file)

    const nodes = level.filter(({ file, cid }) => cid.code !== codecs.raw && !broken.has(file))
    level = []
    await eachOf(nodes, nodesAtOnce, async ({ file, cid }) => {
      const block = await reader.get(cid, options).catch(() => options.signal?.throwIfAborted())
      if (!block) {
        broken.add(file)
        return
      }

      const seenInFile = seen.get(file) ?? new Seen()
      seen.set(file, seenInFile)
      for (const link of linksOf(block)) {
        if (link.code === codecs.raw || seenInFile.add(link)) level.push({ file, cid: link })
      }
    })
  }

  return files.filter((file) => broken.has(file))
}
