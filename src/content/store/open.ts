// The store of a home directory: blocks, pins and tables on the disk. `openStore` needs no scan after a crash: leftover
// files are invisible, because a block exists only once the catalog lists it. Only one process may open a home
// directory at a time, so the caller must have locked the directory.
//
// `Store` assembles the parts and reads blocks. The *catalog* is the database that lists the blocks. A *lease* protects
// the blocks of a running operation from garbage collection. A *held* block is kept for the cluster, and a *referenced*
// block is stored only in a user's file.

import { realpath } from 'node:fs/promises'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { type Block, impliedBytes, type LentMemory, requireKnownHash } from '../../core/block.ts'
import type {
  BlockStore,
  BlockWriter,
  HeldBytes,
  HeldCount,
  Lease,
  LeaseOptions,
  LinksOf,
  Losses,
  Passing,
  TransactionalTable,
  UnfinishedFetch,
} from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { adoptFiles, type StorePlace } from './adopt.ts'
import { Aliases } from './aliases.ts'
import { type BlockFiles, DiskFiles, type DiskFilesDeps, makeBlocksDirectory } from './block-files.ts'
import { BlockMemory } from './block-memory.ts'
import { Cache } from './cache.ts'
import { Catalog, type Listed } from './catalog.ts'
import type { CollectDeps, Collected, CollectOptions } from './collect.ts'
import { DiskChanges } from './disks/changes.ts'
import { Disks } from './disks/disks.ts'
import type { DiskHost } from './disks/host.ts'
import { SpreadFiles } from './disks/spread-files.ts'
import { SystemDiskHost } from './disks/system-host.ts'
import { isBrokenReference } from './entry.ts'
import { type StoreError, writeError } from './errors.ts'
import { isPack } from './file-ids.ts'
import { FreshBlocks } from './fresh-blocks.ts'
import { type Garbage, GarbageEstimate } from './garbage.ts'
import { GcRoots } from './gc-roots.ts'
import { Grace } from './grace.ts'
import { HashThreads } from './hash-threads.ts'
import { LeafMarks } from './leaf-marks.ts'
import { StoreLease } from './lease.ts'
import { storeLimits, storeTimes } from './limits.ts'
import { LooseBlocks, type LooseSize } from './loose-blocks.ts'
import { StoreMaintenance } from './maintenance.ts'
import { PassingReader } from './passing.ts'
import type { PinQuota } from './pin-quota.ts'
import { ReadableBlocks } from './readable.ts'
import { StoreReferences } from './references.ts'
import { DiskRoom } from './room.ts'
import { StoredReads } from './stored-reads.ts'
import { CatalogTable } from './table.ts'
import { diskUserFiles, type UserFiles } from './user-files.ts'
import {
  adoptOrphans,
  type Examined,
  examine,
  type FilesChecked,
  findMissingFiles,
  missingAmong,
  type Verified,
  verify,
} from './verify.ts'
import { WholeDags } from './whole-dags.ts'
import { StoreWriter } from './writer.ts'

export interface StoreDeps extends Pick<DiskFilesDeps, 'trySyncWithOneFlush'>, Pick<CollectDeps, 'isChunkOf'> {
  clock: Clock
  random: Random
  log: Log
  linksOf: LinksOf
}

export interface StoreStats {
  blocks: number
  bytes: number
  inlineBytes: number
  fileBytes: number
  referencedBytes: number
  pins: number
}

/** Opens the store below `directory`, making it if need be. Throws HOME_TOO_NEW, CATALOG_DAMAGED, STORE_FAILED. */
export async function openStore(deps: StoreDeps, { directory, wasUsed }: StorePlace): Promise<Store> {
  await using scope = new Scope()
  const isCatalogLost = wasUsed === true && !(await Catalog.exists(directory))
  await makeBlocksDirectory(directory).catch((error) => {
    throw writeError(error, directory)
  })

  const catalog = scope.use(await Catalog.open(directory))
  const memory = new BlockMemory(storeLimits.fileWritesMax)
  memory.hashThreads = new HashThreads(deps.clock)
  const files = new DiskFiles({ ...deps, home: catalog.home, memory }, directory)
  const host = new SystemDiskHost({ ...deps, home: catalog.home, memory }, await realpath(directory))
  const store = new Store({ ...deps, host }, catalog, files)
  await store.disks.open()

  // An empty catalog is rebuilt from the block files, if there are any.
  if (catalog.counts.blocks === 0) {
    await adoptFiles({ ...deps, catalog, files: new SpreadFiles(store.disks) }, { isLost: isCatalogLost })
  }

  // From here on the store closes the catalog, so take it out of the scope.
  scope.move()
  return store
}

