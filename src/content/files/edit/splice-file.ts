// Overwrites or extends a file with new leaves. Only the nodes on the way to both ends of the range are read and
// written again. A node with too many links splits as in a B-tree, so a file stays shallow however often it is changed.
import { chunksOf } from '../../../base/parallel.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { FilesError } from '../errors.ts'
import { fileOf } from '../read/read.ts'
import type { ChangeHamtDeps } from '../unixfs/change-hamt.ts'
import { fileBlock, leafBlock, type Part, partOf } from '../unixfs/unixfs.ts'

export interface Splice {
  /** Past the end of the file, the gap is filled with zeros. */
  offset: number
  /** Stored leaves, which replace as many bytes as they have. */
  leaves: readonly Part[]
  /** The encoded mode and time of the result. */
  attributes?: Uint8Array | undefined
}

/** The bytes from `from` up to `to` give way to `leaves`. The offsets count from the start of one node. */
interface Range {
  from: number
  to: number
  leaves: readonly Part[]
  depth: number
}

/** Bytes are content that has no block of its own yet. */
type Child = Part | Uint8Array

/** Zeros cost the caller nothing to ask for, but each leaf of them takes memory here. */
const gapBytesMax = 2 ** 34

/** Returns the new root. The caller flushes the writer. Throws DAG_TOO_LARGE, and what `readFile` throws. */
export async function spliceFile(deps: ChangeHamtDeps, file: Block, splice: Splice): Promise<Part> {
  const { offset, attributes } = splice
  const from = Math.min(offset, fileOf(file).sizeBytes)
  const leaves = [...(await putZeros(deps, offset - from)), ...splice.leaves]

  let parts = await childrenAfter(deps, file, { from, to: from + sizeOf(leaves), leaves, depth: 0 })
  while (parts.length > deps.profile.linksMax) parts = await putParents(deps, parts)

  return await putNode(deps, parts, attributes)
}

/** What a node has below it after the change. That may be more than one node can link to. */
async function childrenAfter(deps: ChangeHamtDeps, block: Block, range: Range): Promise<Part[]> {
  const { from, to, leaves, depth } = range
  const { data, links, linkSizes } = fileOf(block)
  if (links.length === 0) return await bytesAfter(deps, data, range)

  const linked = links.map(({ cid, tsize }, index) => ({ cid, tsize, sizeBytes: linkSizes[index]! }))
  const children: Child[] = data.byteLength > 0 ? [data, ...linked] : linked

  const results: Part[][] = []
  let start = 0
  let isPlaced = false
  for (const [index, child] of children.entries()) {
    const end = start + ('cid' in child ? child.sizeBytes : child.byteLength)
    const inner = { from: Math.max(0, from - start), to: Math.max(0, to - start), depth: depth + 1 }

    // The new leaves go into the child in which the range begins, or into the last one if they extend the file.
    const takesLeaves: boolean = !isPlaced && (end > from || index === children.length - 1)
    const isOutside = end <= from || start >= to
    if (takesLeaves) results.push(await childAfter(deps, child, { ...inner, leaves }))
    else if (isOutside) results.push('cid' in child ? [child] : await putLeaves(deps, child))
    else if (end > to) results.push(await childAfter(deps, child, { ...inner, leaves: [] }))

    isPlaced ||= takesLeaves
    start = end
  }
  return results.flat()
}

/** The nodes that take the place of a child. */
async function childAfter(deps: ChangeHamtDeps, child: Child, range: Range): Promise<Part[]> {
  if (!('cid' in child)) return await bytesAfter(deps, child, range)

  const block = await deps.reader.get(child.cid)
  const { sizeBytes, links } = fileOf(block)
  if (sizeBytes !== child.sizeBytes || range.depth > limits.fileDepthMax)
    throw new FilesError('DAG_INVALID', `block ${block.cid} does not fit into its file`)

  const isLeaf = links.length === 0
  if (isLeaf && range.from >= sizeBytes) return [child, ...range.leaves]

  const parts = await childrenAfter(deps, block, range)
  return isLeaf ? parts : await putParents(deps, parts)
}

async function bytesAfter(deps: ChangeHamtDeps, bytes: Uint8Array, { from, to, leaves }: Range): Promise<Part[]> {
  const before = await putLeaves(deps, bytes.subarray(0, from))
  const after = await putLeaves(deps, bytes.subarray(to))
  return [...before, ...leaves, ...after]
}

async function putZeros(deps: ChangeHamtDeps, sizeBytes: number): Promise<Part[]> {
  if (sizeBytes > gapBytesMax)
    throw new FilesError('DAG_TOO_LARGE', `a write can begin at most ${gapBytesMax} bytes past the end of its file`)

  const { chunkBytes } = deps.profile
  const fullCount = Math.floor(sizeBytes / chunkBytes)
  const [full] = await putLeaves(deps, new Uint8Array(fullCount > 0 ? chunkBytes : 0))
  const rest = await putLeaves(deps, new Uint8Array(sizeBytes % chunkBytes))

  return [...Array.from({ length: fullCount }, () => full!), ...rest]
}

async function putLeaves({ profile, writer }: ChangeHamtDeps, bytes: Uint8Array): Promise<Part[]> {
  const leaves: Part[] = []
  for (let at = 0; at < bytes.byteLength; at += profile.chunkBytes) {
    const content = bytes.subarray(at, at + profile.chunkBytes)
    const block = leafBlock(profile, content)
    await writer.put(block)
    leaves.push(partOf(block, content.byteLength))
  }
  return leaves
}

/** The parents are filled evenly. A full one would split again with the next write, and so would each node above it. */
async function putParents(deps: ChangeHamtDeps, parts: Part[]): Promise<Part[]> {
  const parentCount = Math.ceil(parts.length / deps.profile.linksMax)

  const parents: Part[] = []
  for (const group of chunksOf(parts, Math.ceil(parts.length / parentCount))) parents.push(await putNode(deps, group))
  return parents
}

async function putNode({ profile, writer }: ChangeHamtDeps, parts: Part[], attributes?: Uint8Array): Promise<Part> {
  const block = fileBlock(profile, parts, attributes)
  await writer.put(block)
  return partOf(block, sizeOf(parts), parts)
}

function sizeOf(parts: readonly Part[]): number {
  return parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}
