// Splits one file into leaves and inner nodes. Reading runs ahead of hashing, within a memory budget that all files of
// one operation share. A file that changes while it is read is rejected, because the result would mix two versions.
//
// A leaf's bytes are normally copied into the store. Instead, the store may point into a *clone* (a copy-on-write copy
// of the file) or into the user's file itself, through a *reference* or a *location* (see `AddFileOptions`).
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { abandoned, handledElsewhere } from '../../../base/failures.ts'
import { Slots } from '../../../base/slots.ts'
import { Block, type LentMemory } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter, Clone, OnProgress } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { Seen } from '../read/dag.ts'
import { closeFile, describe, describeExactly, describeOpen, openToRead, readAt, type Stats } from '../system/disk.ts'
import { attributeBytes } from '../unixfs/attributes.ts'
import { FileLayout } from '../unixfs/layout.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { leafBlock, type Part, partOf } from '../unixfs/unixfs.ts'

/** The user's file that contains a leaf. `use` says how the leaf's location is recorded (see `AddFileOptions`). */
interface Origin {
  path: string
  mtimeMs: number
  use: 'reference' | 'only' | 'also'
}

export interface AddFileOptions {
  /** Store references to the file instead of its raw leaves. A referenced leaf counts as present for pins. */
  reference: boolean
  /**
   * Records where raw leaves are in the file, either instead of storing them (`only`) or in addition (`also`). A
   * location does not count as a copy.
   */
  locations?: 'only' | 'also' | undefined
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

  put(block: Block): Promise<void> {
    this.#count(block)
    return this.#writer.put(block, { signal: this.signal })
  }