export class Store implements BlockStore, Losses, HeldBytes, AsyncDisposable {
  readonly pins: GcRoots
  /** Remembers which DAGs are completely stored. */
  readonly whole: WholeDags = new WholeDags(this)
  /** Bounds the space of content that is only read. `cache.recent` has the blocks that mounts have read. */
  readonly cache: Cache
  /** The blocks that an application has put through the blockstore API. They belong to no root. */
  readonly loose: LooseBlocks
  /** Keeps unpinned writes and unfinished fetches for a while. */
  readonly grace: Grace
  readonly room: DiskRoom
  readonly quota: PinQuota
  /** Maps encrypted blocks to the local plaintext from which they can be recreated. */
  readonly aliases: Aliases
  readonly disks: Disks
  readonly diskChanges: DiskChanges
  readonly references: StoreReferences
  /** A view that also includes the blocks found only in users' files, which the store itself does not count. */
  readonly readable: BlockStore
  /** Called with the number of blocks found corrupt or missing, whether or not they could be repaired. */
  onDamage = (_blocks: number): void => {}
  /** Called for each block whose bytes somebody has brought, before it is stored. */
  onWritten = (_cid: CID, _lease: LeaseOptions): void => {}
  onCollected = (): void => {}

  readonly #catalog: Catalog
  readonly #files: SpreadFiles
  /** A fast read path with pooled buffers, for callers that only pass the bytes on. */
  readonly #passing: PassingReader
  readonly #reads: StoredReads
  readonly #fresh: FreshBlocks
  readonly #leafMarks: LeafMarks
  readonly #maintenance: StoreMaintenance
  readonly #log: Log
  readonly #leases = new Set<StoreLease>()
  readonly #endLease = (lease: StoreLease): void => {
    if (this.#leases.delete(lease) && lease.isUnpinned) this.grace.detachFromLeases()
  }
  readonly #garbage: GarbageEstimate
  readonly #lossListeners = new Set<(cid?: CID) => void>()
  readonly #closing = new AbortController()
  #cancelDrain: (() => void) | undefined

