// Writes blocks in batches. Large blocks are written to files at once, several at a time; small ones wait in memory. A
// commit makes the files written so far durable, and then lists all blocks in one transaction. Many blocks thus share
// the cost of a commit, and a crash before it leaves only orphaned files. Disposing of a writer deletes its uncommitted
// files.
//
// A block that is already stored is verified before its write is skipped: it may have become corrupt, and the caller
// may soon have no other copy. A block in a clone (a copy-on-write copy of a user's file) replaces any other copy,
// because it takes no extra space.
//
// A block passes through these stages, keyed by the text of its multihash: `#writing` (large blocks only), `#queue`,
// and `#committing`. The first failure is permanent, and every later call throws it.
//
// To *touch* a stored block is to give it the catalog's current generation, by which the writer's lease protects it
// from garbage collection. A *location* is a place in a user's file that contains a block. A *pack* is a file of small
// blocks, which is used only if the store has added disks.

import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { codeOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { type Block, impliedBytes, type LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type {
  BlockReference,
  BlockStore,
  BlockWriter,
  Clone,
  CloneRange,
  LeaseOptions,
  LeftBytes,
  PreparedRows,
  PutOptions,
} from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import { staysInCatalog } from './disks/packs.ts'
import type { SpreadFiles } from './disks/spread-files.ts'
import { type Entry, isBrokenReference } from './entry.ts'
import { diskGone, isUnreadable, StoreError, writeError } from './errors.ts'
import { tagOf } from './file-ids.ts'
import type { FreshBlocks } from './fresh-blocks.ts'
import type { Grace } from './grace.ts'
import { leafCodecOf } from './leaf-marks.ts'
import { storeLimits } from './limits.ts'
import { uses } from './locations.ts'
import { applyPendingBlock, type PendingBlock } from './pending-block.ts'
import type { Allowance } from './pin-quota.ts'
import type { StoreReferences } from './references.ts'
import { packsOf } from './rewrite.ts'
import type { DiskRoom, Write } from './room.ts'
import { type Batch, clonesOf, Queue, smallLeavesOf } from './write-queue.ts'

type Reader = Pick<BlockStore, 'get' | 'unverified'>

export interface WriterDeps {
  catalog: Catalog
  files: SpreadFiles
  reader: Reader
  log: Log
  references: Pick<StoreReferences, 'record' | 'removeOutdated'>
  /**
   * The writer's lease. With `isHeld`, written and touched blocks count as held for the cluster, and the writer adds to
   * `newBytes` the size of each that was not held before.
   */
  leased: Pick<LeaseOptions, 'isCache' | 'isHeldNext' | 'beforeWrite'> & {
    generation: number
    isHeld: boolean
    newBytes: number
  }
  /** Learns of the large blocks that this writer has made durable. */
  fresh?: Pick<FreshBlocks, 'note'> | undefined
  /** Set if the written and touched blocks get a grace period. */
  grace?: Pick<Grace, 'noteWritten' | 'forget'> | undefined
  room?: Pick<DiskRoom, 'beforeWrite' | 'noteDiskFull' | 'noteEnded'> | undefined
  allowance?: Allowance | undefined
  /** Called for each block whose bytes a caller has brought, whether or not it is stored already. */
  onWritten?: (cid: CID) => void
  /** Called when blocks may have moved from an older clone to a new one. */
  onCloned?: () => void
}

export class StoreWriter implements BlockWriter {
  newBytes: number | undefined = 0
  readonly #catalog: Catalog
  readonly #log: Log
  readonly #files: SpreadFiles
  readonly #reader: Reader
  readonly #references: WriterDeps['references']
  readonly #leased: WriterDeps['leased']
  readonly #fresh: WriterDeps['fresh']
  readonly #grace: WriterDeps['grace']
  readonly #room: WriterDeps['room']
  readonly #allowance: Allowance | undefined
  readonly #onWritten: WriterDeps['onWritten']
  readonly #onCloned: (() => void) | undefined

  /** Files that have changed since their earlier locations were recorded. */
  readonly #changedPaths = new Set<string>()
  /** The clones that this writer has created. */
  readonly #clones: FileName[] = []
  /** The tags of the disks with blocks that this writer has written or touched. */
  readonly #diskTags = new Set<string>()

  /** Blocks whose files are being written, and those writes. */
  readonly #writing = new Set<string>()
  readonly #fileWrites = new Set<Promise<void>>()
  #queue = new Queue()
  /** The blocks of commits that are still running. */
  readonly #committing = new Map<string, PendingBlock>()
  #lastCommit: Promise<void> = Promise.resolve()

  /**
   * Totals over all three stages, which make callers wait when they reach their limits. Each accepted block and each
   * location counts as one item until its commit has ended.
   */
  readonly #backlog = { items: 0, memoryBytes: 0 }
  readonly #write: Write = { writtenBytes: 0 }
  /** The grace periods of blocks that no flush has acknowledged. */
  #unflushedGraceRows: string[] = []
  /** Set by `hold`. */
  #isHeld = false
  #failure: Error | undefined
  #isClosed = false
  /** Resolves when a file write or a commit ends, which may make room for further blocks. */
  #progress = Promise.withResolvers<void>()

  constructor({
    catalog,
    files,
    reader,
    references,
    leased,
    fresh,
    grace,
    room,
    allowance,
    log,
    onWritten,
    onCloned,
  }: WriterDeps) {
    this.#log = log
    this.#catalog = catalog
    this.#files = files
    this.#reader = reader
    this.#references = references
    this.#leased = leased
    this.#fresh = fresh
    this.#grace = grace
    this.#room = room
    this.#allowance = allowance
    this.#onWritten = onWritten
    this.#onCloned = onCloned
  }

  lend(sizeBytes: number): LentMemory | undefined {
    return this.#files.memory.lend(sizeBytes)
  }

  async put(block: Block, options: PutOptions = {}): Promise<void> {
    if (!options.isCopy) this.#onWritten?.(block.cid)
    if (await this.#isAlreadyStored(block, options)) return

    const measuring = this.#allowance?.beforeWrite(block)
    if (measuring) await abortable(measuring, options.signal)
    const { beforeWrite } = this.#leased
    const sizeBytes = block.bytes.byteLength
    const makingRoom = beforeWrite ? beforeWrite(sizeBytes) : this.#room?.beforeWrite(sizeBytes, this.#write)
    if (makingRoom) await abortable(makingRoom, options.signal)
    if (this.#isFull()) await this.#waitForRoom(options)
    // The writer may have been disposed of during the wait, and would then never commit this block.
    this.#throwFailure()

    const key = block.cid.multihash.bytes
    // A concurrent call may have put the same block meanwhile.
    if (this.#isPending(textOf(key), { countsReference: false })) return

    this.#backlog.memoryBytes += sizeBytes
    this.#backlog.items++
    if (this.newBytes !== undefined) this.newBytes += sizeBytes
    if (this.#allowance) this.#allowance.writtenBytes += sizeBytes

    // In a store with added disks, DAG nodes are marked to stay in the catalog instead of going into a pack or file.
    const isNode = this.#files.isSpread && staysInCatalog(block)
    const isInline = isNode || sizeBytes <= limits.inlineBytesMax
    const leafCodec = leafCodecOf(block)
    if (isInline) this.#enqueue({ kind: 'inline', key, bytes: block.lasting().bytes, isNode, leafCodec }, sizeBytes)
    else this.#startFile(key, block, leafCodec)
  }

  /** Stores a block as a reference to a user's file. The location is kept while the catalog lists the block. */
  async putReference({ cid }: Block, reference: BlockReference, options: Abortable = {}): Promise<void> {
    await this.#refer(cid, reference, uses.listed, options)
  }

  /** Records only where a block can be found. The location is kept while the file still matches. */
  async putLocation(cid: CID, reference: BlockReference, options: Abortable = {}): Promise<void> {
    await this.#refer(cid, reference, uses.lasting, options)
  }

  /** Records a block's location. With the use `listed`, the block also gets a catalog entry. */
  async #refer(cid: CID, reference: BlockReference, use: number, options: Abortable): Promise<void> {
    this.#onWritten?.(cid)
    if (this.#isFull()) await this.#waitForRoom(options)
    this.#throwFailure()
    if (impliedBytes(cid)) return

    const key = cid.multihash.bytes
    this.#backlog.items++
    this.newBytes = undefined
    this.#queue.locations.push({ key, reference, use })

    const needsEntry = use === uses.listed && !this.#isPending(textOf(key), { countsReference: true })
    if (needsEntry) {
      this.#backlog.items++
      this.#enqueue({ kind: 'reference', key, sizeBytes: reference.length })
    }
    if (this.#queue.hasEnoughLocations) this.#commit()
  }

  async clone(path: string): Promise<Clone | undefined> {
    this.#throwFailure()
    const clone = await this.#files.clone(path)
    if (clone) this.#clones.push(cloneName(clone.fileId))
    return clone
  }

  async putCloned(cid: CID, { clone, offset, length }: CloneRange, options: Abortable = {}): Promise<void> {
    if (impliedBytes(cid)) return
    this.#onWritten?.(cid)
    if (this.#isFull()) await this.#waitForRoom(options)
    this.#throwFailure()

    const key = cid.multihash.bytes
    if (this.#isPending(textOf(key), { countsReference: false })) return

    this.#backlog.items++
    this.newBytes = undefined
    this.#enqueue({ kind: 'cloned', key, sizeBytes: length, fileId: clone.fileId, offset })
  }

  expect(leftBytes: LeftBytes): void {
    this.#write.leftBytes = leftBytes
  }

  notePassing(cid: CID): void {
    this.#onWritten?.(cid)
  }

  touch(cid: CID): boolean {
    this.#throwFailure()
    if (impliedBytes(cid)) return true

    const key = cid.multihash.bytes
    const name = textOf(key)
    if (this.#isPending(name, { countsReference: true })) return true

    const entry = this.#catalog.entry(key)
    if (!entry || isBrokenReference(entry)) return false
    if ('fileId' in entry) this.#diskTags.add(tagOf(entry.fileId))

    // There is nothing to record if the block is protected already, or if a touch of it is waiting for the next commit.
    if (this.#isAlreadyProtected(entry) || this.#queue.blocks.has(name)) return true

    this.#backlog.items++
    // The new generation takes effect with the commit. Until then, protect the block explicitly.
    this.#catalog.protect(name)
    this.#enqueue({ kind: 'touch', key })
    return true
  }

  hold(): void {
    this.#isHeld = true
  }

  async flush({ signal, rows }: Parameters<BlockWriter['flush']>[0] = {}): Promise<void> {
    // Wait only for writes that have already started, or a steady stream of puts could block the flush forever.
    await abortable(Promise.all(this.#fileWrites), signal)
    this.#commit(rows)
    await abortable(this.#lastCommit, signal)

    // Fail if a disk with this writer's blocks has gone. With `rows`, the commit checked that before writing them, and
    // a second check could report a failure although the rows were written.
    if (!rows && this.#hasLostDisk) this.#fail(diskGone())
    this.#throwFailure()
    this.#unflushedGraceRows = []
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#fileWrites)

    // The writer is closed, so this commit discards the waiting blocks and deletes their files.
    this.#commit()
    await this.#lastCommit

    // What a failed write has left must not fill the disk for a day, and so displace what was acknowledged.
    if (codeOf(this.#failure) === 'STORE_FULL') this.#grace?.forget(this.#unflushedGraceRows)
    this.#room?.noteEnded(this.#write)

    // If this fails, an outdated location is removed when it is next read.
    await this.#references
      .removeOutdated(this.#changedPaths)
      .catch(logged(this.#log, 'remove outdated block locations'))
    if (this.#clones.length === 0) return

    await this.#files.removeUnused(this.#withoutListedBlocks(this.#clones))
    this.#files.settle(this.#clones)
    this.#onCloned?.()
  }

  /** Those of these clones or packs in which the catalog lists no block. `catalog.clones` indexes both kinds. */
  #withoutListedBlocks(files: readonly FileName[]): FileName[] {
    return files.filter(({ fileId }) => !this.#catalog.clones.has(fileId))
  }

  get #hasLostDisk(): boolean {
    return !this.#leased.isCache && !this.#diskTags.isDisjointFrom(this.#catalog.absentDisks)
  }

  /** True if touching the block would change nothing. A writer that only caches protects no blocks. */
  #isAlreadyProtected({ generation, held }: Entry): boolean {
    if (this.#leased.isCache) return true
    if (this.#grace) return false

    const current = this.#catalog.generation
    if (generation < current) return false
    if (!this.#leased.isHeld) return true

    // This writer holds blocks for the cluster, so a write of this generation must also have marked the block as held.
    return held?.isLeased === true && held.generation >= current
  }

  /** True if the block need not be written: it is already in flight, or is stored intact and now protected. */
  async #isAlreadyStored(block: Block, options: Abortable): Promise<boolean> {
    this.#throwFailure()
    const { cid } = block
    if (impliedBytes(cid) || this.#isPending(textOf(cid.multihash.bytes), { countsReference: false })) return true

    const entry = this.#catalog.entry(cid.multihash.bytes)
    if (!entry || entry.kind === 'reference') return false
    return (await this.#isIntact(block, options)) && this.touch(cid)
  }

  async #isIntact({ cid, bytes }: Block, options: Abortable): Promise<boolean> {
    try {
      const stored = await this.#reader.unverified(cid, options)
      if (Buffer.compare(stored, bytes) === 0) return true

      // The bytes differ, so verify the stored copy. If it is corrupt, this quarantines it and throws.
      await this.#reader.get(cid, options)
      return true
    } catch (error) {
      if (isUnreadable(error)) return false
      throw error
    }
  }

  /** True if this writer is writing the block or has queued it, or with `countsReference` a reference to it. */
  #isPending(name: string, { countsReference }: { countsReference: boolean }): boolean {
    if (this.#writing.has(name)) return true
    return (
      providesBlock(this.#queue.blocks.get(name), countsReference) ||
      providesBlock(this.#committing.get(name), countsReference)
    )
  }

  #isFull(): boolean {
    if (this.#writing.size >= storeLimits.writeFilesMax) return true

    const { memoryBytes, items } = this.#backlog
    return memoryBytes >= storeLimits.writeBytesMax || items >= storeLimits.writeBlocksMax
  }

  async #waitForRoom({ signal }: Abortable): Promise<void> {
    while (this.#isFull() && !this.#failure && !this.#isClosed) {
      if (this.#fileWrites.size === 0) this.#commit()
      await abortable(this.#progress.promise, signal)
    }
    this.#throwFailure()
  }

  #startFile(key: Uint8Array, { bytes, memory }: Block, leafCodec: number | undefined): void {
    const name = textOf(key)
    this.#writing.add(name)
    memory?.hold()

    const write = this.#files
      .write(key, bytes)
      .then(
        // The bytes are on the disk, so they no longer count as memory; the block still waits for its commit.
        (fileId) => {
          this.#backlog.memoryBytes -= bytes.byteLength
          this.#enqueue({ kind: 'file', key, sizeBytes: bytes.byteLength, fileId, leafCodec })
        },
        (error) => {
          this.#backlog.memoryBytes -= bytes.byteLength
          this.#backlog.items--
          this.#fail(error)
        },
      )
      .finally(() => {
        memory?.release()
        this.#writing.delete(name)
        this.#fileWrites.delete(write)
        this.#notifyProgress()
      })
    this.#fileWrites.add(write)
  }

  /** Adds a block to the next commit. `memoryBytes` is the memory that it takes until then. */
  #enqueue(pending: PendingBlock, memoryBytes = 0): void {
    const queue = this.#queue
    const name = textOf(pending.key)
    const replaced = queue.blocks.get(name)
    if (replaced) this.#backlog.items--
    if (replaced?.kind === 'touch') this.#catalog.unprotect(name)

    queue.blocks.set(name, pending)
    queue.memoryBytes += memoryBytes
    if (pending.kind === 'file') queue.fileBytes += pending.sizeBytes

    if (queue.hasEnoughBlocks) this.#commit()
  }

  // Commits run in sequence. Each covers the blocks that are waiting at the time of this call.
  #commit(writeRows?: PreparedRows): void {
    if (!writeRows && this.#queue.isEmpty) return

    const batch = this.#queue.toBatch(writeRows)
    this.#queue = new Queue()
    this.newBytes = undefined

    for (const pending of batch.blocks) {
      if (pending.kind !== 'touch') this.#committing.set(textOf(pending.key), pending)
    }
    this.#lastCommit = this.#lastCommit.then(() => this.#storeBatch(batch))
  }

  /** Makes the files of a batch durable and then lists its blocks. A failure deletes the files and fails the writer. */
  async #storeBatch(batch: Batch): Promise<void> {
    const { blocks, locations, packed } = batch
    const files = blocks.filter((pending) => pending.kind === 'file')
    // Unless the transaction succeeds, all of the batch's files are deleted.
    let unneeded: FileName[] = files

    try {
      this.#throwFailure()
      if (this.#files.isSpread) await this.#files.pack(smallLeavesOf(blocks), packed)

      const written = [...files, ...clonesOf(blocks), ...packsOf(packed)]
      for (const { fileId } of written) this.#diskTags.add(tagOf(fileId))
      await this.#files.syncShards(written)
      if (batch.writeRows && this.#hasLostDisk) throw diskGone()

      unneeded = await this.#catalog.change(() => this.#listBatch(batch))
      for (const pending of blocks) {
        if ('fileId' in pending) this.#fresh?.note(textOf(pending.key), pending.fileId)
      }
    } catch (error) {
      // Undo what `#listBatch` has added, if the transaction got that far.
      this.#leased.newBytes -= batch.newBytes
      this.#fail(error)
    }
    this.#backlog.memoryBytes -= batch.bytes
    this.#backlog.items -= blocks.length + locations.length

    const packs = packsOf(packed)
    const emptyPacks = this.#withoutListedBlocks(packs)
    await this.#files.removeUnused([...unneeded, ...emptyPacks])
    // The search for orphaned files need no longer skip these.
    this.#files.settle([...files, ...packs])

    for (const pending of blocks) this.#endCommitOf(pending)
    this.#notifyProgress()
  }

  /** Within a transaction: lists the blocks and locations of a batch. Returns the files that are no longer needed. */
  #listBatch(batch: Batch): FileName[] {
    const catalog = this.#catalog
    const { heldBytes: heldBefore, uncollectedBytes: uncollectedBefore } = catalog.counts

    const lease = this.#isHeld ? { generation: this.#leased.generation, isHeld: true } : this.#leased
    const unneeded = batch.blocks.flatMap((pending) => {
      const packed = pending.kind === 'inline' ? batch.packed.get(pending) : undefined
      return applyPendingBlock(catalog, lease, pending, packed)
    })
    for (const { key, reference, use } of batch.locations) {
      const hasFileChanged = this.#references.record(key, reference, use)
      if (hasFileChanged) this.#changedPaths.add(reference.path)
    }

    const graceRow = this.#grace?.noteWritten(
      batch.blocks.map(({ key }) => key),
      Math.max(0, catalog.counts.uncollectedBytes - uncollectedBefore),
      { isForPin: this.#leased.isHeldNext === true },
    )
    if (graceRow) this.#unflushedGraceRows.push(graceRow)
    batch.newBytes = catalog.counts.heldBytes - heldBefore
    this.#leased.newBytes += batch.newBytes
    batch.writeRows?.()
    return unneeded
  }

  #endCommitOf(pending: PendingBlock): void {
    const name = textOf(pending.key)
    if (pending.kind === 'touch') {
      this.#catalog.unprotect(name)
      return
    }

    // Keep a newer entry: a block put as a reference may have been put again, with its bytes, for a later commit.
    if (this.#committing.get(name) === pending) this.#committing.delete(name)
  }

  #fail(error: unknown): void {
    this.#failure ??= writeError(error, this.#catalog.directory)
    if (codeOf(this.#failure) === 'STORE_FULL') this.#room?.noteDiskFull()
  }

  #notifyProgress(): void {
    this.#progress.resolve()
    this.#progress = Promise.withResolvers<void>()
  }

  #throwFailure(): void {
    if (this.#failure) throw this.#failure
    if (this.#isClosed) throw new StoreError('STORE_FAILED', 'cannot store blocks: this block writer has been closed')
  }
}

function providesBlock(pending: PendingBlock | undefined, countsReference: boolean): boolean {
  if (!pending || pending.kind === 'touch') return false
  return countsReference || pending.kind !== 'reference'
}
