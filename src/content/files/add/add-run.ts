// The state that the files of one add operation share, and the ways in which it stores a leaf:
// - Normally the leaf's bytes are copied into the store.
// - With a *clone*, a copy-on-write copy of the file, the store points into the clone instead.
// - With an `Origin`, the store records where the bytes are in the user's own file.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Slots } from '../../../base/slots.ts'
import { Block, hashAheadFor, type LentMemory, sha256Code } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter, Clone, LeftBytes, OnProgress } from '../../../core/ports.ts'
import { fileIoLimits } from '../limits.ts'
import { Seen } from '../read/dag.ts'
import { describeExactly } from '../system/disk.ts'
import { attributeBytes } from '../unixfs/attributes.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { copiedLeafBlock, leafBlock, type Part, partOf } from '../unixfs/unixfs.ts'

/** The user's file that contains a leaf. */
export interface Origin {
  path: string
  mtimeMs: number
  /**
   * - `reference`: the bytes are not stored, and the leaf counts as present for pins.
   * - `only`: the bytes are not stored, and their location does not count as a copy.
   * - `also`: the location is recorded, and the bytes are stored too.
   */
  use: 'reference' | 'only' | 'also'
}

/**
 * Which metadata of files, directories and symbolic links is stored with their content. Storing it changes the CIDs.
 */
export interface Preserving {
  preserveMode?: boolean | undefined
  preserveMtime?: boolean | undefined
}

interface RunOptions extends Preserving, Abortable {
  profile: Profile
  onProgress?: OnProgress | undefined
  totalBytes?: number | undefined
}

interface LeafOptions {
  origin?: Origin | undefined
  clone?: Clone | undefined
  /** The encoded mode and time of a file that has only this leaf. */
  more?: Uint8Array | undefined
  /** The pooled buffer that holds the bytes, if any. It will be reused. */
  memory?: LentMemory | undefined
  /** The CID of the bytes as a raw leaf, if they have already been hashed. */
  cid?: CID | undefined
}

/** The state of one add operation: its block writer, memory budget and running totals. */
export class AddRun {
  readonly profile: Profile
  readonly signal: AbortSignal | undefined
  readonly bytesInFlight = new Slots(fileIoLimits.fileBytesInFlightMax)
  // The running totals. `Added` in add.ts describes them.
  blocks = 0
  files = 0
  sizeBytes = 0
  dagBytes = 0
  skipped = 0
  hidden = 0
  misnamed = 0

  readonly #preserving: Preserving
  readonly #seen = new Seen()
  readonly #writer: BlockWriter
  readonly #onProgress: OnProgress | undefined
  readonly #totalBytes: number | undefined

  constructor(writer: BlockWriter, options: RunOptions) {
    this.#writer = writer
    this.#preserving = options

    // A raw leaf cannot carry a mode or time, so preserving either turns raw leaves off, as in Kubo.
    const hasAttributes = options.preserveMode || options.preserveMtime
    this.profile = hasAttributes ? { ...options.profile, rawLeaves: false } : options.profile

    this.signal = options.signal
    this.#onProgress = options.onProgress
    this.#totalBytes = options.totalBytes
  }

