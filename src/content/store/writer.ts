// Blocks on their way to the disk. Large ones are written and synced as files at once, several at a time; small ones wait.
// A commit makes the names of all files written so far durable and then, in one transaction, makes all blocks exist. So
// one commit pays for many blocks, and a crash before it leaves only files that nobody believes in. A writer that is
// disposed of before it has flushed takes its files with it. What is here already is read before it is left as it is: the
// catalog does not know what has rotted since, and whoever puts a block may have no other copy of it tomorrow. What lies in a
// clone takes the place of other copies: these cost room, and it does not.

import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { type Block, impliedBytes, type LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReference, BlockStore, BlockWriter, Clone, CloneRange, PreparedRows } from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import { staysInCatalog } from './disks/packs.ts'
import type { Packed, SpreadFiles } from './disks/spread-files.ts'
import type { Entry } from './entry.ts'
import { diskGone, isUnreadable, StoreError, writeError } from './errors.ts'
import { tagOf } from './file-ids.ts'
import { applyKept, type Kept } from './pending-block.ts'
import { uses } from './locations.ts'
import type { StoreReferences } from './references.ts'
import { packsOf } from './rewrite.ts'

interface WaitingLocation {
  key: Uint8Array
  reference: BlockReference
  use: number
}

/** A commit is worth its price from this many waiting bytes, bytes in files, or blocks on. */
const commitBytes = limits.writeBytesMax / 4
const commitFileBytes = 4 * limits.writeBytesMax
const commitBlocks = limits.writeBlocksMax / 4

type Reader = Pick<BlockStore, 'get' | 'unverified'>

export interface WriterDeps {
  catalog: Catalog
  files: SpreadFiles
  reader: Reader
  references: Pick<StoreReferences, 'record' | 'removeOutdated'>
  /** `isHeld`: what it writes and touches counts as held for the cluster. `newBytes` grows by what did not before. */
  leased: { readonly generation: number; readonly isHeld: boolean; readonly isCache?: boolean; newBytes: number }
  /** Is told when blocks may have left a clone. */
  onCloned?: () => void
}

export class StoreWriter implements BlockWriter {
  readonly #catalog: Catalog
  readonly #files: SpreadFiles
  readonly #reader: Reader
  readonly #references: WriterDeps['references']
  /** Files that have changed since their earlier locations were recorded. */
  readonly #changedPaths = new Set<string>()
  #locations: WaitingLocation[] = []
  readonly #leased: WriterDeps['leased']
  readonly #onCloned: (() => void) | undefined
  /** Those that this writer has made. */
  readonly #clones: FileName[] = []
  /** The tags of the disks that have blocks which it has written or touched. */
  readonly #disks = new Set<string>()
  #waiting = new Map<string, Kept>()
  #waitingBytes = 0
  /** Bytes in files that are on the disk and wait for their commit: a crash loses no more of a long fetch. */
  #waitingFileBytes = 0
  /** Bytes and blocks taken and not yet durable. */
  #underwayBytes = 0
  #underwayBlocks = 0
  readonly #fileWrites = new Set<Promise<void>>()
  /** Blocks whose files are being written. */
  readonly #writing = new Set<string>()
  /** What is in commits that have not ended. */
  readonly #committing = new Map<string, Kept>()
  #commits: Promise<void> = Promise.resolve()
  #failure: Error | undefined
  #onProgress = Promise.withResolvers<void>()

  constructor({ catalog, files, reader, references, leased, onCloned }: WriterDeps) {
    this.#catalog = catalog
    this.#files = files
    this.#reader = reader
    this.#references = references
    this.#leased = leased
    this.#onCloned = onCloned
  }

  lend(sizeBytes: number): LentMemory | undefined {
    return this.#files.memory.lend(sizeBytes)
  }

