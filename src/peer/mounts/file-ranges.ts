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
    let bytes: Uint8Array | undefined
    let filledBytes = 0
    const pendingPieces: Piece[] = [{ cid: root, offset: 0, depth: 0 }]

    // Copies the part of a node's own data that lies in the range, and queues the children that overlap the range.
    const expand = (piece: Piece, { data, links, linkSizes, sizeBytes }: FileNode): void => {
      const hasStatedSize = (piece.sizeBytes ?? sizeBytes) === sizeBytes
      if (!hasStatedSize || piece.depth > limits.fileDepthMax)
        throw new FilesError(
          'DAG_INVALID',
          `block ${piece.cid} has a different size than its parent block states, or is nested too deeply`,
        )

      const dataInRange = data.subarray(Math.max(0, from - piece.offset), to - piece.offset)
      if (dataInRange.byteLength > 0) {
        bytes ??= Buffer.allocUnsafeSlow(to - from)
        bytes.set(dataInRange, Math.max(0, piece.offset - from))
        filledBytes += dataInRange.byteLength
      }

      let offset = piece.offset + data.byteLength
      for (let at = 0; at < links.length && offset < to; at++) {
        const childBytes = linkSizes[at]!
        const reachesRange = childBytes > 0 && offset + childBytes > from
        if (reachesRange)
          pendingPieces.push({ cid: links[at]!.cid, offset, sizeBytes: childBytes, depth: piece.depth + 1 })
        offset += childBytes
      }
    }

    const visit = (piece: Piece): Promise<void> => this.#withNode(piece.cid, request, (node) => expand(piece, node))
    while (pendingPieces.length > 0) {
      const batch = pendingPieces.splice(-limits.readAheadBlocks)
      await Promise.all(batch.map(visit))
    }

    if (filledBytes !== to - from)
      throw new FilesError('DAG_INVALID', `${root} ends before the file size that the folder lists`)
    return bytes ?? new Uint8Array()
  }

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
