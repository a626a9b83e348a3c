// Describes a file or directory for Kubo's `files/stat`, from its root block alone.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { keyOf, tooLarge } from '../../content/files/read/dag.ts'
import { declaredDagBytes, linksOf } from '../../content/files/unixfs/links.ts'
import { attributesOf, unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import { codecs, impliedBytes } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { isLeaf } from '../../core/walk.ts'
import { refusePrivateBlock } from '../ground/reading/read-rules.ts'
import { NodeError } from '../home/errors.ts'
import type { RpcContext } from './paths.ts'
import { blockAt } from './reads.ts'

export interface Stat {
  cid: CID
  type: 'file' | 'directory' | 'symlink'
  sizeBytes: number
  /** The size of the block and of all below it, as its links declare. */
  dagBytes: number
  linkCount: number
  mode?: number | undefined
  mtimeMs?: number | undefined
}

export interface Locality {
  isComplete: boolean
  /** As in `dagBytes`, a block counts once for each link to it. */
  localBytes: number
}

export async function statAt(context: RpcContext, path: string): Promise<Stat> {
  const block = await blockAt(context, path)
  const node = unixfsOf(block)
  if (node.type === 'node') throw new NodeError('REQUEST_INVALID', `${block.cid} is neither a file nor a directory`)

  const dagBytes = block.cid.code === codecs.dagPb ? declaredDagBytes(block) : block.bytes.byteLength
  const common = { cid: block.cid, dagBytes, linkCount: linksOf(block).length, ...attributesOf(block) }

  if (node.type === 'file') return { ...common, type: 'file', sizeBytes: node.sizeBytes }
  if (node.type === 'symlink') return { ...common, type: 'symlink', sizeBytes: node.target.byteLength }
  return { ...common, type: 'directory', sizeBytes: 0 }
}

/** How much of a DAG this machine has. Fetches nothing. Throws DAG_TOO_LARGE. */
export function localityOf({ deps, signal }: RpcContext, root: CID): Promise<Locality> {
  const bytesByNode = new Map<string, number>()
  let isComplete = true

  async function localBytesOf(cid: CID, depth: number, options: Abortable): Promise<number> {
    const sizeBytes = impliedBytes(cid)?.byteLength ?? deps.readable.sizeOf(refusePrivateBlock(cid))
    if (sizeBytes === undefined) isComplete = false
    if (sizeBytes === undefined || isLeaf(deps.readable, cid)) return sizeBytes ?? 0

    const knownBytes = bytesByNode.get(keyOf(cid))
    if (knownBytes !== undefined) return knownBytes
    if (depth > limits.dagDepthMax || bytesByNode.size > limits.walkNodesMax) throw tooLarge()

    let totalBytes = sizeBytes
    for (const link of linksOf(await deps.readable.get(cid, options)))
      totalBytes += await localBytesOf(link, depth + 1, options)

    bytesByNode.set(keyOf(cid), totalBytes)
    return totalBytes
  }

  return deps.operations.run({ signal }, async (signal) => {
    const localBytes = await localBytesOf(root, 0, { signal })
    return { isComplete, localBytes }
  })
}
