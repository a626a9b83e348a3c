// Recognizes the leaves of a file from their parent alone. With CIDv0 they are dag-pb blocks, like the inner nodes, so
// the CID of a lost block does not tell whether other blocks are below it.
import type { CID } from 'multiformats/cid'
import { varintBytes } from '../../../base/frames.ts'
import type { Block } from '../../../core/block.ts'
import { unixfsOf } from './unixfs.ts'

/**
 * True if `parent` is a file that declares for `child` exactly the size of one block with its content. An inner node
 * with the same content is larger, by its links. Throws DAG_INVALID.
 */
export function isChunkOf(parent: Block, child: CID): boolean {
  const node = unixfsOf(parent)
  if (node.type !== 'file') return false

  const at = node.links.findIndex(({ cid }) => cid.equals(child))
  return at >= 0 && node.links[at]!.tsize === leafBytes(node.linkSizes[at]!)
}

/** The size of a dag-pb block whose UnixFS data has a type, this much content, and its length. */
function leafBytes(contentBytes: number): number {
  const typeBytes = 2
  const unixfsBytes = typeBytes + (headerBytes(contentBytes) + contentBytes) + headerBytes(contentBytes)

  return headerBytes(unixfsBytes) + unixfsBytes
}

/** A protobuf tag, followed by a number or a length. */
function headerBytes(value: number): number {
  return 1 + varintBytes(value).byteLength
}
