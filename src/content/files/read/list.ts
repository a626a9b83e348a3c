// Streams the entries of a directory, so that listing a million files needs memory for only a few blocks. A large
// directory is a *HAMT*: a tree of blocks, called shards, over which the entries are spread by the hashes of their
// names. Its entries come in the order of those hashes.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { levelsMax, slotDigits } from '../unixfs/hamt.ts'
import { declaredDagBytes } from '../unixfs/links.ts'
import { type UnixfsNode, unixfsOf } from '../unixfs/unixfs.ts'
import { type Expanded, walk } from './walk.ts'

export type ContentType = 'file' | 'directory' | 'symlink' | 'node'

export interface Entry {
  /** Relative to the listed directory, levels separated by `/`. */
  name: string
  cid: CID
  type: ContentType
  /** Bytes of content, as the entry's root block claims; undefined for directories and nodes that are not UnixFS. */
  sizeBytes: number | undefined
  /** Only for a directory: see `declaredSizeOf`. */
  declaredBytes?: number
}

export interface ListOptions extends Abortable {
  /** Also list the contents of subdirectories, each right after its own entry. */
  recursive?: boolean
}

/** An item of the walk: a HAMT shard or a directory entry. */
interface Item {
  cid: CID
  /** The path of the entry, or of the directory that the shard belongs to. */
  path: string
  /** The directory's depth below the listed one, and the shard's within its directory. */
  depth: number
  shardDepth: number
  kind: 'entry' | 'shard'
  tsize: number
}

/**
 * The entries of a directory with their types. Throws NOT_DIRECTORY, DAG_INVALID, DAG_TOO_LARGE, and what the reader
 * throws.
 */
export async function* listDirectory(
  reader: BlockReader,
  cid: CID,
  { recursive = false, signal }: ListOptions = {},
): AsyncGenerator<Entry, void> {
  const rules = {
    // A raw block is a file whose size is in its link. Any other block must be read to learn its type.
    cidOf: (item: Item) => (item.kind === 'entry' && item.cid.code === codecs.raw ? undefined : item.cid),
    expand: (item: Item, block: Block | undefined): Expanded<Item, Entry> => {
      if (!block) return { gives: [{ name: item.path, cid: item.cid, type: 'file', sizeBytes: item.tsize }] }
      if (item.kind === 'shard') return { below: itemsIn(block, item) }

      const entry = { name: item.path, cid: item.cid, ...contentOf(unixfsOf(block)) }
      if (entry.type !== 'directory') return { gives: [entry] }

      const gives = [{ ...entry, declaredBytes: declaredSizeOf(block) }]
      return recursive ? { gives, below: itemsInSubdirectory(block, item) } : { gives }
    },
  }

  const root = await reader.get(cid, { signal })
  yield* walk<Item, Entry>(reader, itemsIn(root, rootItem), rules, { signal })
}

/** An entry with its root block, and that block decoded. */
export interface ReadEntry extends Pick<Entry, 'name'> {
  block: Block
  node: UnixfsNode
}

/** Like a recursive `listDirectory`, for a caller that needs the root block of every entry. It reads them ahead. */
export function readEntries(reader: BlockReader, root: Block, options: Abortable): AsyncGenerator<ReadEntry, void> {
  const rules = {
    cidOf: (item: Item) => item.cid,
    expand: (item: Item, block: Block | undefined): Expanded<Item, ReadEntry> => {
      if (item.kind === 'shard') return { below: itemsIn(block!, item) }

      const entry = { name: item.path, block: block!, node: unixfsOf(block!) }
      if (contentOf(entry.node).type !== 'directory') return { gives: [entry] }
      return { gives: [entry], below: itemsInSubdirectory(entry.block, item) }
    },
  }
  return walk<Item, ReadEntry>(reader, itemsIn(root, rootItem), rules, options)
}