  async put(block: Block, options: Abortable = {}): Promise<void> {
    if (await this.#has(block, options)) return
    if (this.#full()) await this.#room(options)
    // It may have ended meanwhile, and nobody commits any more.
    this.#throwFailure()
    const key = block.cid.multihash.bytes
    // Somebody else may have put the same meanwhile.
    if (this.#isComing(textOf(key), { mayRefer: false })) return
    const sizeBytes = block.bytes.byteLength
    this.#underwayBytes += sizeBytes
    this.#underwayBlocks++
    const isNode = this.#files.isSpread && staysInCatalog(block)
    if (isNode || sizeBytes <= limits.inlineBytesMax)
      this.#keep({ kind: 'inline', key, bytes: block.lasting().bytes, isNode }, sizeBytes)
    else this.#startFile(key, block)
  }

  async putReference({ cid }: Block, reference: BlockReference, options: Abortable = {}): Promise<void> {
    await this.#refer(cid, reference, uses.listed, options)
  }

  async putLocation(cid: CID, reference: BlockReference, options: Abortable = {}): Promise<void> {
    await this.#refer(cid, reference, uses.lasting, options)
  }

  async #refer(cid: CID, reference: BlockReference, use: number, options: Abortable): Promise<void> {
    if (this.#full()) await this.#room(options)
    this.#throwFailure()
    if (impliedBytes(cid)) return
    const key = cid.multihash.bytes
    this.#underwayBlocks++
    this.#locations.push({ key, reference, use })
    if (use === uses.listed && !this.#isComing(textOf(key), { mayRefer: true })) {
      this.#underwayBlocks++
      this.#keep({ kind: 'reference', key, sizeBytes: reference.length }, 0)
    }
    if (this.#locations.length >= commitBlocks) this.#commit()
  }

  async clone(path: string): Promise<Clone | undefined> {
    this.#throwFailure()
    const clone = await this.#files.clone(path)
    if (clone) this.#clones.push(cloneName(clone.fileId))
    return clone
  }

  async putCloned(cid: CID, { clone, offset, length }: CloneRange, options: Abortable = {}): Promise<void> {
    if (impliedBytes(cid)) return
    if (this.#full()) await this.#room(options)
    this.#throwFailure()
    const key = cid.multihash.bytes
    if (this.#isComing(textOf(key), { mayRefer: false })) return
    this.#underwayBlocks++
    this.#keep({ kind: 'cloned', key, sizeBytes: length, fileId: clone.fileId, offset }, 0)
  }

  touch(cid: CID): boolean {
    this.#throwFailure()
    if (impliedBytes(cid)) return true
    const key = cid.multihash.bytes
    const name = textOf(key)
    if (this.#isComing(name, { mayRefer: true })) return true
    const entry = this.#catalog.entry(key)
    if (!entry || (entry.kind === 'reference' && entry.broken)) return false
    if ('fileId' in entry) this.#disks.add(tagOf(entry.fileId))
    // Already of this generation, or soon to be: no collection that has begun can take it.
    if (this.#isFresh(entry) || this.#waiting.has(name)) return true
    this.#underwayBlocks++
    // The new generation becomes visible with the commit; until then the block is held by hand.
    this.#catalog.hold(name)
    this.#keep({ kind: 'touch', key }, 0)
    return true
  }

  async flush({ signal, rows }: Parameters<BlockWriter['flush']>[0] = {}): Promise<void> {
    // What is put meanwhile is not waited for: that might never end.
    await abortable(Promise.all(this.#fileWrites), signal)
    this.#commit(rows)
    await abortable(this.#commits, signal)
    // Rows that have been written must not be reported as failed.
    if (!rows && this.#hasLostDisk) this.#fail(diskGone())
    this.#throwFailure()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#fail(new StoreError('STORE_FAILED', 'this writer has ended'))
    await Promise.all(this.#fileWrites)
    // One that has failed gives up whatever waits.
    this.#commit()
    await this.#commits
    // One that stays is removed when it is next read.
    await this.#references.removeOutdated(this.#changedPaths).catch(() => {})
    if (this.#clones.length === 0) return
    // One that stays behind is an orphan.
    const isEmpty = ({ fileId }: FileName) => !this.#catalog.clones.has(fileId)
    await this.#files.remove(this.#clones.filter(isEmpty)).catch(() => {})
    this.#files.settle(this.#clones)
    this.#onCloned?.()
  }

  get #hasLostDisk(): boolean {
    return !this.#leased.isCache && !this.#disks.isDisjointFrom(this.#catalog.absentDisks)
  }

  #isFresh({ generation, held }: Entry): boolean {
    if (this.#leased.isCache) return true
    const now = this.#catalog.generation
    return generation >= now && (!this.#leased.isHeld || (held?.isLeased === true && held.generation >= now))
  }

  /** True for a block that need not be written: it is on its way already, or whole and safe from collections. */
  async #has(block: Block, options: Abortable): Promise<boolean> {
    this.#throwFailure()
    const { cid } = block
    if (impliedBytes(cid) || this.#isComing(textOf(cid.multihash.bytes), { mayRefer: false })) return true
    const entry = this.#catalog.entry(cid.multihash.bytes)
    if (!entry || entry.kind === 'reference') return false
    return (await this.#isWhole(block, options)) && this.touch(cid)
  }

  async #isWhole({ cid, bytes }: Block, options: Abortable): Promise<boolean> {
    try {
      if (Buffer.compare(await this.#reader.unverified(cid, options), bytes) === 0) return true
      // Reading it as what it should be sets aside what it is.
      await this.#reader.get(cid, options)
      return true
    } catch (error) {
      if (isUnreadable(error)) return false
      throw error
    }
  }

  /** True for bytes that this writer is writing or will write, or for a place where they are. */
  #isComing(name: string, { mayRefer }: { mayRefer: boolean }): boolean {
    if (this.#writing.has(name)) return true
    return brings(this.#waiting.get(name), mayRefer) || brings(this.#committing.get(name), mayRefer)
  }

  #full(): boolean {
    return this.#underwayBytes >= limits.writeBytesMax || this.#underwayBlocks >= limits.writeBlocksMax
  }

  async #room({ signal }: Abortable): Promise<void> {
    while (this.#full() && !this.#failure) {
      if (this.#fileWrites.size === 0) this.#commit()
      await abortable(this.#onProgress.promise, signal)
    }
    this.#throwFailure()
  }

  #startFile(key: Uint8Array, { bytes, memory }: Block): void {
    const name = textOf(key)
    this.#writing.add(name)
    memory?.hold()
    const write = this.#files
      .write(key, bytes)
      .then(
        // The bytes are on the disk, so they no longer count as memory; the block still waits for its commit.
        (fileId) => {
          this.#underwayBytes -= bytes.byteLength
          this.#keep({ kind: 'file', key, sizeBytes: bytes.byteLength, fileId }, 0)
        },
        (error) => {
          this.#underwayBytes -= bytes.byteLength
          this.#underwayBlocks--
          this.#fail(error)
        },
      )
      .finally(() => {
        memory?.letGo()
        this.#writing.delete(name)
        this.#fileWrites.delete(write)
        this.#moved()
      })
    this.#fileWrites.add(write)
  }

  #keep(kept: Kept, sizeBytes: number): void {
    const name = textOf(kept.key)
    const before = this.#waiting.get(name)
    if (before) this.#underwayBlocks--
    if (before?.kind === 'touch') this.#catalog.letGo(name)
    this.#waiting.set(name, kept)
    this.#waitingBytes += sizeBytes
    if (kept.kind === 'file') this.#waitingFileBytes += kept.sizeBytes
    const isWorthIt =
      this.#waitingBytes >= commitBytes ||
      this.#waitingFileBytes >= commitFileBytes ||
      this.#waiting.size >= commitBlocks
    if (isWorthIt) this.#commit()
  }

  // Commits run one after the other; each takes what waits when it is asked for.
  #commit(rows?: PreparedRows): void {
    if (!rows && this.#waiting.size === 0 && this.#locations.length === 0) return
    const locations = this.#locations
    this.#locations = []
    const batch = [...this.#waiting.values()]
    const batchBytes = this.#waitingBytes
    this.#waiting = new Map()
    this.#waitingBytes = 0
    this.#waitingFileBytes = 0
    for (const kept of batch) if (kept.kind !== 'touch') this.#committing.set(textOf(kept.key), kept)
    this.#commits = this.#commits.then(async () => {
      const files = batch.filter((kept) => kept.kind === 'file')
      let unneeded: FileName[] = files
      const packed = new Map<Kept & { kind: 'inline' }, Packed>()
      let newBytes = 0
      try {
        this.#throwFailure()
        if (this.#files.isSpread)
          await this.#files.pack(
            batch.filter((kept) => kept.kind === 'inline').filter(({ isNode }) => !isNode),
            packed,
          )
        const clones = new Set(batch.flatMap((kept) => (kept.kind === 'cloned' ? [kept.fileId] : [])))
        const written = [...files, ...Array.from(clones, cloneName), ...packsOf(packed)]
        for (const { fileId } of written) this.#disks.add(tagOf(fileId))
        await this.#files.syncShards(written)
        if (rows && this.#hasLostDisk) throw diskGone()
        unneeded = await this.#catalog.change(() => {
          const { heldBytes } = this.#catalog.counts
          const unneeded = batch.flatMap((kept) =>
            applyKept(this.#catalog, this.#leased, kept, kept.kind === 'inline' ? packed.get(kept) : undefined),
          )
          for (const { key, reference, use } of locations)
            if (this.#references.record(key, reference, use)) this.#changedPaths.add(reference.path)
          newBytes = this.#catalog.counts.heldBytes - heldBytes
          this.#leased.newBytes += newBytes
          rows?.()
          return unneeded
        })
      } catch (error) {
        this.#leased.newBytes -= newBytes
        this.#fail(error)
      }
      this.#underwayBytes -= batchBytes
      this.#underwayBlocks -= batch.length + locations.length
      // One that stays behind is an orphan, which a later sweep removes.
      const packs = packsOf(packed)
      const empty = packs.filter(({ fileId }) => !this.#catalog.clones.has(fileId))
      await this.#files.remove([...unneeded, ...empty]).catch(() => {})
      this.#files.settle([...files, ...packs])
      for (const kept of batch) {
        const name = textOf(kept.key)
        if (kept.kind === 'touch') this.#catalog.letGo(name)
        // The bytes of what was put as a reference may come in a later commit.
        else if (this.#committing.get(name) === kept) this.#committing.delete(name)
      }
      this.#moved()
    })
  }

  #fail(error: unknown): void {
    this.#failure ??= writeError(error, this.#catalog.directory)
  }

  #moved(): void {
    this.#onProgress.resolve()
    this.#onProgress = Promise.withResolvers<void>()
  }

  #throwFailure(): void {
    if (this.#failure) throw this.#failure
  }
}

function brings(kept: Kept | undefined, mayRefer: boolean): boolean {
  return kept !== undefined && kept.kind !== 'touch' && (mayRefer || kept.kind !== 'reference')
}
