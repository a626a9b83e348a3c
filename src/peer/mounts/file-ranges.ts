// Reads ranges of files, and keeps their inner nodes decoded: decoding one costs more than fetching a leaf.
import type { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { FilesError } from '../../content/files/errors.ts'
import { fileOf } from '../../content/files/read/read.ts'
import { codecs, keyOfBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { readLimits } from '../fuse/read-limits.ts'
import type { BlockSource, Request } from './block-source.ts'

type FileNode = ReturnType<typeof fileOf>

/** A node of the file's tree, whose bytes start at `offset` in the file. */
interface Piece {
  cid: CID
  offset: number
  /** The size that the parent node records for this piece. */
  sizeBytes?: number
  depth: number
}

export class FileRanges {
  readonly #source: BlockSource
  readonly #nodes = new Lru<string, FileNode>(readLimits.linksCached, ({ links }) => links.length)

  constructor(source: BlockSource) {
    this.#source = source
  }

  /** The caller owns the result. Throws DAG_INVALID, also if the file ends before `to`. */
  async read(root: CID, from: number, to: number, request: Request): Promise<Uint8Array> {
    const range = new RangeBuffer(from, to)
    const pendingPieces: Piece[] = [{ cid: root, offset: 0, depth: 0 }]

    const visit = (piece: Piece): Promise<void> =>
      this.#withNode(piece.cid, request, (node) => {
        requireValid(piece, node)
        range.copyFrom(node.data, piece.offset)
        queueChildren(piece, node, range, pendingPieces)
      })

    while (pendingPieces.length > 0) {
      const batch = pendingPieces.splice(-limits.readAheadBlocks)
      await Promise.all(batch.map(visit))
    }

    if (!range.isFull) throw new FilesError('DAG_INVALID', `${root} ends before the file size that the folder lists`)
    return range.bytes
  }

  /** Calls `work` with the decoded node. The node's `data` must not be used after `work` has returned. */
  async #withNode(cid: CID, request: Request, work: (node: FileNode) => void): Promise<void> {
    const cachedNode = cid.code === codecs.raw ? undefined : this.#nodes.get(keyOfBlock(cid))
    if (cachedNode) {
      this.#source.touch(cid)
      return work(cachedNode)
    }

    await this.#source.use(cid, request, (block) => {
      const node = fileOf(block)
      if (node.links.length > 0 && node.data.byteLength === 0) this.#nodes.set(keyOfBlock(cid), node)
      work(node)
    })
  }
}

/** Collects a file's bytes from offset `from` up to `to`. They may arrive in any order. */
class RangeBuffer {
  readonly from: number
  readonly to: number
  /** Allocated when the first bytes arrive. */
  #bytes: Uint8Array | undefined
  #filledBytes = 0

  constructor(from: number, to: number) {
    this.from = from
    this.to = to
  }

  get isFull(): boolean {
    return this.#filledBytes === this.to - this.from
  }

  get bytes(): Uint8Array {
    return this.#bytes ?? new Uint8Array()
  }

  /** Copies the part of `data` that is in the range. `data` starts at `offset` in the file. */
  copyFrom(data: Uint8Array, offset: number): void {
    const { from, to } = this
    const dataInRange = data.subarray(Math.max(0, from - offset), to - offset)
    if (dataInRange.byteLength === 0) return

    this.#bytes ??= Buffer.allocUnsafeSlow(to - from)
    this.#bytes.set(dataInRange, Math.max(0, offset - from))
    this.#filledBytes += dataInRange.byteLength
  }
}

function requireValid(piece: Piece, { sizeBytes }: FileNode): void {
  const hasStatedSize = piece.sizeBytes === undefined || piece.sizeBytes === sizeBytes
  if (!hasStatedSize || piece.depth > limits.fileDepthMax)
    throw new FilesError(
      'DAG_INVALID',
      `block ${piece.cid} has a different size than its parent block states, or is nested too deeply`,
    )
}

/** Queues the children that overlap the range. In the file, they follow the node's own data, one after another. */
function queueChildren(parent: Piece, { data, links, linkSizes }: FileNode, range: RangeBuffer, queue: Piece[]): void {
  let offset = parent.offset + data.byteLength

  for (let at = 0; at < links.length && offset < range.to; at++) {
    const sizeBytes = linkSizes[at]!
    const reachesRange = sizeBytes > 0 && offset + sizeBytes > range.from
    if (reachesRange) queue.push({ cid: links[at]!.cid, offset, sizeBytes, depth: parent.depth + 1 })
    offset += sizeBytes
  }
}