/** The links of one directory, without reading their targets. Throws as `listDirectory` does. */
export function linksIn(reader: BlockReader, root: Block, options: Abortable = {}): AsyncGenerator<Link, void> {
  const rules = {
    cidOf: (item: Item) => (item.kind === 'shard' ? item.cid : undefined),
    expand: (item: Item, block: Block | undefined): Expanded<Item, Link> => {
      if (block) return { below: itemsIn(block, item) }
      return { gives: [{ name: item.path, cid: item.cid, tsize: item.tsize }] }
    },
  }
  return walk<Item, Link>(reader, itemsIn(root, rootItem), rules, options)
}

/** The HAMT shards below a directory's root, without the blocks of its entries. Throws as `listDirectory` does. */
export function shardsIn(reader: BlockReader, root: Block, options: Abortable = {}): AsyncGenerator<Block, void> {
  const rules = {
    cidOf: (item: Item) => (item.kind === 'shard' ? item.cid : undefined),
    expand: (item: Item, block: Block | undefined): Expanded<Item, Block> =>
      block ? { gives: [block], below: itemsIn(block, item) } : {},
  }
  return walk<Item, Block>(reader, itemsIn(root, rootItem), rules, options)
}

/** A node's type and size as they are shown to users. */
export function contentOf(node: UnixfsNode): { type: ContentType; sizeBytes: number | undefined } {
  switch (node.type) {
    case 'file':
      return { type: 'file', sizeBytes: node.sizeBytes }
    case 'symlink':
      return { type: 'symlink', sizeBytes: node.target.byteLength }
    case 'directory':
    case 'shard':
      return { type: 'directory', sizeBytes: undefined }
    case 'node':
      return { type: 'node', sizeBytes: undefined }
  }
}

/** The size of all of a directory's blocks, as its root claims. A stranger's links may claim any size. */
export function declaredSizeOf(directory: Block): number {
  return Math.min(declaredDagBytes(directory), Number.MAX_SAFE_INTEGER)
}

/** Where a block is in the tree of directories. */
type Position = Pick<Item, 'path' | 'depth' | 'shardDepth'>

const rootItem: Position = { path: '', depth: 0, shardDepth: 0 }

/** The entries and shards to which a directory block or a shard links. */
function itemsIn(block: Block, parent: Position): Item[] {
  const node = unixfsOf(block)
  if (parent.depth > limits.pathDepthMax)
    throw new FilesError('DAG_INVALID', `the directory has more than ${limits.pathDepthMax} levels`)

  if (node.type === 'directory' && parent.shardDepth === 0)
    return node.links.map((link) => entryItem(parent, link, link.name))

  if (node.type !== 'shard') throw notDirectory(block, parent.shardDepth)
  if (parent.shardDepth >= levelsMax(node.slotBits))
    throw new FilesError('DAG_INVALID', `block ${block.cid} is nested too deeply in a sharded directory`)

  // The name of a link in a shard begins with the digits of its slot. A link without more leads to another shard.
  const digits = slotDigits(node.slotBits)
  return node.links.map((link) => {
    const entryName = link.name.slice(digits)
    return entryName === '' ? shardItem(parent, link) : entryItem(parent, link, entryName)
  })
}

function itemsInSubdirectory(block: Block, { path, depth }: Item): Item[] {
  return itemsIn(block, { path, depth: depth + 1, shardDepth: 0 })
}

function entryItem(parent: Position, { cid, tsize }: Link, name: string): Item {
  const path = parent.path === '' ? name : `${parent.path}/${name}`
  return { ...parent, cid, tsize, path, kind: 'entry' }
}

function shardItem(parent: Position, { cid, tsize }: Link): Item {
  return { ...parent, cid, tsize, shardDepth: parent.shardDepth + 1, kind: 'shard' }
}

function notDirectory(block: Block, shardDepth: number): FilesError {
  return shardDepth === 0
    ? new FilesError('NOT_DIRECTORY', `${block.cid} is not a directory`)
    : new FilesError('DAG_INVALID', `block ${block.cid} is not a valid shard of its directory`)
}
