// Resolves the path of a REF (a root CID and a path below it) one name at a time. The path can lead through
// directories, and through the maps and lists of dag-cbor and dag-json. In a sharded directory (a HAMT) only a few
// blocks are read, however many entries there are. Symbolic links are not followed.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { formatRef, type Ref } from '../../../core/ref.ts'
import { FilesError } from '../errors.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { nameHash, slotAt, slotDigits } from '../unixfs/hamt.ts'
import { dataIn } from '../unixfs/links.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import { valueOfBlock } from '../unixfs/values.ts'
import { type ContentType, contentOf } from './list.ts'

export interface Resolved {
  cid: CID
  /** The root block of what was found. */
  block: Block
  type: ContentType
  /** Bytes of content, as the block claims; undefined for directories and nodes that are not UnixFS. */
  sizeBytes: number | undefined
  /** The CIDs along the path, from the REF's root to the result. */
  way: CID[]
}

/**
 * Throws PATH_NOT_FOUND (which names the missing segment), PATH_TO_VALUE, CODEC_UNSUPPORTED, DAG_INVALID, and what the
 * reader throws.
 */
export async function resolvePath(reader: BlockReader, ref: Ref, options: Abortable = {}): Promise<Resolved> {
  let block = await reader.get(ref.root, options)
  const way = [block.cid]

  let depth = 0
  while (depth < ref.path.length) {
    const { cid, used } = await follow(reader, block, ref, depth, options)
    block = await reader.get(cid, options)
    way.push(block.cid)
    depth += used
  }

  return { cid: block.cid, block, way, ...contentOf(unixfsOf(block)) }
}

/**
 * The decoded block that a REF names, or the value inside a block to which its path leads. Throws as `resolvePath`
 * does, except for PATH_TO_VALUE.
 */
export async function resolveValue(reader: BlockReader, ref: Ref, options: Abortable): Promise<unknown> {
  const { cid, rest, value } = await resolvePlace(reader, ref, options)
  return rest.length > 0 ? value : valueOfBlock(await reader.get(cid, options))
}

/** Where a path ends: at a block, or at a value inside it. */
export interface Place {
  cid: CID
  /** The path inside the block; empty for the block itself. */
  rest: string[]
  /** What `rest` leads to, unless it is empty. */
  value?: unknown
}

/** Reads only the blocks in which a name must be looked up. Throws as `resolveValue` does. */
export async function resolvePlace(reader: BlockReader, ref: Ref, options: Abortable): Promise<Place> {
  let cid = ref.root

  let depth = 0
  while (depth < ref.path.length) {
    const block = await reader.get(cid, options)
    const parent = formatRef({ root: ref.root, path: ref.path.slice(0, depth) })
    const rest = ref.path.slice(depth)
    const step =
      cid.code === codecs.dagPb
        ? await follow(reader, block, ref, depth, options)
        : descend(valueOfBlock(block), rest, parent)
    if ('value' in step) return { cid, rest, value: step.value }

    cid = step.cid
    depth += step.used
  }

  return { cid, rest: [] }
}

/** Follows the path from segment `depth` to the next block. Returns its CID and the number of segments used. */
async function follow(
  reader: BlockReader,
  block: Block,
  ref: Ref,
  depth: number,
  options: Abortable,
): Promise<{ cid: CID; used: number }> {
  const parent = formatRef({ root: ref.root, path: ref.path.slice(0, depth) })

  if (block.cid.code === codecs.dagCbor || block.cid.code === codecs.dagJson)
    return followValue(block, ref.path.slice(depth), parent)
  if (block.cid.code !== codecs.dagPb && block.cid.code !== codecs.raw)
    throw new FilesError(
      'CODEC_UNSUPPORTED',
      `${parent} has codec 0x${block.cid.code.toString(16)}, in which potluck cannot follow a path`,
    )

  const name = ref.path[depth]!
  const link = await linkNamed(reader, block, name, options)
  if (link) return { cid: link.cid, used: 1 }

  const node = unixfsOf(block, name)
  if (node.type === 'file') throw notFound(`there is no '${name}' in ${parent}: it is a file, not a directory`)
  if (node.type === 'symlink')
    throw notFound(`there is no '${name}' in ${parent}: it is a symbolic link, which paths do not follow`)
  throw notFound(`there is no '${name}' in ${parent}`)
}

/** The link to an entry of a directory, sharded or not. Undefined if there is none, as in a file. */
export async function linkNamed(
  reader: BlockReader,
  block: Block,
  name: string,
  options: Abortable = {},
): Promise<Link | undefined> {
  // Given a name, `unixfsOf` keeps only the links whose names begin with its bytes. Do not pass a name with U+FFFD: it
  // may stand for bytes that are not UTF-8, which is how those arrive from a command line.
  const node = unixfsOf(block, name.includes('\ufffd') ? undefined : name)
  if (node.type === 'file' || node.type === 'symlink') return undefined
  if (node.type === 'shard') return await findInShards(reader, block, name, options)

  const exact = node.links.find((link) => link.name === name)
  if (exact) return exact

  const similar = node.links.filter((link) => link.name.toWellFormed() === name)
  return similar.length === 1 ? similar[0] : undefined
}

/** Descends through the shards of a directory. At each level, the next bits of the name's hash select a slot. */
async function findInShards(
  reader: BlockReader,
  root: Block,
  name: string,
  options: Abortable,
): Promise<Link | undefined> {
  const hash = nameHash(name)
  let block = root

  for (let depth = 0; ; depth++) {
    const node = unixfsOf(block)
    const slot = node.type === 'shard' ? slotAt(hash, depth, node.slotBits) : undefined
    if (node.type !== 'shard' || slot === undefined)
      throw new FilesError('DAG_INVALID', `block ${block.cid} is not a valid shard of its directory`)

    const link = node.links.find((link) => link.name.slice(0, slotDigits(node.slotBits)) === slot)
    if (!link) return undefined

    // A link that is named after its slot alone leads to the next level.
    const isEntry = link.name !== slot
    if (isEntry) return link.name === slot + name ? link : undefined
    block = await reader.get(link.cid, options)
  }
}

function followValue(block: Block, names: string[], parent: string): { cid: CID; used: number } {
  const step = descend(dataIn(block), names, parent)
  if ('cid' in step) return step

  const why = `${[parent, ...names].join('/')} is a value inside ${block.cid}, not content of its own`
  throw new FilesError('PATH_TO_VALUE', why)
}

/** Follows names inside a value, up to the first link. */
function descend(start: unknown, names: string[], parent: string): { cid: CID; used: number } | { value: unknown } {
  let value = start
  for (const [index, name] of names.entries()) {
    if (!hasMember(value, name)) {
      const reached = [parent, ...names.slice(0, index)].join('/')
      throw notFound(`there is no '${name}' in ${reached}`)
    }

    value = value[name]
    const cid = CID.asCID(value)
    if (cid) return { cid, used: index + 1 }
  }
  return { value }
}

function hasMember(value: unknown, name: string): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return false
  return Object.getOwnPropertyDescriptor(value, name)?.enumerable === true
}

function notFound(sentence: string): FilesError {
  return new FilesError('PATH_NOT_FOUND', sentence)
}

/** A reader that appends each block to `read`. */
export function recordingReader(content: BlockReader, read: Block[]): BlockReader {
  return {
    async get(cid, options) {
      const block = await content.get(cid, options)
      read.push(block)
      return block
    },
  }
}
