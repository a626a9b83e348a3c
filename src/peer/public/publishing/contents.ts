// Determines which blocks a publication consists of, and refuses those that must never be public.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { missingBlock } from '../../../base/failures.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { listsGroupBlocks } from '../../../content/pins/pool.ts'
import { type Block, codecs, isPrivateBlock, keyOfBlock } from '../../../core/block.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'
import { decodeState, nodes } from '../../../folders/map/encoding.ts'
import { NodeError } from '../../home/errors.ts'

/** A walk keeps the key of every block in memory. */
const blocksMax = 2_000_000

export function privateContent(what: string): NodeError {
  return new NodeError('REQUEST_INVALID', `${what} is in a private folder, so it cannot be published`)
}

/** The links of a block. Throws REQUEST_INVALID if they lead to a private folder's blocks or to a folder's history. */
export function publicLinks(block: Block): CID[] {
  const links = linksOf(block)

  const privateLink = links.find(isPrivateBlock)
  if (privateLink) throw privateContent(`${privateLink}`)

  if (block.cid.code === codecs.dagCbor && isFolderMetadata(block, links))
    throw new NodeError(
      'REQUEST_INVALID',
      `${block.cid} is a folder's internal data, which includes its history; publish the folder by its name instead`,
    )

  return links
}

/** Whether the block is a list of replicated blocks, a folder's state, or a node of a folder's tree of names. */
function isFolderMetadata(block: Block, links: readonly CID[]): boolean {
  if (listsGroupBlocks(block, links)) return true
  if (tryDecode(() => decodeState(block.bytes))) return true

  const node = tryDecode(() => nodes.decode(block.bytes))
  return Boolean(node?.rows?.length || node?.parts?.some(Boolean))
}

function tryDecode<T>(decode: () => T): T | undefined {
  try {
    return decode()
  } catch {
    return undefined
  }
}

export interface Contents {
  storedBytes: number
  isWhole: boolean
}

/** Walks the stored part of a DAG without reading its file data. Throws DAG_TOO_LARGE, and as `publicLinks` does. */
export async function storedContents(store: BlockStore, root: CID, { signal }: Abortable): Promise<Contents> {
  const contents = { storedBytes: 0, isWhole: true }
  const keys = new Set<string>()
  // The nodes whose links have been followed, by codec and key. The key alone would not do: the same bytes can be a
  // node with links under one codec, and a leaf under another.
  const expanded = new Set<string>()
  const pendingCids = [root]

  while (pendingCids.length > 0) {
    const cid = pendingCids.pop()!
    signal?.throwIfAborted()
    if (!store.has(cid)) {
      contents.isWhole = false
      continue
    }

    const key = keyOfBlock(cid)
    if (!keys.has(key)) {
      keys.add(key)
      contents.storedBytes += store.sizeOf(cid) ?? 0
    }
    if (keys.size > blocksMax)
      throw new FilesError('DAG_TOO_LARGE', `${root} has over ${blocksMax} blocks; publish it in parts`)

    const node = `${cid.code}/${key}`
    // `publicLinks` must see every dag-cbor value, since a folder's metadata need not have links.
    const isData = cid.code !== codecs.dagCbor && isLeaf(store, cid)
    if (isData || expanded.has(node)) continue
    expanded.add(node)

    const block = await store.get(cid, { signal }).catch(missingBlock)
    if (!block) {
      contents.isWhole = false
      continue
    }

    for (const link of publicLinks(block)) pendingCids.push(link)
  }

  return contents
}