  constructor(
    deps: StoreDeps & { host: DiskHost; userFiles?: UserFiles | undefined },
    catalog: Catalog,
    homeFiles: BlockFiles,
  ) {
    const { clock, log } = deps
    this.#log = log
    this.#catalog = catalog

    // Commit deferred changes once no further one has arrived for a while.
    catalog.onDrainFailure = logged(log, 'commit deferred changes to the catalog')
    catalog.onDeferred = () => {
      this.#cancelDrain?.()
      this.#cancelDrain = clock.timer(storeTimes.deferredMs, () => void catalog.drain())
    }

    this.disks = new Disks({ ...deps, catalog }, homeFiles)
    this.disks.outages.add(() => this.#reportLost())
    const files = new SpreadFiles(this.disks)
    this.#files = files
    this.diskChanges = new DiskChanges({
      ...deps,
      catalog,
      files,
      disks: this.disks,
      reader: this,
      signal: this.#closing.signal,
      alone: (work) => this.#maintenance.alone(work),
    })
    this.#passing = new PassingReader({ catalog, files, clock })
    this.#fresh = new FreshBlocks(clock)
    this.#leafMarks = new LeafMarks({ catalog, log })

    const collect = (): Promise<Collected> => this.gc({ signal: this.#closing.signal })
    const evict = (): Promise<Collected> => this.gc({ signal: this.#closing.signal, keepsFetched: true })
    this.cache = new Cache({ catalog, clock, log, collect: evict })
    this.grace = new Grace({ catalog, clock, log })
    const evictableBytes = (): number => this.#garbage.evictableBytes + (this.grace.beside?.bytes ?? 0)
    this.room = new DiskRoom({ grace: this.grace, counts: catalog.counts, collect, evictableBytes, log })
    this.aliases = new Aliases(this.table('aliases'), () => catalog.pause(), log)
    this.loose = new LooseBlocks(catalog, () => this.#oldestLease())
    this.#garbage = new GarbageEstimate(catalog)
    this.pins = new GcRoots({ catalog, clock, log })
    this.references = new StoreReferences({ catalog, clock, userFiles: deps.userFiles ?? diskUserFiles })
    this.readable = new ReadableBlocks({ store: this, catalog, references: this.references, memory: files.memory })

    this.#reads = new StoredReads({
      catalog,
      files,
      references: this.references,
      leafMarks: this.#leafMarks,
      log,
      onDamage: (blocks) => {
        this.#fresh.forget()
        this.onDamage(blocks)
      },
      onLost: (cid) => this.#reportLost(cid),
    })
    this.#maintenance = new StoreMaintenance({
      store: this,
      catalog,
      files,
      garbage: this.#garbage,
      leafMarks: this.#leafMarks,
      linksOf: deps.linksOf,
      isChunkOf: deps.isChunkOf,
      oldestLease: () => this.#oldestLease(),
      closing: this.#closing.signal,
      log,
    })
    this.quota = this.#maintenance.openQuota()
  }

  has(cid: CID): boolean {
    return this.sizeOf(cid) !== undefined
  }

  sizeOf(cid: CID): number | undefined {
    const implied = impliedBytes(cid)
    if (implied) return implied.byteLength

    const entry = this.#catalog.entry(cid.multihash.bytes)
    if (!entry || isBrokenReference(entry)) return undefined
    return entry.sizeBytes
  }

  isReference(cid: CID): boolean {
    const mayHaveReferences = this.#catalog.counts.referencedBytes !== 0 || this.#catalog.locations.mayHaveAny
    if (!mayHaveReferences) return false

    const entry = this.#catalog.entry(cid.multihash.bytes)
    return entry ? entry.kind === 'reference' : this.references.sizeOf(cid) !== undefined
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#leafMarks.has(cid) && this.#catalog.has(cid.multihash.bytes)
  }

  /** False for a store of an older potluck, until `markLeaves` has run to its end. */
  get knowsLeaves(): boolean {
    return this.#catalog.knowsLeaves
  }

  /** Walks all roots, and reads the leaves that lack a mark. If it is stopped, the marks made so far are kept. */
  markLeaves(options: Abortable = {}): Promise<void> {
    return this.#maintenance.markLeaves(options)
  }

  takeFresh({ multihash }: CID): boolean {
    const entry = this.#catalog.entry(multihash.bytes)
    if (!entry || !('fileId' in entry)) return false
    return this.#fresh.take(textOf(multihash.bytes), entry.fileId)
  }

  /** True if the block takes no space of its own, because it is stored in a clone of a user's file. */
  sharesBytes(cid: CID): boolean {
    const entry = impliedBytes(cid) ? undefined : this.#catalog.entry(cid.multihash.bytes)
    return entry?.kind === 'cloned' && !isPack(entry.fileId)
  }

  async get(cid: CID, options: Abortable & Passing = {}): Promise<Block> {
    requireKnownHash(cid)
    const pooledBlock = options.isPassing && (await this.#passing.read(cid, options))
    if (pooledBlock) return pooledBlock

    return await this.#orRepaired(cid, () => this.#reads.verified(cid, options))
  }

  async unverified(cid: CID, options: Abortable = {}): Promise<Uint8Array> {
    return (await this.#orRepaired(cid, () => this.#reads.unverified(cid, options))).bytes
  }

  /** Reads once more if the first attempt found damage and repaired it. */
  async #orRepaired<T>(cid: CID, read: () => Promise<T>): Promise<T> {
    try {
      return await read()
    } catch (error) {
      if (codeOf(error) !== 'CORRUPT' || !this.has(cid)) throw error
      return await read()
    }
  }

  async lendUnverified(cid: CID): Promise<LentMemory | undefined> {
    return (await this.#passing.unverified(cid))?.memory
  }

  onLost(listener: (cid?: CID) => void): () => void {
    this.#lossListeners.add(listener)
    return () => this.#lossListeners.delete(listener)
  }

  get heldBytes(): number | undefined {
    return this.#catalog.knowsHeld ? this.#catalog.counts.heldBytes : undefined
  }

  get hasLosses(): boolean {
    return this.#catalog.absentDisks.size > 0 || this.#catalog.losses(undefined, 1).length > 0
  }

  get hasLostCatalog(): boolean {
    return this.#catalog.isRecovered
  }

  get catalogVersionAtOpen(): number {
    return this.#catalog.versionAtOpen
  }

  /** Rises whenever a block becomes readable, in the store or in a user's file. */
  get additions(): number {
    return this.#catalog.counts.additions
  }

  /** True if there is no pin, and no block in the store or in a user's file. */
  get isEmpty(): boolean {
    return this.#catalog.counts.blocks === 0 && !this.#catalog.locations.mayHaveAny && this.pins.count === 0
  }

  get lostBytes(): number {
    return this.#catalog.counts.lostBytes
  }

  heldSizeOf(cid: CID): number {
    const entry = impliedBytes(cid) ? undefined : this.#catalog.listed(cid.multihash.bytes)
    return entry && this.#catalog.countsAsHeld(entry) ? entry.sizeBytes : 0
  }

  /** Calls `begin` at the start of every garbage collection, to count the held blocks. The result unsubscribes. */
  countHeld(begin: () => HeldCount): () => void {
    return this.#maintenance.countHeld(begin)
  }

  lease(reason: string, options: LeaseOptions = {}): Lease {
    const lease = new StoreLease(reason, options, { generation: this.#catalog.generation, end: this.#endLease })
    this.#leases.add(lease)
    return lease
  }

  hasLease(matches: (lease: LeaseOptions) => boolean | undefined): boolean {
    return this.#leases.values().some(matches)
  }

  beginFetch(purpose: string, root: CID): UnfinishedFetch {
    return this.grace.beginFetch(purpose, root)
  }

  /** Keeps what is stored of these DAGs for a week, unless the disk needs the room. Call it while a root has them. */
  async spareRemoved(roots: readonly CID[], sizeBytes: number): Promise<void> {
    const stored = roots.filter((root) => this.has(root))
    if (stored.length === 0) return

    // The size is what the DAGs claim. The next collection measures it.
    const otherBytes = Math.max(0, this.usage().bytes - this.#catalog.counts.graceBytes)
    await this.grace.spareRemoved(stored, Math.min(sizeBytes, otherBytes))

    // A running collection has read the grace periods already. It keeps these DAGs once it has been told of them.
    for (const root of stored) this.whole.keep(root)[Symbol.dispose]()
  }

  /** Keeps a DAG for a week after its root is released, unless the disk needs the room. See `Grace`. */
  spareReleased(root: CID, ownBytes: number): Promise<void> {
    // A running collection has read the grace periods already, and may still find the root gone.
    return this.#maintenance.alone(() => this.grace.spareReleased(root, ownBytes))
  }

  writer(lease: Lease): BlockWriter {
    const leased = lease as StoreLease
    if (!this.#leases.has(leased)) throw new Error('cannot create a block writer: its lease has ended')

    const writer = new StoreWriter({
      catalog: this.#catalog,
      files: this.#files,
      reader: this,
      references: this.references,
      leased,
      fresh: leased.isHeldNext ? this.#fresh : undefined,
      grace: leased.isUnpinned ? this.grace : undefined,
      allowance: leased.isForPin ? this.quota.allowanceOf(leased) : undefined,
      room: leased.isCache ? undefined : this.room,
      log: this.#log,
      onWritten: (cid) => this.onWritten(cid, leased),
      onCloned: () => this.#maintenance.tidySoon(),
    })
    return leased.isCache ? this.cache.writer(writer, leased) : writer
  }

  /**
   * Deletes the blocks that nothing protects (see collect.ts), and the leftovers of crashes. Collections run one at a
   * time.
   */
  gc(options: CollectOptions = {}): Promise<Collected> {
    return this.#maintenance.gc(options).finally(() => this.onCollected())
  }

  /** Collects only the blocks that an application has deleted from the blockstore. */
  finishDeletions(options: Abortable): Promise<void> {
    return this.#maintenance.finishDeletions(options)
  }

  /** True if an application has deleted the block, and it is still here only because a running write has leased it. */
  isWithdrawn(cid: CID): Promise<boolean> {
    return this.#maintenance.isWithdrawn(cid)
  }

  /** See `measureUnpinned`. */
  unpinned(pinned: AsyncIterable<CID>, options: Abortable): Promise<LooseSize> {
    return this.#maintenance.unpinned(pinned, options)
  }

  /** The generation of the oldest lease that protects blocks. The set is in creation order, so that is the first. */
  #oldestLease(): number | undefined {
    return this.#leases.values().find(({ isCache }) => !isCache)?.generation
  }

  /** Reads every block again and compares it with its hash. */
  async verify(options: Abortable & Reporting = {}): Promise<Verified> {
    const deps = { catalog: this.#catalog, files: this.#files, reader: this }
    await this.#maintenance.alone(() => adoptOrphans(deps, options))
    try {
      return await verify(deps, options)
    } finally {
      this.whole.forget()
    }
  }

  /** Checks, without reading them, that the files of up to `blocksMost` blocks after the key `after` exist. */
  async checkFiles(after: Uint8Array | undefined, blocksMost: number, options: Abortable = {}): Promise<FilesChecked> {
    const deps = { catalog: this.#catalog, files: this.#files }
    const { missing, ...checked } = await findMissingFiles(deps, after, blocksMost, options)
    const lost = await this.#reads.repairOrDiscard(missing)
    return { ...checked, lost }
  }

  /**
   * Checks that the files of these blocks, or of the plaintext from which they are derived, exist. Missing blocks are
   * removed from the catalog.
   */
  async confirm(cids: readonly CID[], options: Abortable): Promise<void> {
    const listed: Listed[] = []
    for (const cid of cids) {
      const plaintextCid = this.has(cid) ? undefined : this.aliases.get(cid)?.hidden
      const key = (plaintextCid ?? cid).multihash.bytes
      const entry = this.#catalog.entry(key)
      if (entry) listed.push({ key, entry })
    }

    const missing = await missingAmong({ catalog: this.#catalog, files: this.#files }, listed, options)
    await this.#reads.repairOrDiscard(missing)
  }

  /** Throws HOME_GONE if the home directory was deleted, moved or replaced since it was opened. */
  requireHome(): void {
    this.#catalog.home.requireAll()
  }

  /** Resolves when the home directory is found to be deleted, moved or replaced. Nothing can be written after that. */
  get homeGone(): Promise<StoreError> {
    return this.#catalog.home.gone
  }

  /**
   * Verifies the hashes of a batch of blocks that follow the key `after`, in key order. Pass the result's `upTo` to the
   * next call to continue.
   */
  examine(after: Uint8Array | undefined, options: Abortable = {}): Promise<Examined> {
    return examine({ catalog: this.#catalog, reader: this }, after, options)
  }

  /** A durable table for another component. */
  table(name: string): TransactionalTable {
    return new CatalogTable(this.#catalog, name)
  }

  /** Takes time in proportion to the named roots. Frequent callers use `usage`. */
  stats(): StoreStats {
    return { ...this.usage(), pins: this.pins.count }
  }

  usage(): Omit<StoreStats, 'pins'> {
    const { blocks, inlineBytes, fileBytes, referencedBytes } = this.#catalog.counts
    const bytes = inlineBytes + fileBytes + referencedBytes
    return { blocks, bytes, inlineBytes, fileBytes, referencedBytes }
  }

  garbage(): Garbage {
    const { graceBytes } = this.#catalog.counts
    const expiredBytes = graceBytes > 0 && this.grace.hasExpired ? graceBytes : 0
    const bytes = this.#garbage.bytes(this.#oldestLease()) + expiredBytes
    return { bytes, pinsRemoved: this.pins.removed, rootsReplaced: this.pins.replaced }
  }

  /** Waits for a running collection; writers must have been flushed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelDrain?.()
    this.#fresh.forget()
    this.#catalog.onDeferred = () => {}
    // Abort background work such as tidying clones. It may have gigabytes to write, and can resume after a restart.
    this.#closing.abort()
    await this.diskChanges.ended()
    await this.#maintenance.ended
    await this.cache.fetched.save()
    await this.#catalog[Symbol.asyncDispose]()
  }

  #reportLost(cid?: CID): void {
    this.whole.forget()
    this.#fresh.forget()
    for (const listener of this.#lossListeners) listener(cid)
  }
}
