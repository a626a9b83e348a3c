// Finds the files that have an unavailable block. The caller supplies the check for absent blocks. Raw leaves and
// absent blocks are never read, so the search does not wait for a block that cannot be fetched.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { eachOf } from '../../../base/parallel.ts'
import { codecs, impliedBytes } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'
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
  const incomplete = new Set<T>()
  const seenByFile = new Map<T, Seen>()
  // Walk the DAGs of all files together, level by level, so that `absent` is called once per level.
  let level = files.map((file) => ({ file, cid: file.cid }))

  while (level.length > 0) {
    const needed = level.map(({ cid }) => cid).filter((cid) => !impliedBytes(cid))
    const absentCids = new Set(await absent(needed))
    for (const { file, cid } of level) if (absentCids.has(cid)) incomplete.add(file)

    const nodes = level.filter(({ file, cid }) => !isLeaf(reader, cid) && !incomplete.has(file))
    level = []
    await eachOf(nodes, nodesAtOnce, async ({ file, cid }) => {
      // An unreadable node makes its file incomplete. Only cancellation is passed on.
      const block = await reader.get(cid, options).catch(() => options.signal?.throwIfAborted())
      if (!block) {
        incomplete.add(file)
        return
      }

      const seenInFile = seenByFile.get(file) ?? new Seen()
      seenByFile.set(file, seenInFile)
      for (const link of linksOf(block)) {
        if (link.code === codecs.raw || seenInFile.add(link)) level.push({ file, cid: link })
      }
    })
  }

  return files.filter((file) => incomplete.has(file))
}
