// Reads any byte range of a file, in order. Only the blocks in the range are requested, with some read-ahead. The size
// that a node declares for a child is checked when that child is read, so a malformed DAG causes an error instead of
// shifted or endless output.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, Passing } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { type UnixfsNode, unixfsOf } from '../unixfs/unixfs.ts'
import { type Expanded, walk } from './walk.ts'

/** With `isPassing`, each chunk is valid only until the next is requested. */
export interface ReadOptions extends Abortable, Passing {
  /** The offset of the first byte to read. At or past the end of the file, the result is empty. */
  offset?: number | undefined
  /** How many bytes to read; fewer are returned if the file ends first. */
  length?: number | undefined
}

/** A range of a file's content that is stored in one block. */
export interface Leaf {
  cid: CID
  /** The offset within the file. */
  offset: number
  length: number
  /** The content of the range; undefined for a raw leaf that `skipRaw` left unread. */
  bytes: Uint8Array | undefined
}

/** A block of the file with everything below it, which is the content from `offset` on. */
interface Subtree {
  cid: CID
  offset: number
  /** The size that the parent declares; undefined for the root. */
  sizeBytes: number | undefined
  depth: number
}

/**
 * Yields the content of a file. The caller must not modify the chunks. Throws IS_DIRECTORY, NOT_FILE, DAG_INVALID, and
 * what the reader throws.
 */
export async function* readFile(reader: BlockReader, cid: CID, options: ReadOptions = {}): AsyncGenerator<Uint8Array> {
  for await (const { bytes } of leavesOf(reader, cid, options)) yield bytes!
}

/**
 * The leaves that hold the range, clipped to it. With `skipRaw`, raw leaves below the root are neither read nor
 * clipped.
 */
export function leavesOf(
  reader: BlockReader,
  cid: CID,
  options: ReadOptions & { skipRaw?: boolean } = {},
): AsyncGenerator<Leaf> {
  const { from, to } = rangeOf(options)

  // The root is always read, since no parent declares its size.
  const isSkipped = (subtree: Subtree) =>
    options.skipRaw === true && subtree.sizeBytes !== undefined && subtree.cid.code === codecs.raw

  // `walk` reads the block that `cidOf` names, if any, and calls `expand` with it. It yields what that `gives`, and
  // continues with the subtrees `below`.
  const rules = {
    cidOf: (subtree: Subtree) => (isSkipped(subtree) ? undefined : subtree.cid),
    expand: (subtree: Subtree, block: Block | undefined): Expanded<Subtree, Leaf> => {
      if (!block) return { gives: [unreadLeaf(subtree)] }
      return expand(subtree, verifiedFileNode(subtree, block), from, to)
    },
  }
  return walk<Subtree, Leaf>(reader, [wholeFile(cid)], rules, options)
}

/** The blocks needed to read a range of a file, each after the one that links to it. Throws as `readFile` does. */
export function fileBlocks(reader: BlockReader, cid: CID, options: ReadOptions = {}): AsyncGenerator<Block> {
  const { from, to } = rangeOf(options)
  const rules = {
    cidOf: (subtree: Subtree) => subtree.cid,
    expand: (subtree: Subtree, block: Block | undefined) => ({
      gives: [block!],
      below: expand(subtree, verifiedFileNode(subtree, block!), from, to).below ?? [],
    }),
  }
  return walk<Subtree, Block>(reader, [wholeFile(cid)], rules, options)
}

function rangeOf(options: ReadOptions): { from: number; to: number } {
  const from = Math.max(0, options.offset ?? 0)
  const length = Math.max(0, options.length ?? Number.POSITIVE_INFINITY)
  return { from, to: from + length }
}

function unreadLeaf({ cid, offset, sizeBytes }: Subtree): Leaf {
  return { cid, offset, length: sizeBytes!, bytes: undefined }
}

function wholeFile(cid: CID): Subtree {
  return { cid, offset: 0, sizeBytes: undefined, depth: 0 }
}

type FileNode = Extract<UnixfsNode, { type: 'file' }>

/** The block as a file. Throws IS_DIRECTORY, NOT_FILE, DAG_INVALID. */
export function fileOf(block: Block): FileNode {
  const node = unixfsOf(block)
  if (node.type === 'file') return node
  if (node.type === 'directory' || node.type === 'shard')
    throw new FilesError('IS_DIRECTORY', `${block.cid} is a directory, not a file`)

  const kind = node.type === 'symlink' ? 'a symbolic link' : 'data'
  throw new FilesError('NOT_FILE', `${block.cid} is ${kind}, not a file`)
}

function verifiedFileNode(subtree: Subtree, block: Block): FileNode {
  if (subtree.sizeBytes === undefined) return fileOf(block)

  const node = unixfsOf(block)
  if (node.type !== 'file' || node.sizeBytes !== subtree.sizeBytes)
    throw new FilesError(
      'DAG_INVALID',
      `block ${block.cid} does not contain the expected ${subtree.sizeBytes} bytes of file data`,
    )
  if (subtree.depth > limits.fileDepthMax)
    throw new FilesError('DAG_INVALID', `block ${block.cid} is more than ${limits.fileDepthMax} levels below its file`)
  return node
}

/** A node's own data and its children, as far as they are within the range from `from` up to `to`. */
function expand(subtree: Subtree, node: FileNode, from: number, to: number): Expanded<Subtree, Leaf> {
  const { cid, depth } = subtree

  const below: Subtree[] = []
  let offset = subtree.offset + node.data.byteLength
  for (const [index, sizeBytes] of node.linkSizes.entries()) {
    const isInRange = sizeBytes > 0 && offset < to && offset + sizeBytes > from
    if (isInRange) below.push({ cid: node.links[index]!.cid, offset, sizeBytes, depth: depth + 1 })
    offset += sizeBytes
  }

  // The node's own data comes before the content of its links.
  const start = Math.max(from, subtree.offset)
  const end = Math.min(to, subtree.offset + node.data.byteLength)
  if (start >= end) return { below }

  const bytes = node.data.subarray(start - subtree.offset, end - subtree.offset)
  return { gives: [{ cid, offset: start, length: bytes.byteLength, bytes }], below }
}
