// The catalog: one database that says which blocks exist, where their bytes are, and what is pinned. A block exists
// when the catalog says so, and the catalog says so only after its bytes are on the disk. Changes go through `change`
// or `changeTables`, which run their work one at a time inside a transaction and resolve when the result is durable.
// Changes to table rows and roots can instead be deferred until the next commit.
//
// A block's *key* is its multihash, and its *entry* says where its bytes are (entry.ts). A block is *held* if this
// machine keeps it for the cluster. A *lease* protects the blocks of a running operation from garbage collection. A
// disk's *tag* is the first character of the IDs of its files. A *clone* is a file that holds many blocks (clones.ts).

import { mkdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { open } from 'lmdb'
import { textOf } from '../../base/bytes.ts'
import { withExitDeferred } from '../../base/exit.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import { platform } from '../../base/platform.ts'
import { BlockTotals, type Counts, type Totals } from './block-totals.ts'
import { headProblem } from './catalog-head.ts'
import { catalogVersion, requireKnownVersion, requireSupported } from './catalog-support.ts'
import { Clones } from './clones.ts'
import { guardClose } from './close-guard.ts'
import { commitFlusher } from './commit-flush.ts'
import { CommitQueue, type Transactions } from './commit-queue.ts'
import { withoutCommitTraces } from './commit-traces.ts'
import { DeferringMap } from './deferring-map.ts'
import { decodeEntry, type Entry, encodeEntry, ownBytesOf } from './entry.ts'
import { catalogDamaged, openError, writeError } from './errors.ts'
import { guardExit } from './exit-guard.ts'
import { tagOf } from './file-ids.ts'
import { DiskHomeWatch, type HomeWatch, noHome } from './home-watch.ts'
import { InlineBlocks } from './inline-blocks.ts'
import { storeLimits } from './limits.ts'
import { FileLocations } from './locations.ts'
import { prepareLockFile } from './lock-file.ts'
import { binaryKeys, textKeys } from './memory-map.ts'
import type { OrderedMap } from './ordered-map.ts'
import { ReadableMap } from './readable-map.ts'

/** A block as the catalog lists it. */
export interface Listed {
  key: Uint8Array
  entry: Entry
}

const registryRow = 'disks/registry'
/** The value of `heldOf` (see `#isStoredHeldCountValid`) until the held blocks have been recounted. */
const notRecounted = -1

// With `eventTurnBatching` or `overlappingSync`, a failed commit rejects promises that cannot be caught and leaves
// others pending forever. With both off, a single promise reports whether a change is durable.
export const catalogOptions = {
  maxDbs: 12,
  eventTurnBatching: false,
  overlappingSync: false,
  mapSize: storeLimits.catalogMappedBytes,
}

/** As much of lmdb as the catalog uses, so that it also runs over a disk in memory. */
export interface Environment extends Transactions {
  openDB<Value, Key extends Uint8Array | string>(options: {
    name: string
    encoding?: 'binary'
    keyEncoding?: 'binary'
  }): OrderedMap<Value, Key>
  /** Resolves when all transactions that have resolved are durable. */
  readonly flushed: Promise<unknown>
  close(): Promise<void>
}

export class Catalog implements AsyncDisposable {
  readonly directory: string
  readonly home: HomeWatch
  readonly pins: DeferringMap<Uint8Array>
  readonly tables: DeferringMap<string>
  readonly inline: InlineBlocks
  readonly clones: Clones
  readonly locations: FileLocations
  /** The tags of disks that cannot be read now. Their blocks stay listed, but `has` and `entry` do not show them. */
  readonly absentDisks = new Set<string>()
  readonly counts: Counts
  /** True from the loss of a catalog until the next collection that the user requests. */
  isRecovered: boolean
  /**
   * A counter that grows with every garbage collection and every lost block. Entries and leases use it as their
   * timestamp.
   */
  generation: number
  /**
   * Whether `counts.heldBytes` is valid. An older potluck does not track held blocks, so after one has written to this
   * catalog, this is false until a collection has recounted them.
   */
  knowsHeld: boolean
  /** False for a catalog of an older potluck, until a walk of all roots has marked their leaves (leaf-marks.ts). */
  knowsLeaves: boolean
  /** Called after each deferred change, so that `drain` can follow if no commit does. */
  onDeferred = (): void => {}
  onDrainFailure = (_error: unknown): void => {}

  readonly #database: Environment
  readonly #queue: CommitQueue
  readonly #flush: (() => Promise<void>) | undefined
  readonly #index: OrderedMap
  /** For each lost block, the generation in which it was lost. */
  readonly #losses: OrderedMap
  readonly #meta: OrderedMap<number, string>
  /** The values of `#meta` that `#putMeta` has read or written since the last failed commit. */
  readonly #knownMeta = new Map<string, number>()
  readonly #totals: BlockTotals
  /** How many writers protect each block from garbage collection, by the text of its key. */
  readonly #protectionCounts = new Map<string, number>()
  /** The format version before this process changed anything. It is 1 for a new catalog. */
  readonly versionAtOpen: number
  /** Whether the current format version is known to be durable. */
  #isFormatCurrent: boolean
  /** The `held` flag of an entry is ignored if it was set before this generation. */
  #heldSince: number

  /** `directory` is the path shown in error messages. Throws HOME_TOO_NEW. */
  constructor(root: Environment, directory: string, home: HomeWatch = noHome, flush?: () => Promise<void>) {
    this.directory = directory
    this.home = home
    this.#database = root
    this.#queue = new CommitQueue(root)
    this.#queue.onRollback = () => this.#knownMeta.clear()
    this.#flush = flush

    this.#meta = root.openDB<number, string>({ name: 'meta' })
    this.versionAtOpen = this.#meta.get('version') ?? 1
    requireKnownVersion(this.versionAtOpen, directory)
    this.#isFormatCurrent = this.versionAtOpen === catalogVersion
    this.#totals = new BlockTotals(this.#meta)
    this.counts = this.#totals.counts

    const binary = { encoding: 'binary', keyEncoding: 'binary' } as const
    const openMap = (name: string) =>
      new ReadableMap(root.openDB<Uint8Array, Uint8Array>({ name, ...binary }), directory)
    this.#index = openMap('index')
    this.inline = new InlineBlocks(openMap('inline'), this.#meta, () => this.counts.blocks)
    this.pins = new DeferringMap(openMap('pins'), binaryKeys, this.#queue)
    this.clones = new Clones(openMap('clones'))
    this.locations = new FileLocations(openMap('locations'))
    this.#losses = openMap('losses')
    const tables = new ReadableMap(root.openDB<Uint8Array, string>({ name: 'tables', encoding: 'binary' }), directory)
    this.tables = new DeferringMap(tables, textKeys, this.#queue)

    this.isRecovered = this.#meta.get('recovered') === 1
    this.knowsLeaves = this.counts.blocks === 0 || this.#meta.get('knowsLeaves') === 1
    this.generation = this.#meta.get('generation') ?? 1

    this.#heldSince = this.#meta.get('heldSince') ?? 0
    this.knowsHeld = this.#isStoredHeldCountValid()
    if (!this.knowsHeld) this.#invalidateHeldFlags()
  }

  /**
   * Each `change` stores the number of blocks a second time, as `heldOf`. An older potluck, which does not track held
   * blocks, leaves `heldOf` as it is. So the numbers differ after it has added or removed blocks.
   */
  #isStoredHeldCountValid(): boolean {
    const { blocks } = this.counts
    return blocks === 0 || this.#meta.get('heldOf') === blocks
  }

  /** Starts a new generation, and ignores the `held` flags of all earlier ones. */
  #invalidateHeldFlags(): void {
    this.generation++
    this.#heldSince = this.generation
    this.counts.heldBytes = 0
  }

  static async exists(directory: string): Promise<boolean> {
    // If the file cannot be examined, opening the catalog reports why.
    const stats = await stat(join(directory, 'catalog', 'data.mdb')).catch(() => undefined)
    return stats !== undefined && stats.size > 0
  }

  static async open(directory: string): Promise<Catalog> {
    const path = join(directory, 'catalog')
    requireSupported(directory)

    try {
      await mkdir(path, { recursive: true, mode: 0o700 })
      const problem = await headProblem(join(path, 'data.mdb'))
      if (problem) throw catalogDamaged(path, problem)
      await prepareLockFile(path).catch((error) => {
        throw writeError(error, path)
      })

      const root = open({ ...catalogOptions, path })
      guardExit(root)
      guardClose(root)
      const lastTransaction = () => (root.getStats() as { lastTxnId: number }).lastTxnId
      const flush = platform.commitNeedsFlush ? commitFlusher(join(path, 'data.mdb')) : undefined
      return new Catalog(root, path, new DiskHomeWatch(directory, lastTransaction), flush)
    } catch (error) {
      throw openError(error, path)
    }
  }

  get isFormatCurrent(): boolean {
    return this.#isFormatCurrent
  }

  has(key: Uint8Array): boolean {
    return this.absentDisks.size === 0 ? this.#index.doesExist(key) : this.entry(key) !== undefined
  }

  entry(key: Uint8Array): Entry | undefined {
    const entry = this.listed(key)
    return entry && !this.isAbsent(entry) ? entry : undefined
  }

  /** Like `entry`, but also returns an entry whose disk is absent. */
  listed(key: Uint8Array): Entry | undefined {
    const bytes = this.#index.get(key)
    return bytes && decodeEntry(bytes)
  }

  /** Keys and entries in key order, from after `from` on; at most `limit`. */
  entries(from: Uint8Array | undefined, limit: number): Listed[] {
    const range = this.#index.getRange(rangeAfter(from, limit))
    return Array.from(range, ({ key, value }) => ({ key: new Uint8Array(key), entry: decodeEntry(value) }))
  }

  isAbsent(entry: Entry): boolean {
    return this.absentDisks.size > 0 && 'fileId' in entry && this.absentDisks.has(tagOf(entry.fileId))
  }

  /** The bytes of the blocks in the files of a disk. */
  bytesOn(tag: string): number {
    return this.#totals.bytesOn(tag)
  }

  get diskRegistry(): string | undefined {
    const value = this.tables.get(registryRow)
    return value && Buffer.from(value).toString()
  }

  async putDiskRegistry(text: string): Promise<void> {
    await this.change(() => void this.tables.put(registryRow, Buffer.from(text)))
  }

  /**
   * Runs `work` in a transaction, which other queued changes may share; resolves when its changes are durable. Throws
   * STORE_FULL, STORE_FAILED, HOME_GONE.
   */
  async change<T>(work: () => T): Promise<T> {
    // The counts are kept in memory. Remember how `work` changes them, to undo that if the commit fails.
    let changes: Totals | undefined

    const transaction = () => {
      const before = this.#totals.copy()

      // Raise the version first, because LMDB keeps the changes of work that throws.
      if (!this.#isFormatCurrent) this.#meta.put('version', catalogVersion)
      const result = work()

      changes = this.#totals.changesSince(before)
      this.#putMeta()
      return result
    }

    const undo = () => {
      if (changes) this.#totals.subtract(changes)
    }

    const result = await this.#commit(() => this.#queue.commit(transaction, { reads: true }), undo)
    this.#isFormatCurrent = true
    return result
  }

  /**
   * Lets other work run during a long scan. An empty transaction writes nothing, and is deterministic in a simulation.
   */
  async pause(): Promise<void> {
    await this.#database.transaction(() => {})
  }

  /**
   * Like `change`, for work that only puts and removes table rows. Since such work reads nothing, LMDB's writer
   * thread can apply it without waiting for JavaScript.
   */
  async changeTables(work: () => void): Promise<void> {
    if (!this.#isFormatCurrent) return await this.change(work)
    await this.#commit(() => this.#queue.commit(work, { reads: false }))
  }

  /**
   * Runs `work`, which may only put and remove table rows or roots, `count` in all. The changes are visible at once,
   * and durable with the next commit. Commits at once instead if too many changes are waiting or the format version has
   * yet to be raised.
   */
  async defer(work: () => void, count: number): Promise<void> {
    if (!this.#isFormatCurrent || this.#queue.length + count > storeLimits.deferredMax) return await this.change(work)

    this.#setDeferring(true)
    try {
      work()
    } finally {
      this.#setDeferring(false)
    }
    this.onDeferred()
  }

  #setDeferring(defers: boolean): void {
    this.tables.defers = defers
    this.pins.defers = defers
  }

  /** Commits the deferred changes. If that fails, they wait for the next commit. */
  async drain(): Promise<void> {
    if (this.#queue.length > 0) await this.changeTables(() => {}).catch(this.onDrainFailure)
  }

  async #commit<T>(commitQueued: () => Promise<T>, onFailure?: () => void): Promise<T> {
    using _quiet = withoutCommitTraces()
    let isCommitted = false
    try {
      const result = await withExitDeferred(commitQueued)
      isCommitted = true
      // If the flush fails because the catalog's file is gone, report that instead of the flush's error.
      if (this.#flush) await this.#flush().finally(() => this.home.requireCatalog())
      // The commit is durable, but worthless if the catalog's file has been deleted or replaced.
      this.home.requireCatalog()
      return result
    } catch (error) {
      if (!isCommitted) onFailure?.()
      throw writeError(await reasonOf(error), this.directory)
    }
  }

  // Unchanged values are skipped, because writing them would add two pages to the commit.
  #putMeta(): void {
    const values: Record<string, number> = {
      ...this.counts,
      heldSince: this.#heldSince,
      heldOf: this.knowsHeld ? this.counts.blocks : notRecounted,
      generation: this.generation,
    }
    this.#totals.addDiskRows(values)
    values.recovered = Number(this.isRecovered)
    values.knowsLeaves = Number(this.knowsLeaves)

    for (const [name, value] of Object.entries(values)) {
      const stored = this.#knownMeta.get(name) ?? this.#meta.get(name)
      if (stored !== value) this.#meta.put(name, value)
      this.#knownMeta.set(name, value)
    }
  }

  /**
   * Within `change`: sets an entry and updates the counts. Inline bytes must be stored first. A caller that knows the
   * previous entry can save its lookup by passing `{ old }`, or `{ old: undefined }` if there is none.
   */
  set(key: Uint8Array, entry: Entry, { old } = { old: this.listed(key) }): void {
    if (old) this.#count(old, -1)
    else this.counts.additions++
    this.#count(entry, 1)
    this.counts.uncollectedBytes += ownBytesOf(entry) - (old ? ownBytesOf(old) : 0)

    void this.#index.put(key, encodeEntry(entry))

    // Release the block's previous place in a clone or in the catalog. The block has only moved, and is not garbage.
    const oldClone = cloneOf(old)
    const newClone = cloneOf(entry)
    if (oldClone !== newClone) {
      if (oldClone !== undefined) this.clones.leave(key, { fileId: oldClone, isUnneeded: false, isLost: false })
      if (newClone !== undefined) this.clones.add(newClone, key)
    }

    if (old?.kind === 'inline') {
      const keepsSlot = entry.kind === 'inline' && entry.slot === old.slot
      if (!keepsSlot) this.inline.remove(key, old)
    }
  }

  /**
   * Within `change`: removes an entry with its inline bytes. Unless `isLost` is set, the block is taken to be garbage.
   */
  remove(key: Uint8Array, { isLost = false } = {}): void {
    const entry = this.listed(key)
    if (!entry) return

    this.#count(entry, -1)
    void this.#index.remove(key)
    if (entry.kind === 'inline') this.inline.remove(key, entry)
    if (entry.kind === 'cloned') this.clones.leave(key, { fileId: entry.fileId, isUnneeded: !isLost, isLost })
  }

  /** Within `change`: removes the entry of a block that is corrupt or whose file is gone, and records the loss. */
  lose(key: Uint8Array): void {
    const { heldBytes } = this.counts
    this.remove(key, { isLost: true })
    this.counts.lostBytes += heldBytes - this.counts.heldBytes
    this.recordLoss(key)
  }

  /**
   * Within `change`: records that a block was lost, and starts a new generation. Garbage collection can then tell the
   * blocks stored before the loss, which may be children of the lost block, from later ones.
   */
  recordLoss(key: Uint8Array): void {
    const lostIn = this.generation
    this.generation++
    void this.#losses.put(key, varintBytes(lostIn))
  }

  /** Within `change`: deletes the note that a block was lost. */
  forgetLoss(key: Uint8Array): void {
    void this.#losses.remove(key)
  }

  /** The generation in which a block was last lost; undefined if there is no record of a loss. */
  lostIn(key: Uint8Array): number | undefined {
    const value = this.#losses.get(key)
    return value && readVarint(value, 0).value
  }

  /** The keys of loss records in order, beginning after `after`. */
  losses(after: Uint8Array | undefined, limit: number): Uint8Array[] {
    const range = this.#losses.getRange(rangeAfter(after, limit))
    return Array.from(range, ({ key }) => new Uint8Array(key))
  }

  #count(entry: Entry, by: 1 | -1): void {
    this.#totals.count(entry, by)
    if (this.countsAsHeld(entry)) this.counts.heldBytes += by * entry.sizeBytes
  }

  countsAsHeld({ held }: Entry): boolean {
    return held !== undefined && held.generation >= this.#heldSince
  }

  /** Protects a block from garbage collection, until a matching call of `unprotect`. `keyText` is `textOf(key)`. */
  protect(keyText: string): void {
    this.#protectionCounts.set(keyText, (this.#protectionCounts.get(keyText) ?? 0) + 1)
  }

  unprotect(keyText: string): void {
    const left = (this.#protectionCounts.get(keyText) ?? 0) - 1
    if (left > 0) this.#protectionCounts.set(keyText, left)
    else this.#protectionCounts.delete(keyText)
  }

  isProtected(key: Uint8Array): boolean {
    return this.#protectionCounts.size > 0 && this.#protectionCounts.has(textOf(key))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.drain()
    await this.#database.close()
  }
}

function rangeAfter(after: Uint8Array | undefined, limit: number) {
  return after ? { start: after, exclusiveStart: true, limit } : { limit }
}

/** The ID of the clone that holds a block, if any. */
function cloneOf(entry: Entry | undefined): string | undefined {
  return entry?.kind === 'cloned' ? entry.fileId : undefined
}

// lmdb reports the cause of a failed commit in a second promise, whose unhandled rejection would end the process.
async function reasonOf(error: unknown): Promise<unknown> {
  const { commitError } = error as { commitError?: Promise<never> }
  return commitError ? await commitError.catch((reason) => reason) : error
}
