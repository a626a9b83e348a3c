// Reads ranges of files, and keeps their inner nodes decoded: decoding one costs more than fetching a leaf.
import type { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { FilesError } from '../../files/errors.ts'
import { fileOf } from '../../files/read/read.ts'
import { readLimits } from '../../mount/read-limits.ts'
import type { BlockSource, Request } from './block-source.ts'

type FileNode = ReturnType<typeof fileOf>

interface Piece {
  cid: CID
  offset: number
  /** What its parent claims. */
  sizeBytes?: number
  depth: number
}

export class FileRanges {
  readonly #source: BlockSource
  readonly #nodes = new Lru<string, FileNode>(readLimits.linksCached, ({ links }) => links.length)

  constructor(source: BlockSource) {
    this.#source = source
  }

  /** Throws DAG_INVALID, also if the file ends before `to`. */
  async read(root: CID, from: number, to: number, request: Request): Promise<Uint8Array> {
    const parts: [offset: number, bytes: Uint8Array][] = []
    const waiting: Piece[] = [{ cid: root, offset: 0, depth: 0 }]
    const expand = async (piece: Piece): Promise<void> => {
      const { data, links, linkSizes } = await this.#node(piece, request)
      const own = data.subarray(Math.max(0, from - piece.offset), to - piece.offset)
      if (own.byteLength > 0) parts.push([piece.offset, own])
      let offset = piece.offset + data.byteLength
      for (let at = 0; at < links.length && offset < to; at++) {
        const sizeBytes = linkSizes[at]!
        if (sizeBytes > 0 && offset + sizeBytes > from)
          waiting.push({ cid: links[at]!.cid, offset, sizeBytes, depth: piece.depth + 1 })
        offset += sizeBytes
      }
    }
    while (waiting.length > 0) await Promise.all(waiting.splice(-limits.readAheadBlocks).map(expand))
    const sorted = parts.sort(([a], [b]) => a - b).map(([, bytes]) => bytes)
    const bytes = sorted.length === 1 ? sorted[0]! : Buffer.concat(sorted)
    if (bytes.byteLength < to - from) throw new FilesError('DAG_INVALID', `${root} is shorter than recorded`)
    return bytes
  }

  async #node({ cid, sizeBytes, depth }: Piece, request: Request): Promise<FileNode> {
    const known = cid.code === codecs.raw ? undefined : this.#nodes.get(`${cid}`)
    const node = known ?? fileOf(await this.#source.get(cid, request))
    if (known) this.#source.touch(cid)
    else if (node.links.length > 0 && node.data.byteLength === 0) this.#nodes.set(`${cid}`, node)
    if ((sizeBytes ?? node.sizeBytes) !== node.sizeBytes || depth > limits.fileDepthMax)
      throw new FilesError('DAG_INVALID', `block ${cid} does not fit its place in the file`)
    return node
  }
}