  expect(totalBytes: () => ReturnType<LeftBytes>): void {
    this.#writer.expect?.(async () => {
      const total = await totalBytes()
      return total === undefined ? undefined : total - this.sizeBytes
    })
  }

  put(block: Block): Promise<void> {
    this.#count(block)
    return this.#writer.put(block, { signal: this.signal })
  }

  /** A pooled buffer for a leaf, which the caller must release; undefined if none is available. */
  lend(sizeBytes: number): LentMemory | undefined {
    return this.#writer.lend?.(sizeBytes)
  }

  /** Hashes a filled buffer on another thread, if that is worthwhile and its bytes become a leaf as they are. */
  hashAhead(memory: LentMemory | undefined): Promise<void> | undefined {
    const { rawLeaves, hashCode = sha256Code } = this.profile
    return rawLeaves ? hashAheadFor(hashCode, memory) : undefined
  }

  async putAll(blocks: Iterable<Block>): Promise<void> {
    for (const block of blocks) await this.put(block)
  }

  /** A copy-on-write clone of the file; undefined if cloning is impossible or not worthwhile. */
  async clone(path: string, sizeBytes: number): Promise<Clone | undefined> {
    // Do not clone a small file, which is cheaper to store in the catalog. A clone is also useless without raw leaves,
    // because other leaves are not exact byte ranges of the file.
    if (sizeBytes <= limits.inlineBytesMax || !this.profile.rawLeaves) return undefined
    return await this.#writer.clone?.(path)
  }

  /** Adds the next leaf of the file at `path`. */
  async putLeaf(
    bytes: Uint8Array,
    offset: number,
    path: string,
    { origin, clone, more, memory, cid }: LeafOptions = {},
  ): Promise<Part> {
    // A leaf that is not raw is no range of the file, so it has neither an origin nor a clone.
    if (!this.profile.rawLeaves) return await this.putCopiedLeaf(bytes, path, more)

    this.signal?.throwIfAborted()
    const block = cid ? Block.known(cid, bytes, memory) : leafBlock(this.profile, bytes, { memory })
    this.#count(block)

    const length = bytes.byteLength
    await this.#storeLeaf(block, { offset, length }, { origin, clone })

    this.sizeBytes += length
    this.reportProgress(path)
    return partOf(block, length)
  }

  /** Adds the next leaf as a copy, in a pooled buffer if one is free. The caller may reuse `content` afterwards. */
  async putCopiedLeaf(content: Uint8Array, path: string, attributeBytes?: Uint8Array): Promise<Part> {
    this.signal?.throwIfAborted()
    const block = copiedLeafBlock(this.profile, content, { attributeBytes, lend: (sizeBytes) => this.lend(sizeBytes) })
    try {
      await this.put(block)
    } finally {
      block.memory?.release()
    }

    const length = content.byteLength
    this.sizeBytes += length
    this.reportProgress(path)
    return partOf(block, length)
  }

  async #storeLeaf(
    block: Block,
    range: { offset: number; length: number },
    { origin, clone }: LeafOptions,
  ): Promise<void> {
    const writer = this.#writer
    const options = { signal: this.signal }
    // An empty leaf has no bytes to point to.
    if (range.length === 0) return await writer.put(block, options)

    if (origin) {
      const position = { path: origin.path, mtimeMs: origin.mtimeMs, ...range }
      if (origin.use === 'reference') return await writer.putReference(block, position, options)

      await writer.putLocation?.(block.cid, position, options)
      // A writer that cannot record locations stores the bytes instead.
      if (origin.use === 'only' && writer.putLocation) return
    }

    if (clone) await writer.putCloned!(block.cid, { clone, ...range }, options)
    else await writer.put(block, options)
  }

  /** The mode and modification time of a path, encoded for its node; undefined if neither is preserved. */
  async attributesOf(path: string, { isLink = false } = {}): Promise<Uint8Array | undefined> {
    const keepsMode = this.#preserving.preserveMode && !isLink
    const keepsMtime = this.#preserving.preserveMtime
    if (!keepsMode && !keepsMtime) return undefined

    const { mode, mtimeNs } = await describeExactly(path)
    return attributeBytes({ mode: keepsMode ? mode : undefined, mtimeNs: keepsMtime ? mtimeNs : undefined })
  }

  /** Counts a raw leaf that an earlier operation has stored. */
  countStoredLeaf({ cid, sizeBytes }: Part): void {
    this.blocks++
    this.sizeBytes += sizeBytes
    if (this.#seen.add(cid)) this.dagBytes += sizeBytes
  }

  #count({ cid, bytes }: Block): void {
    this.blocks++
    if (this.#seen.add(cid)) this.dagBytes += bytes.byteLength
  }

  reportProgress(note: string): void {
    this.#onProgress?.({ phase: 'reading', done: this.sizeBytes, total: this.#totalBytes, unit: 'bytes', note })
  }

  skip(path: string, kind: string): void {
    this.skipped++
    this.reportProgress(`skipped '${path}': it is ${kind}`)
  }

  skipMisnamed(path: string): void {
    this.misnamed++
    this.reportProgress(`skipped '${path}': its name is not valid UTF-8`)
  }
}
