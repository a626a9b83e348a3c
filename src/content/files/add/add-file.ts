// One file becomes leaves and inner nodes. Reading runs ahead of hashing, within a budget of bytes that all files of one
// operation share; a file that changes under our hands is refused, because half of each version is neither.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Slots } from '../../../base/slots.ts'
import { Block, type LentMemory } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter, Clone, OnProgress } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { Seen } from '../read/dag.ts'
import { closeFile, describe, describeExactly, describeOpen, openToRead, readAt } from '../system/disk.ts'
import { attributeBytes } from '../unixfs/attributes.ts'
import { FileLayout } from '../unixfs/layout.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { leafBlock, type Part, partOf } from '../unixfs/unixfs.ts'

/** Where the bytes of a leaf lie, if they are to stay there. */
interface Origin {
  path: string
  mtimeMs: number
  use: 'reference' | 'only' | 'also'
}

export interface AddFileOptions {
  /** Raw leaves stay in the file and count as present for pins. */
  reference: boolean
  /** Records the locations of raw leaves, which count as no copy: instead of storing the leaves (`only`), or in addition. */
  locations?: 'only' | 'also' | undefined
}

/** What is kept of files, folders and links besides their content. It gives them other CIDs. */
export interface Preserving {
  preserveMode?: boolean | undefined
  preserveMtime?: boolean | undefined
}

/** One adding operation: where blocks go, and what has been done so far. */
export class AddRun {
  readonly profile: Profile
  readonly signal: AbortSignal | undefined
  readonly bytesInFlight = new Slots(limits.fileBytesInFlightMax)
  blocks = 0
  files = 0
  sizeBytes = 0
  dagBytes = 0
  skipped = 0
  hidden = 0
  misnamed = 0
  readonly #keeps: Preserving
  readonly #seen = new Seen()
  readonly #writer: BlockWriter
  readonly #onProgress: OnProgress | undefined
  readonly #totalBytes: number | undefined

  constructor(
    writer: BlockWriter,
    options: { profile: Profile; onProgress?: OnProgress | undefined; totalBytes?: number | undefined } & Preserving &
      Abortable,
  ) {
    this.#writer = writer
    this.#keeps = options
    // As in Kubo: a raw leaf has no place for them.
    const hasMore = options.preserveMode || options.preserveMtime
    this.profile = hasMore ? { ...options.profile, rawLeaves: false } : options.profile
    this.signal = options.signal
    this.#onProgress = options.onProgress
    this.#totalBytes = options.totalBytes
  }

  put(block: Block): Promise<void> {
    this.#count(block)
    return this.#writer.put(block, { signal: this.signal })
  }

  /** Memory for the bytes of a leaf; undefined if there is none now. The caller holds it. */
  lend(sizeBytes: number): LentMemory | undefined {
    return this.#writer.lend?.(sizeBytes)
  }

  async putAll(blocks: Iterable<Block>): Promise<void> {
    for (const block of blocks) await this.put(block)
  }

  /** The file as it is now, if the store can keep it without a second copy of its bytes. */
  async clone(path: string, sizeBytes: number): Promise<Clone | undefined> {
    // Smaller blocks cost less in the catalog, and leaves that are not raw have more in them than the file.
    if (sizeBytes <= limits.inlineBytesMax || !this.profile.rawLeaves) return undefined
    return await this.#writer.clone?.(path)
  }

