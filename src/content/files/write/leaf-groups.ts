// Files of one raw block, asked for in groups while the folders are gone through. One by one each would wait for a round trip, and
// cost more in promises than in bytes. Groups are as large as their links say.
//
// Some files come last, through the store: those that nobody has now, which would hold up all others; those that are larger than their
// links say, which would fill the memory; and those with the bytes of another, which would be fetched again and again.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../../core/ports.ts'
import { Lanes } from '../lanes.ts'
import { Seen } from '../read/dag.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { linksOf } from '../unixfs/links.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'

export interface LeafFile {
  cid: CID
  path: string
  /** As its link says. */
  sizeBytes: number
  /** Nothing was at its path a moment ago. */
  fresh: boolean
}

export interface LeafGroupsDeps {
  reader: BlockReader
  /** Whether the blocks go into the store as well. */
  isKept: boolean
  /** Asked of those that are not fresh: true if it need not be fetched. */
  isThere(file: LeafFile): Promise<boolean>
  write(file: LeafFile, block: Block): Promise<void>
}

/** True for an entry of a folder that comes in a group. */
export function isGrouped({ cid, tsize }: Link): boolean {
  return cid.code === codecs.raw && tsize > 0 && tsize <= limits.blockBytesMax
}

/** The links of a block without those to pieces of large files and to files that come in groups: these are written as they come. */
export const linksBesidesPieces: LinksOf = (block) => {
  const node = block.cid.code === codecs.dagPb ? unixfsOf(block) : undefined
  if (node?.type !== 'file' && node?.type !== 'directory' && node?.type !== 'shard') return linksOf(block)
  const isPiece = node.type === 'file' ? ({ cid }: Link) => cid.code === codecs.raw : isGrouped
  return node.links.filter((link) => !isPiece(link)).map(({ cid }) => cid)
}

export class LeafGroups implements AsyncDisposable {
  readonly #deps: LeafGroupsDeps
  readonly #lanes: Lanes
  readonly #seen = new Seen()
  readonly #last: LeafFile[] = []
  readonly #over = new AbortController()
  #bringing: Promise<unknown> = Promise.resolve()
  #files: LeafFile[] = []
  #bytes = 0

  constructor(deps: LeafGroupsDeps, options: Abortable) {
    this.#deps = deps
    this.#lanes = new Lanes(limits.leafGroupsInFlight, options)
  }

  /** True when the group is full, and is to be sent. */
  add(file: LeafFile): boolean {
    this.#files.push(file)
    this.#bytes += file.sizeBytes
    return this.#files.length >= limits.leafGroupFiles || this.#bytes >= limits.leafGroupBytes
  }

  /** Asks for those that were added, when there is room. Throws what went wrong with earlier ones. */
  async send(): Promise<void> {
    const files = this.#files
    this.#files = []
    this.#bytes = 0
    if (files.length > 0) await this.#lanes.start(async () => await this.#bring(await this.#missing(files)))
  }

  /** Resolves when all that were sent have been written. Throws for one that cannot be had, after all others. */
  async end(): Promise<void> {
    const { reader, write } = this.#deps
    const { signal } = this.#lanes
    await this.#lanes.idle()
    let failure: unknown
    for (const file of this.#last) {
      const block = await reader.get(file.cid, { signal }).catch((error: unknown) => {
        signal.throwIfAborted()
        failure ??= error
      })
      if (block) await write(file, block)
    }
    if (failure) throw failure
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lanes[Symbol.asyncDispose]()
    this.#over.abort()
    await this.#bringing
  }

  async #missing(files: LeafFile[]): Promise<LeafFile[]> {
    const missing: LeafFile[] = []
    for (const file of files) {
      this.#lanes.signal.throwIfAborted()
      if (file.fresh || !(await this.#deps.isThere(file))) missing.push(file)
    }
    return missing
  }

  async #bring(files: LeafFile[]): Promise<void> {
    const { reader, isKept, write } = this.#deps
    const { signal } = this.#lanes
    const mayWait = this.#last.length < limits.fetchFrontierMax
    const asked = mayWait ? files.filter(({ cid }) => this.#seen.add(cid)) : files
    const sizes = new Map(asked.map(({ cid, sizeBytes }) => [cid, sizeBytes]))
    const blocks = new Map<CID, Block>()
    const onLeaf = (cid: CID, { bytes, memory }: Block) => {
      // The same bytes may have been asked for under another codec.
      if (bytes.byteLength <= sizes.get(cid)!) blocks.set(cid, Block.known(cid, bytes, memory).lasting())
    }
    try {
      await reader.bringAll?.([...sizes.keys()], { signal, isKept, onLeaf, skipsLacking: mayWait })
    } finally {
      // What has come need not come again, whatever became of the rest.
      for (const file of files) if (blocks.has(file.cid)) await write(file, blocks.get(file.cid)!)
    }
    const rest = files.filter(({ cid }) => !blocks.has(cid))
    if (!mayWait) for (const file of rest) await write(file, await reader.get(file.cid, { signal }))
    else if (rest.length > 0) {
      this.#last.push(...rest)
      const cids = rest.map(({ cid }) => cid)
      // Whoever reads them hears what went wrong.
      const bringing = reader.bringAll?.(cids, { signal: this.#over.signal }).catch(() => {})
      this.#bringing = Promise.all([this.#bringing, bringing])
    }
  }
}
