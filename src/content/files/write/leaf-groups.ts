// Fetches files of one raw block in batches while the directories are traversed. A batch is called a group here, and is
// unrelated to the groups of replication. Fetched individually, each file would wait for a round trip, and the overhead
// would exceed the work on its data. A group's size is the sum of the sizes that the directory links declare.
//
// Three kinds of files are postponed to the end and fetched through the store: files that no peer has now, which would
// delay the others; files larger than their links declare, which could exhaust memory; and duplicates of other files,
// which would be fetched repeatedly.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../../core/ports.ts'
import { Lanes } from '../lanes.ts'
import { fileIoLimits } from '../limits.ts'
import { Seen } from '../read/dag.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { linksOf } from '../unixfs/links.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import type { MissingEntries } from './missing.ts'

export interface LeafFile {
  cid: CID
  path: string
  /** The size that its link declares. */
  sizeBytes: number
  /** True if its path did not exist when the directory was listed. */
  fresh: boolean
}

export interface LeafGroupsDeps {
  reader: BlockReader
  /** Whether the blocks go into the store as well. */
  isKept: boolean
  /** Called for files that are not `fresh`. Returns true if the file need not be fetched. */
  isThere(file: LeafFile): Promise<boolean>
  write(file: LeafFile, block: Block): Promise<void>
  missing: MissingEntries
}

/** True if a directory entry is fetched as part of a group. */
export function isGrouped({ cid, tsize }: Link): boolean {
  return cid.code === codecs.raw && tsize > 0 && tsize <= limits.blockBytesMax
}

/**
 * A block's links without the *pieces*, which are the blocks that are written as they arrive: the raw leaves of a large
 * file, and the grouped files of a directory.
 */
export const linksBesidesPieces: LinksOf = (block) => {
  if (block.cid.code !== codecs.dagPb) return linksOf(block)
  const node = unixfsOf(block)
  if (node.type === 'symlink' || node.type === 'node') return linksOf(block)

  if (node.type === 'file') return node.links.map(({ cid }) => cid).filter((cid) => cid.code !== codecs.raw)
  return node.links.filter((link) => !isGrouped(link)).map(({ cid }) => cid)
}

export class LeafGroups implements AsyncDisposable {
  readonly #deps: LeafGroupsDeps
  readonly #lanes: Lanes
  readonly #seen = new Seen()
  readonly #postponed: LeafFile[] = []
  readonly #disposal = new AbortController()
  #backgroundFetches: Promise<unknown> = Promise.resolve()
  #groupFiles: LeafFile[] = []
  #groupBytes = 0

  constructor(deps: LeafGroupsDeps, options: Abortable) {
    this.#deps = deps
    this.#lanes = new Lanes(fileIoLimits.leafGroupsInFlight, options)
  }

  /** Adds a file to the current group. Returns true if the group is full, and the caller should call `send`. */
  add(file: LeafFile): boolean {
    this.#groupFiles.push(file)
    this.#groupBytes += file.sizeBytes
    return this.#groupFiles.length >= fileIoLimits.leafGroupFiles || this.#groupBytes >= fileIoLimits.leafGroupBytes
  }

  /** Requests the current group once a lane is free. Throws if an earlier group has failed. */
  async send(): Promise<void> {
    const files = this.#groupFiles
    this.#groupFiles = []
    this.#groupBytes = 0
    if (files.length === 0) return

    await this.#lanes.start(async () => {
      const missing = await this.#missingAmong(files)
      await this.#fetchAndWrite(missing)
    })
  }

  /** Resolves when all requested files are written. An unavailable file throws only after the others are done. */
  async end(): Promise<void> {
    const { write } = this.#deps
    const { signal } = this.#lanes
    await this.#lanes.idle()

    let failure: unknown
    for (const file of this.#postponed) {
      const block = await this.#get(file).catch((error: unknown) => {
        signal.throwIfAborted()
        failure ??= error
      })
      if (block) await write(file, block)
    }

    if (failure) throw failure
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lanes[Symbol.asyncDispose]()
    this.#disposal.abort()
    await this.#backgroundFetches
  }

  async #missingAmong(files: LeafFile[]): Promise<LeafFile[]> {
    const missing: LeafFile[] = []
    for (const file of files) {
      this.#lanes.signal.throwIfAborted()
      if (file.fresh || !(await this.#deps.isThere(file))) missing.push(file)
    }
    return missing
  }

  async #fetchAndWrite(files: LeafFile[]): Promise<void> {
    // If too many files are postponed already, all files of this group are fetched now.
    const mayPostpone = this.#postponed.length < limits.fetchFrontierMax
    const unwritten = await this.#fetchTogether(files, { mayPostpone })

    if (mayPostpone) {
      this.#postpone(unwritten)
    } else {
      for (const file of unwritten) {
        const block = await this.#get(file)
        if (block) await this.#deps.write(file, block)
      }
    }
  }

  /** Undefined if the file has been noted as missing. */
  async #get({ cid, path }: LeafFile): Promise<Block | undefined> {
    let block: Block | undefined
    await this.#deps.missing.unlessMissing(path, async () => {
      block = await this.#deps.reader.get(cid, { signal: this.#lanes.signal })
    })
    return block
  }

  /** Fetches files with one request, and writes those that arrive. Returns the others. */
  async #fetchTogether(files: LeafFile[], { mayPostpone }: { mayPostpone: boolean }): Promise<LeafFile[]> {
    const { reader, isKept, write } = this.#deps
    const { signal } = this.#lanes

    // A duplicate is not requested, so it ends up postponed.
    const requested = mayPostpone ? this.#withoutDuplicates(files) : files

    // Both maps are keyed by the CID object of a file. `onLeaf` receives the same object that was requested.
    const declaredSizes = new Map(requested.map(({ cid, sizeBytes }) => [cid, sizeBytes]))
    const arrivedBlocks = new Map<CID, Block>()
    const onLeaf = (cid: CID, { bytes, memory }: Block) => {
      const isAsDeclared = bytes.byteLength <= declaredSizes.get(cid)!
      // Use the requested CID, because the block may have been fetched under a CID with another codec.
      if (isAsDeclared) arrivedBlocks.set(cid, Block.known(cid, bytes, memory).lasting())
    }

    try {
      await reader.fetchAll?.([...declaredSizes.keys()], { signal, isKept, onLeaf, skipsLacking: mayPostpone })
    } finally {
      // Write the blocks that arrived even if the rest failed, so that they need not be fetched again.
      for (const file of files) {
        const block = arrivedBlocks.get(file.cid)
        if (block) await write(file, block)
      }
    }

    return files.filter(({ cid }) => !arrivedBlocks.has(cid))
  }

  /** Leaves out the files whose CID has been seen before, and remembers the CIDs of the others. */
  #withoutDuplicates(files: LeafFile[]): LeafFile[] {
    const distinct: LeafFile[] = []
    for (const file of files) {
      const isNew = this.#seen.add(file.cid)
      if (isNew) distinct.push(file)
    }
    return distinct
  }

  /** Starts fetching files into the store, from which `end` writes them. */
  #postpone(files: LeafFile[]): void {
    if (files.length === 0) return
    this.#postponed.push(...files)

    const cids = files.map(({ cid }) => cid)
    // Errors can be ignored here, because `end` reads these blocks and reports them.
    const fetching = this.#deps.reader.fetchAll?.(cids, { signal: this.#disposal.signal }).catch(handledElsewhere)
    this.#backgroundFetches = Promise.all([this.#backgroundFetches, fetching])
  }
}