  /** The next leaf of the file at `path`; its bytes stay where they are if there is an origin or a clone. */
  async putLeaf(
    bytes: Uint8Array,
    offset: number,
    path: string,
    {
      origin,
      clone,
      more,
      memory,
      cid,
    }: {
      origin?: Origin | undefined
      clone?: Clone | undefined
      more?: Uint8Array | undefined
      /** Where the bytes are, if they are there only for now. */
      memory?: LentMemory | undefined
      /** Of these bytes as a raw leaf, if somebody has hashed them already. */
      cid?: CID | undefined
    } = {},
  ): Promise<Part> {
    this.signal?.throwIfAborted()
    const block = cid ? Block.known(cid, bytes, memory) : leafBlock(this.profile, bytes, { more, memory })
    // An empty leaf has nothing that could stay.
    const length = bytes.byteLength
    const reference = origin && length > 0 && { path: origin.path, mtimeMs: origin.mtimeMs, offset, length }
    const options = { signal: this.signal }
    this.#count(block)
    if (reference && origin.use !== 'reference') await this.#writer.putLocation?.(block.cid, reference, options)
    if (clone && length > 0) await this.#writer.putCloned!(block.cid, { clone, offset, length }, options)
    else if (reference && origin.use === 'reference') await this.#writer.putReference(block, reference, options)
    else if (!reference || origin.use === 'also' || !this.#writer.putLocation) await this.#writer.put(block, options)
    this.sizeBytes += bytes.byteLength
    this.tell(path)
    return partOf(block, bytes.byteLength)
  }

  /** The permissions and times of what is at a path, as its node keeps them; undefined if none are asked for. */
  async attributesOf(path: string, { isLink = false } = {}): Promise<Uint8Array | undefined> {
    const keepsMode = this.#keeps.preserveMode && !isLink
    if (!keepsMode && !this.#keeps.preserveMtime) return undefined
    const { mode, mtimeNs } = await describeExactly(path)
    return attributeBytes({
      mode: keepsMode ? mode : undefined,
      mtimeNs: this.#keeps.preserveMtime ? mtimeNs : undefined,
    })
  }

  #count({ cid, bytes }: Block): void {
    this.blocks++
    if (this.#seen.add(cid)) this.dagBytes += bytes.byteLength
  }

  tell(note: string): void {
    this.#onProgress?.({ phase: 'reading', done: this.sizeBytes, total: this.#totalBytes, unit: 'bytes', note })
  }

  skip(path: string, kind: string): void {
    this.skipped++
    this.tell(`skipped '${path}': it is ${kind}`)
  }

  skipMisnamed(path: string): void {
    this.misnamed++
    this.tell(`skipped '${path}': its name is not valid UTF-8`)
  }
}

/** Adds the file at an absolute path. Throws FILE_CHANGED, SPECIAL_FILE, PERMISSION, NOT_FOUND_PATH. */
export async function addFile(run: AddRun, path: string, options: AddFileOptions): Promise<Part> {
  const use = options.reference ? 'reference' : run.profile.rawLeaves ? options.locations : undefined
  let origin: Origin | undefined
  const descriptor = await openToRead(path)
  let sizeBytes: number
  let clone: Clone | undefined
  try {
    const before = await describeOpen(descriptor, path)
    if (!before.isFile()) throw new FilesError('SPECIAL_FILE', `'${path}' is not a file, a folder or a link`)
    sizeBytes = before.size
    clone = use === 'reference' || use === 'only' ? undefined : await run.clone(path, sizeBytes)
    origin = use && { path, mtimeMs: before.mtimeMs, use }
    const root = clone ? undefined : await addOpen(run, { descriptor, path, sizeBytes, origin })
    // By path, not by descriptor: a file that was replaced meanwhile has changed too.
    const after = await describe(path)
    if (after?.size !== sizeBytes || after.mtimeMs !== before.mtimeMs || after.ino !== before.ino) throw changed(path)
    if (root) return root
  } finally {
    await closeFile(descriptor, path)
  }
  // That does not change any more, whatever becomes of the file.
  const cloned = await openToRead(clone!.path)
  try {
    return await addOpen(run, { descriptor: cloned, path, sizeBytes, origin, clone })
  } finally {
    await closeFile(cloned, path)
  }
}

interface OpenFile {
  descriptor: number
  path: string
  sizeBytes: number
  origin?: Origin | undefined
  clone?: Clone | undefined
}

async function addOpen(run: AddRun, { descriptor, path, sizeBytes, origin, clone }: OpenFile): Promise<Part> {
  const layout = new FileLayout(run.profile)
  const more = await run.attributesOf(path)
  const ofLeaf = { origin, clone, more: sizeBytes <= run.profile.chunkBytes ? more : undefined }
  for await (const { bytes, offset, memory } of chunksOf(run, descriptor, path, sizeBytes))
    await run.putAll(layout.add(await run.putLeaf(bytes, offset, path, { ...ofLeaf, memory })))
  const { root, done } = layout.finish(more)
  await run.putAll(done)
  run.files++
  return root
}

interface Chunk {
  bytes: Uint8Array
  offset: number
  memory?: LentMemory | undefined
}

interface Pending {
  bytes: Promise<Uint8Array | undefined>
  memory: Promise<LentMemory | undefined>
  giveBack: Promise<() => void>
}

/**
 * The chunks of an open file in order, each within the budget until the next is asked for. One empty chunk if it is empty. They lie in
 * memory that is used again: new memory for each is mapped first, and stays with the process for long.
 */
async function* chunksOf(run: AddRun, descriptor: number, path: string, sizeBytes: number): AsyncGenerator<Chunk> {
  if (sizeBytes === 0) return yield { bytes: new Uint8Array(0), offset: 0 }
  const pending: Pending[] = []
  let asked = 0
  const ask = () => {
    const offset = asked
    const length = Math.min(run.profile.chunkBytes, sizeBytes - offset)
    asked += length
    const giveBack = run.bytesInFlight.take(length)
    const memory = giveBack.then(() => run.lend(length))
    const bytes = memory.then((lent) => readAt(descriptor, path, offset, length, lent?.bytes))
    bytes.catch(() => {})
    pending.push({ bytes, memory, giveBack })
  }
  const letGo = async ({ memory, giveBack }: Pending) => {
    ;(await memory)?.letGo()
    const give = await giveBack
    give()
  }
  try {
    for (let offset = 0; offset < sizeBytes; ) {
      while (asked < sizeBytes && pending.length < limits.fileChunksAhead) ask()
      const bytes = await pending[0]!.bytes
      if (!bytes) throw changed(path)
      yield { bytes, offset, memory: await pending[0]!.memory }
      offset += bytes.byteLength
      await letGo(pending.shift()!)
    }
  } finally {
    // The descriptor stays open until nobody reads from it.
    for (const each of pending) {
      await each.bytes.catch(() => {})
      await letGo(each)
    }
  }
}

function changed(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' changed while it was being added; add it again`, { retryable: true })
}