  /** A pooled buffer for a leaf, which the caller must release; undefined if none is available. */
  lend(sizeBytes: number): LentMemory | undefined {
    return this.#writer.lend?.(sizeBytes)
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

  /**
   * Adds the next leaf of the file at `path`. With a `clone`, or an `origin` whose use is not `also`, the writer
   * records the position of the bytes instead of copying them, if it can.
   */
  async putLeaf(
    bytes: Uint8Array,
    offset: number,
    path: string,
    { origin, clone, more, memory, cid }: LeafOptions = {},
  ): Promise<Part> {
    this.signal?.throwIfAborted()
    const block = cid ? Block.known(cid, bytes, memory) : leafBlock(this.profile, bytes, { more, memory })
    this.#count(block)

    const length = bytes.byteLength
    await this.#storeLeaf(block, { offset, length }, { origin, clone })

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

/** Adds the file at an absolute path. Throws FILE_CHANGED, SPECIAL_FILE, PERMISSION, NOT_FOUND_PATH. */
export async function addFile(run: AddRun, path: string, options: AddFileOptions): Promise<Part> {
  const content = await readOrClone(run, path, options)
  if ('root' in content) return content.root

  // Read from the clone, which stays unchanged whatever happens to the original.
  const descriptor = await openToRead(content.clone.path)
  try {
    return await addOpenFile(run, { descriptor, path, ...content })
  } finally {
    await closeFile(descriptor, path)
  }
}

/** A file that has been cloned, and whose content remains to be added. */
interface ClonedFile {
  clone: Clone
  sizeBytes: number
  origin: Origin | undefined
}

/** Clones the file if that is possible and useful, and otherwise adds it. Throws if it changes meanwhile. */
async function readOrClone(run: AddRun, path: string, options: AddFileOptions): Promise<{ root: Part } | ClonedFile> {
  const use = useOfOrigin(run.profile, options)
  const descriptor = await openToRead(path)

  try {
    const before = await describeOpen(descriptor, path)
    if (!before.isFile())
      throw new FilesError('SPECIAL_FILE', `'${path}' is not a file, a directory or a symbolic link`)

    const sizeBytes = before.size
    const origin = use && { path, mtimeMs: before.mtimeMs, use }
    const storesBytes = use !== 'reference' && use !== 'only'
    const clone = storesBytes ? await run.clone(path, sizeBytes) : undefined
    if (clone) {
      await requireUnchanged(path, before)
      return { clone, sizeBytes, origin }
    }

    const root = await addOpenFile(run, { descriptor, path, sizeBytes, origin })
    await requireUnchanged(path, before)
    return { root }
  } finally {
    await closeFile(descriptor, path)
  }
}

/** Checks the path instead of the open descriptor, to also detect that another file has replaced this one. */
async function requireUnchanged(path: string, before: Pick<Stats, 'size' | 'mtimeMs' | 'ino'>): Promise<void> {
  const after = await describe(path)
  const isUnchanged = after?.size === before.size && after.mtimeMs === before.mtimeMs && after.ino === before.ino
  if (!isUnchanged) throw fileChangedError(path)
}

function useOfOrigin(profile: Profile, options: AddFileOptions): Origin['use'] | undefined {
  if (options.reference) return 'reference'
  return profile.rawLeaves ? options.locations : undefined
}

interface OpenFile {
  descriptor: number
  path: string
  sizeBytes: number
  origin?: Origin | undefined
  clone?: Clone | undefined
}

async function addOpenFile(run: AddRun, { descriptor, path, sizeBytes, origin, clone }: OpenFile): Promise<Part> {
  const layout = new FileLayout(run.profile)
  const attributes = await run.attributesOf(path)
  // A file of one chunk has no inner node, so its leaf carries the attributes.
  const leafAttributes = sizeBytes <= run.profile.chunkBytes ? attributes : undefined

  for await (const { bytes, offset, memory } of readChunks(run, descriptor, path, sizeBytes)) {
    const leaf = await run.putLeaf(bytes, offset, path, { origin, clone, more: leafAttributes, memory })
    await run.putAll(layout.add(leaf))
  }

  const { root, done } = layout.finish(attributes)
  await run.putAll(done)
  run.files++
  return root
}

interface Chunk {
  bytes: Uint8Array
  offset: number
  memory?: LentMemory | undefined
}

interface PendingRead {
  bytes: Promise<Uint8Array | undefined>
  memory: Promise<LentMemory | undefined>
  /** Resolves to the function that returns the chunk's share of the memory budget. */
  giveBack: Promise<() => void>
}

/**
 * Yields the chunks of an open file in order, or one empty chunk for an empty file. Each is valid, and counts against
 * the memory budget, until the next is requested. Buffers are pooled, because fresh ones must be mapped and are slow to
 * return to the system.
 */
async function* readChunks(run: AddRun, descriptor: number, path: string, sizeBytes: number): AsyncGenerator<Chunk> {
  if (sizeBytes === 0) {
    yield { bytes: new Uint8Array(0), offset: 0 }
    return
  }

  const pendingReads: PendingRead[] = []
  let requestedBytes = 0
  let offset = 0

  try {
    while (offset < sizeBytes) {
      while (requestedBytes < sizeBytes && pendingReads.length < fileIoLimits.fileChunksAhead) {
        const length = Math.min(run.profile.chunkBytes, sizeBytes - requestedBytes)
        pendingReads.push(startRead(run, { descriptor, path, offset: requestedBytes, length }))
        requestedBytes += length
      }

      const oldestRead = pendingReads[0]!
      const bytes = await oldestRead.bytes
      if (!bytes) throw fileChangedError(path)
      yield { bytes, offset, memory: await oldestRead.memory }

      offset += bytes.byteLength
      pendingReads.shift()
      await releaseChunk(oldestRead)
    }
  } finally {
    // Wait for the reads in flight, because the caller closes the descriptor next.
    for (const read of pendingReads) {
      await read.bytes.catch(abandoned)
      await releaseChunk(read)
    }
  }
}

/** Reads a chunk as soon as the memory budget has room for it. */
function startRead(
  run: AddRun,
  { descriptor, path, offset, length }: { descriptor: number; path: string; offset: number; length: number },
): PendingRead {
  const giveBack = run.bytesInFlight.take(length)
  const memory = giveBack.then(() => run.lend(length))
  const bytes = memory.then((lent) => readAt(descriptor, path, offset, length, lent?.bytes))
  bytes.catch(handledElsewhere)
  return { bytes, memory, giveBack }
}

async function releaseChunk(read: PendingRead): Promise<void> {
  const memory = await read.memory
  memory?.release()

  const giveBack = await read.giveBack
  giveBack()
}

function fileChangedError(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' changed while it was being added; add it again`, { retryable: true })
}
