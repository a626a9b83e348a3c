// The reads of Kubo's RPC: files, archives, blocks, listings and the shape of a DAG.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { FilesError } from '../../content/files/errors.ts'
import { exportCar } from '../../content/files/read/car.ts'
import { Seen, walkDag } from '../../content/files/read/dag.ts'
import { type ContentType, contentOf, linksIn } from '../../content/files/read/list.ts'
import { fileOf, readFile } from '../../content/files/read/read.ts'
import { resolvePlace } from '../../content/files/read/resolve.ts'
import { tarOf } from '../../content/files/read/tar.ts'
import { decodePb, type Link } from '../../content/files/unixfs/dag-pb.ts'
import { decodedAs, linksOf } from '../../content/files/unixfs/links.ts'
import { encodeNode, transcode } from '../../content/files/unixfs/transcode.ts'
import { attributesOf, unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import { type Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader } from '../../core/ports.ts'
import { lastName } from '../../core/ref.ts'
import { isLeaf } from '../../core/walk.ts'
import { rpcLimits } from './limits.ts'
import { cidOf, type RpcContext, readAt, runAt } from './paths.ts'

export interface Listed {
  name: string
  cid: CID
  /** Undefined if the entry's block was not read. */
  type?: ContentType
  sizeBytes?: number | undefined
  target?: string
  mode?: number | undefined
  mtimeMs?: number | undefined
}

export function fileSizeAt(context: RpcContext, path: string): Promise<number> {
  return onlyOf(readAt(context, path, 'cat', (_content, { block }) => [fileOf(block).sizeBytes]))
}

export function blockAt(context: RpcContext, path: string): Promise<Block> {
  // Not through `readAt`, which would refuse a block that is invalid in its codec.
  return runAt(context, path, 'cat', async (content, ref, options) => {
    const block = await content.get(await cidOf(content, ref, options), options)
    return block.lasting()
  })
}

/** The node at a path, or the value inside one, encoded with `codec`. */
export function nodeAt(context: RpcContext, path: string, codec: number): Promise<Uint8Array> {
  return runAt(context, path, 'cat', async (content, ref, options) => {
    const { cid, rest, value } = await resolvePlace(content, ref, options)
    if (rest.length > 0) return encodeNode(value, codec)

    const { bytes } = (await content.get(cid, options)).lasting()
    return transcode(bytes, { from: cid.code, to: codec })
  })
}

async function onlyOf<T>(results: AsyncIterable<T>): Promise<T> {
  return (await Array.fromAsync(results))[0]!
}

export function fileAt(
  context: RpcContext,
  path: string,
  range: { offset?: number; length?: number | undefined } = {},
): AsyncGenerator<Uint8Array> {
  return readAt(context, path, 'cat', (content, { cid }, options) => readFile(content, cid, { ...range, ...options }))
}

export function tarAt(context: RpcContext, path: string): AsyncGenerator<Uint8Array> {
  const defaultMtimeMs = context.deps.clock.nowMs()
  return readAt(context, path, 'cat', (content, target, options) =>
    tarOf(content, target, lastName(path), { ...options, defaultMtimeMs }),
  )
}

export function carAt(context: RpcContext, path: string): AsyncGenerator<Uint8Array> {
  return readAt(context, path, 'export', async function* (content, { cid }, options) {
    await content.fetchDag(cid, options)
    yield* exportCar(content, [cid], options)
  })
}

/** The entries of a directory, or the links of any other node. `readsEntries`: also read each entry's root block. */
export function entriesAt(context: RpcContext, path: string, readsEntries: boolean): AsyncGenerator<Listed> {
  return readAt(context, path, 'ls', async function* (content, { block, type }, options) {
    const describe = (links: Link[]): Promise<Listed[]> =>
      Promise.all(links.map((link) => describeLink(readsEntries ? content : undefined, link, options)))
    const links = type === 'directory' ? linksIn(content, block, options) : namedLinks(block)

    const batch: Link[] = []
    for await (const link of links) {
      batch.push(link)
      if (batch.length === rpcLimits.atOnce) yield* await describe(batch.splice(0))
    }
    yield* await describe(batch)
  })
}

async function describeLink(reader: BlockReader | undefined, link: Link, options: Abortable): Promise<Listed> {
  const { name, cid, tsize } = link
  if (cid.code === codecs.raw) return { name, cid, type: 'file', sizeBytes: tsize }
  if (!reader) return { name, cid }

  const block = await reader.get(cid, options)
  const node = unixfsOf(block)
  const target = node.type === 'symlink' ? Buffer.from(node.target).toString() : ''
  return { name, cid, target, ...contentOf(node), ...attributesOf(block) }
}

function namedLinks(block: Block): Link[] {
  if (block.cid.code === codecs.dagPb) return decodedAs(block, decodePb).links
  return linksOf(block).map((cid) => ({ name: '', cid, tsize: 0 }))
}

/**
 * Links in depth-first order, down to `depthMax` levels.
 *
 * `isUnique` reports each target once over all paths. A block may still be read twice: if it is first reached near the
 * depth limit and later from higher up, the second visit finds links below it that the first could not reach.
 */
export async function* linksAt(
  context: RpcContext,
  paths: readonly string[],
  { depthMax, isUnique }: { depthMax: number; isUnique: boolean },
): AsyncGenerator<{ from: CID; link: Link }> {
  /** With `isUnique`: for each visited block, the greatest remaining depth with which it was reached. */
  const visited = new Map<string, number>()

  async function* linksBelow(
    reader: BlockReader,
    from: CID,
    depth: number,
    options: Abortable,
  ): ReturnType<typeof linksAt> {
    if (depth >= depthMax || isLeaf(reader, from)) return
    if (depth > limits.dagDepthMax || visited.size > limits.walkNodesMax)
      throw new FilesError('DAG_TOO_LARGE', 'the DAG is too large or too deep to list')

    const remainingDepth = depthMax - depth
    for (const link of namedLinks(await reader.get(from, options))) {
      const key = link.cid.toString()
      const earlierRemainingDepth = visited.get(key)
      const isFirstVisit = earlierRemainingDepth === undefined
      if (!isFirstVisit && earlierRemainingDepth >= remainingDepth) continue

      if (isFirstVisit) yield { from, link }
      if (isUnique) visited.set(key, remainingDepth)
      yield* linksBelow(reader, link.cid, depth + 1, options)
    }
  }

  for (const path of paths)
    yield* readAt(context, path, 'ls', (content, { cid }, options) => linksBelow(content, cid, 0, options))
}

interface Size {
  blocks: number
  bytes: number
}

function addBlock(size: Size, bytes: Uint8Array): void {
  size.blocks++
  size.bytes += bytes.byteLength
}

/** The size of each DAG, and of their distinct blocks together. */
export async function measureAll(
  context: RpcContext,
  paths: readonly string[],
): Promise<{ each: (Size & { cid: CID })[]; distinct: Size }> {
  const seen = new Seen()
  const distinct = { blocks: 0, bytes: 0 }
  const each: (Size & { cid: CID })[] = []

  for (const path of paths) {
    let dagSize: (Size & { cid: CID }) | undefined
    const blocks = readAt(context, path, 'ls', (content, { cid }, options) => walkDag(content, [cid], options))
    for await (const { cid, bytes } of blocks) {
      // The walk yields the root first, so this takes the root's CID.
      dagSize ??= { cid, blocks: 0, bytes: 0 }
      addBlock(dagSize, bytes)
      if (seen.add(cid)) addBlock(distinct, bytes)
    }
    each.push(dagSize!)
  }

  return { each, distinct }
}
