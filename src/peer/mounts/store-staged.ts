// Stores a file that was written through a mount, with the same CID that scanning it in a directory would produce.
// Unchanged full chunks normally keep their blocks and are not fetched, so a small edit of a large file costs little.
//
// The file is described by *extents*, `[start, end, source]`. A source is either the CID of the earlier content, or a
// *staged* file with newly written bytes. For example, after 10 bytes of a 100-byte file were overwritten:
//   [0, 40, CID], [40, 50, STAGED_FILE], [50, 100, CID]
// A byte has the same offset in its source as in the file. Gaps between extents (holes) read as zeros.
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { CID } from 'multiformats/cid'
import { leavesOf, readFile } from '../../content/files/read/read.ts'
import { FileLayout } from '../../content/files/unixfs/layout.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { leafBlock, type Part, partOf, symlinkBlock } from '../../content/files/unixfs/unixfs.ts'
import { codecs } from '../../core/block.ts'
import type { BlockReader, BlockWriter } from '../../core/ports.ts'
import { type Extent, isStaged, within } from '../fuse/extents.ts'
import type { Stored, Unstored } from '../fuse/protocol.ts'

export interface StoreStagedDeps {
  writer: BlockWriter
  directory: string
  reader: BlockReader
  signal: AbortSignal
}

const { chunkBytes } = defaultProfile

/** The caller flushes the writer. */
export async function storeStaged(deps: StoreStagedDeps, content: Unstored): Promise<Stored> {
  if ('target' in content) return await storeSymlink(deps, content.target)
  return await storeFile(deps, content.extents, content.sizeBytes)
}

async function storeSymlink({ writer, signal }: StoreStagedDeps, targetPath: string): Promise<Stored> {
  const target = Buffer.from(targetPath)
  const block = symlinkBlock(defaultProfile, target)
  await writer.put(block, { signal })

  return { cid: `${block.cid}`, sizeBytes: target.byteLength, dagBytes: block.bytes.byteLength }
}

async function storeFile(deps: StoreStagedDeps, extents: readonly Extent[], sizeBytes: number): Promise<Stored> {
  const { writer, signal } = deps
  const layout = new FileLayout(defaultProfile)
  const unchanged = await unchangedLeaves(deps, extents)
  let zeroLeaf: Part | undefined

  // An empty file has one empty leaf.
  const chunkCount = Math.max(1, Math.ceil(sizeBytes / chunkBytes))
  for (let index = 0; index < chunkCount; index++) {
    signal.throwIfAborted()
    const start = index * chunkBytes
    const length = Math.min(chunkBytes, sizeBytes - start)
    const chunkExtents = within(extents, start, start + length)

    // Reuse the leaf of an earlier hole or of the unchanged content, if it has the right size.
    const isHole = chunkExtents.length === 0
    let leaf = isHole ? zeroLeaf : unchanged.get(start)
    if (!leaf || leaf.sizeBytes !== length) leaf = await storeChunk(deps, chunkExtents, { start, length })
    if (isHole) zeroLeaf = leaf

    for (const node of layout.add(leaf)) await writer.put(node, { signal })
  }

  const { root, done } = layout.finish()
  for (const node of done) await writer.put(node, { signal })
  return { cid: `${root.cid}`, sizeBytes, dagBytes: root.tsize }
}

/** The leaves of the file's earlier content that are entirely within an unchanged extent, by offset. */
async function unchangedLeaves(deps: StoreStagedDeps, extents: readonly Extent[]): Promise<Map<number, Part>> {
  const found = new Map<number, Part>()
  for (const [start, end, source] of extents) {
    if (isStaged(source) || end - start < chunkBytes) continue

    const root = CID.parse(source)
    const range = { offset: start, length: end - start, signal: deps.signal }
    // Reuse only raw leaves that were not read. If `bytes` is set, it may be only part of the block.
    for await (const { cid, offset, length, bytes } of leavesOf(deps.reader, root, { ...range, skipRaw: true })) {
      const isWithin = offset >= start && offset + length <= end
      if (!bytes && cid.code === codecs.raw && isWithin) found.set(offset, { cid, sizeBytes: length, tsize: length })
    }
  }

  return found
}

async function storeChunk(
  deps: StoreStagedDeps,
  chunkExtents: readonly Extent[],
  { start, length }: { start: number; length: number },
): Promise<Part> {
  const chunk = Buffer.alloc(length)

  // Read each source once, from its first extent to its last. A single extent is read straight into the chunk.
  for (const [source, extents] of Map.groupBy(chunkExtents, ([, , source]) => source)) {
    const [from] = extents[0]!
    const [, to] = extents.at(-1)!
    const isSingle = extents.length === 1
    const bytes = isSingle ? chunk.subarray(from - start, to - start) : Buffer.alloc(to - from)

    const bytesRead = await readSource(deps, source, bytes, from)
    if (bytesRead < bytes.length) throw new Error(`${source} is shorter than recorded`)
    if (isSingle) continue

    // `bytes` starts at the file offset `from`, and `chunk` at `start`.
    for (const [extentStart, extentEnd] of extents)
      bytes.copy(chunk, extentStart - start, extentStart - from, extentEnd - from)
  }

  const block = leafBlock(defaultProfile, chunk)
  await deps.writer.put(block, { signal: deps.signal })
  return partOf(block, length)
}

async function readSource(deps: StoreStagedDeps, source: string, into: Buffer, offset: number): Promise<number> {
  if (isStaged(source)) {
    await using file = await open(join(deps.directory, source))
    return (await file.read(into, 0, into.length, offset)).bytesRead
  }

  const root = CID.parse(source)
  let filled = 0
  for await (const bytes of readFile(deps.reader, root, { offset, length: into.length, signal: deps.signal })) {
    into.set(bytes, filled)
    filled += bytes.byteLength
  }
  return filled
}
