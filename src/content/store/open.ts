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
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { handledElsewhere, logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { Block, impliedBytes, type LentMemory, requireKnownHash } from '../../core/block.ts'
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
} from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { adoptFiles, type StorePlace } from './adopt.ts'
import { Aliases } from './aliases.ts'
import { type BlockFiles, cloneName, DiskFiles, type DiskFilesDeps, makeBlocksDirectory } from './block-files.ts'
import { Cache } from './cache.ts'
import { Catalog, type Listed } from './catalog.ts'
import { type CollectDeps, type Collected, type CollectOptions, collect, jointCount } from './collect.ts'
import { DiskChanges } from './disks/changes.ts'
import { Disks } from './disks/disks.ts'
import type { DiskHost } from './disks/host.ts'
import { SpreadFiles } from './disks/spread-files.ts'
import { SystemDiskHost } from './disks/system-host.ts'
import { type Entry, isBrokenReference, isSameCopy } from './entry.ts'
import { notFound, referenceChanged, StoreError, writeError } from './errors.ts'
import { isPack } from './file-ids.ts'
import { type Garbage, GarbageEstimate } from './garbage.ts'
import { GcRoots } from './gc-roots.ts'
import { StoreLease } from './lease.ts'
import { storeTimes } from './limits.ts'
import { LooseBlocks, type LooseSize } from './loose-blocks.ts'
import { markAll, measureUnpinned } from './mark-only.ts'
import type { Marking } from './marking.ts'
import { PassingReader } from './passing.ts'
import { ReadableBlocks } from './readable.ts'
import { StoreReferences } from './references.ts'
import { discard } from './repair.ts'
import { CatalogTable } from './table.ts'
import { tidyClones } from './tidy-clones.ts'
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

export interface StoreDeps extends Pick<DiskFilesDeps, 'trySyncWithOneFlush'> {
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
  const files = new DiskFiles({ ...deps, home: catalog.home }, directory)
  const host = new SystemDiskHost({ ...deps, home: catalog.home, memory: files.memory }, await realpath(directory))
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
  /** Maps encrypted blocks to the local plaintext from which they can be recreated. */
  readonly aliases: Aliases
  readonly disks: Disks
  readonly diskChanges: DiskChanges
  readonly references: StoreReferences
  /** A view that also includes the blocks found only in users' files, which the store itself does not count. */
  readonly readable: BlockStore
  readonly #catalog: Catalog
  readonly #files: SpreadFiles
  /** A fast read path with pooled buffers, for callers that only pass the bytes on. */
  readonly #passing: PassingReader
  readonly #linksOf: LinksOf
  readonly #log: Log
  readonly #leases = new Set<StoreLease>()
  readonly #endLease = (lease: StoreLease): void => void this.#leases.delete(lease)
  readonly #garbage: GarbageEstimate
  readonly #lossListeners = new Set<(cid?: CID) => void>()
  /** Called with the number of blocks found corrupt or missing, whether or not they could be repaired. */
  onDamage = (_blocks: number): void => {}
  /** Resolves when all maintenance that `#alone` has queued so far has ended. */
  #maintenance: Promise<unknown> = Promise.resolve()
  #cancelDrain: (() => void) | undefined
  /** The blocks that the roots reached when `pins.changes` had this value. `finishDeletions` clears it. */
  #cachedMarking: { changes: number; marking: Marking } | undefined
  /** A run of `tidyClones` that is queued and has not started yet. */
  #tidying: Promise<void> | undefined
  readonly #closing = new AbortController()
  readonly #heldCounters = new Set<() => HeldCount>()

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
      alone: (work) => this.#alone(work),
    })
    this.#passing = new PassingReader({ catalog, files, clock })

    this.#linksOf = deps.linksOf
    this.cache = new Cache({ catalog, clock, log, collect: () => this.gc({ signal: this.#closing.signal }) })
    this.aliases = new Aliases(this.table('aliases'), () => catalog.pause(), log)
    this.loose = new LooseBlocks(catalog, () => this.#oldestLease())
    this.#garbage = new GarbageEstimate(catalog)
    this.pins = new GcRoots({ catalog, clock, log })
    this.references = new StoreReferences({ catalog, clock, userFiles: deps.userFiles ?? diskUserFiles })
    this.readable = new ReadableBlocks({ store: this, catalog, references: this.references, memory: files.memory })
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
    if (this.#catalog.counts.referencedBytes === 0 && !this.#catalog.locations.mayHaveAny) return false

    const entry = this.#catalog.entry(cid.multihash.bytes)
    return entry ? entry.kind === 'reference' : this.references.sizeOf(cid) !== undefined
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

    return await this.#orRepaired(cid, () => this.#readVerified(cid, options))
  }

  async #readVerified(cid: CID, options: Abortable): Promise<Block> {
    const { entry, bytes } = await this.#read(cid, options)
    // A referenced block was verified when it was read. Hashing dominates the cost of a read, so do not repeat it.
    const block = entry?.kind === 'reference' ? Block.known(cid, bytes) : Block.matching(cid, bytes)
    if (block) return block

    if (entry) await this.#repairOrDiscard([{ key: cid.multihash.bytes, entry }])
    throw new StoreError(
      'CORRUPT',
      `block ${cid} has rotted (its data on the disk is damaged); it was set aside, and can be fetched again`,
    )
  }

  async unverified(cid: CID, options: Abortable = {}): Promise<Uint8Array> {
    return (await this.#orRepaired(cid, () => this.#read(cid, options))).bytes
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

  get lostBytes(): number {
    return this.#catalog.counts.lostBytes
  }

  heldSizeOf(cid: CID): number {
    const entry = impliedBytes(cid) ? undefined : this.#catalog.listed(cid.multihash.bytes)
    return entry && this.#catalog.countsAsHeld(entry) ? entry.sizeBytes : 0
  }

  /** Calls `begin` at the start of every garbage collection, to count the held blocks. The result unsubscribes. */
  countHeld(begin: () => HeldCount): () => void {
    this.#heldCounters.add(begin)
    return () => void this.#heldCounters.delete(begin)
  }

  lease(reason: string, options: LeaseOptions = {}): Lease {
    const lease = new StoreLease(reason, options, { generation: this.#catalog.generation, end: this.#endLease })
    this.#leases.add(lease)
    return lease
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
      log: this.#log,
      onCloned: () => this.#tidySoon(),
    })
    return leased.isCache ? this.cache.writer(writer, leased) : writer
  }

  /**
   * Deletes the blocks that nothing protects (see collect.ts), and the leftovers of crashes. Collections run one at a
   * time.
   */
  gc(options: CollectOptions = {}): Promise<Collected> {
    const deps = this.#collectDeps()
    return this.#alone(async () => {
      if (this.disks.areUsed) await this.disks.check()
      await adoptOrphans(deps, options)

      const count = jointCount(this.#heldCounters)
      const { recent } = this.cache
      const isRequested = options.isRequested === true
      if (isRequested) recent.shrinkTo(0)

      // Three parts wrap the collection, listed from the innermost to the outermost:
      // - `recent` afterwards removes the evicted blocks from its index.
      // - `#garbage` afterwards resets its estimate.
      // - `loose` first withdraws the protection of loose blocks, if the user has requested the collection.
      const markAndSweep = () => collect({ ...deps, count, recent }, options)
      const withRecent = () => recent.during(markAndSweep)
      const withEstimate = () => this.#garbage.collect(withRecent)
      const { blocks, bytes, kept, incomplete } = await this.loose.during({ isRequested }, withEstimate)

      this.cache.isFull = false
      await tidyClones(deps, options)
      return { blocks, bytes, kept, incomplete }
    })
  }

  /** Collects only the blocks that an application has deleted from the blockstore. */
  finishDeletions(options: Abortable): Promise<void> {
    return this.#alone(async () => {
      this.#cachedMarking = undefined
      if (!this.loose.awaitsCollection()) return
      if (this.disks.areUsed) await this.disks.check()

      const mayDelete = (key: Uint8Array): boolean => this.loose.isDeleted(key)
      const deps = {
        ...this.#collectDeps(),
        count: jointCount(this.#heldCounters),
        recent: this.cache.recent,
        mayDelete,
      }
      await this.loose.during({ isRequested: false }, () => collect(deps, options))
    })
  }

  /** True if an application has deleted the block, and it is still here only because a running write has leased it. */
  async isWithdrawn(cid: CID): Promise<boolean> {
    const key = cid.multihash.bytes
    if (!this.loose.isDeleted(key)) return false

    const { changes } = this.pins
    if (this.#cachedMarking?.changes !== changes) {
      const marking = await markAll(this.#collectDeps(), { signal: this.#closing.signal })
      this.#cachedMarking = { changes, marking }
    }

    const isReachedByRoot = this.#cachedMarking.marking.isMarked(key)
    // Ask `loose` again, because the block may have been put again while the roots were walked.
    return !isReachedByRoot && this.loose.isDeleted(key)
  }

  /** See `measureUnpinned`. */
  unpinned(pinned: AsyncIterable<CID>, options: Abortable): Promise<LooseSize> {
    return measureUnpinned(this.#collectDeps(), pinned, options)
  }

  #collectDeps(): Omit<CollectDeps, 'count'> & { loose: LooseBlocks; files: SpreadFiles } {
    return {
      catalog: this.#catalog,
      files: this.#files,
      pins: this.pins,
      aliases: this.aliases,
      loose: this.loose,
      whole: this.whole,
      reader: this,
      linksOf: this.#linksOf,
      oldestLease: () => this.#oldestLease(),
    }
  }

  /** The generation of the oldest lease that protects blocks. The set is in creation order, so that is the first. */
  #oldestLease(): number | undefined {
    return this.#leases.values().find(({ isCache }) => !isCache)?.generation
  }

  /** Tidies clones in the background. After a failure, the next run handles the remaining clones. */
  #tidySoon(): void {
    if (this.#catalog.clones.thinned().length === 0) return

    this.#tidying ??= this.#alone(async () => {
      this.#tidying = undefined
      const { signal } = this.#closing
      await tidyClones({ catalog: this.#catalog, files: this.#files, reader: this, linksOf: this.#linksOf }, { signal })
    }).catch(logged(this.#log, 'tidy cloned files', this.#closing.signal))
  }

  /** Reads every block again and compares it with its hash. */
  async verify(options: Abortable & Reporting = {}): Promise<Verified> {
    const deps = { catalog: this.#catalog, files: this.#files, reader: this }
    await this.#alone(() => adoptOrphans(deps, options))
    try {
      return await verify(deps, options)
    } finally {
      this.whole.forget()
    }
  }

  // Serializes maintenance, so that a file which a collection is deleting is not adopted as an orphan.
  #alone<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#maintenance.then(work)
    this.#maintenance = done.catch(handledElsewhere)
    return done
  }

  /** Checks, without reading them, that the files of up to `blocksMost` blocks after the key `after` exist. */
  async checkFiles(after: Uint8Array | undefined, blocksMost: number, options: Abortable = {}): Promise<FilesChecked> {
    const deps = { catalog: this.#catalog, files: this.#files }
    const { missing, ...checked } = await findMissingFiles(deps, after, blocksMost, options)
    const lost = await this.#repairOrDiscard(missing)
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
    await this.#repairOrDiscard(missing)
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

  stats(): StoreStats {
    const { blocks, inlineBytes, fileBytes, referencedBytes } = this.#catalog.counts
    const bytes = inlineBytes + fileBytes + referencedBytes
    return { blocks, bytes, inlineBytes, fileBytes, referencedBytes, pins: this.pins.count }
  }

  garbage(): Garbage {
    const bytes = this.#garbage.bytes(this.#oldestLease())
    return { bytes, isCacheFull: this.cache.isFull, pinsRemoved: this.pins.removed, rootsReplaced: this.pins.replaced }
  }

  /** Waits for a running collection; writers must have been flushed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelDrain?.()
    this.#catalog.onDeferred = () => {}
    // Abort background work such as tidying clones. It may have gigabytes to write, and can resume after a restart.
    this.#closing.abort()
    await this.diskChanges.ended()
    await this.#maintenance
    await this.#catalog[Symbol.asyncDispose]()
  }

  async #read(cid: CID, { signal }: Abortable): Promise<{ entry?: Entry; bytes: Uint8Array }> {
    signal?.throwIfAborted()

    const implied = impliedBytes(cid)
    if (implied) return { bytes: implied }

    const key = cid.multihash.bytes
    const entry = this.#catalog.entry(key)
    if (!entry) throw notFound(cid)

    if (entry.kind === 'reference') return { entry, bytes: await this.#readReferenced(cid, entry) }
    const bytes = entry.kind === 'inline' ? this.#catalog.inline.get(key, entry) : await this.#readFile(cid, key, entry)
    if (bytes) return { entry, bytes }

    // Either the block was collected or rewritten since its entry was read, or the disk has lost the file.
    const current = this.#catalog.entry(key)
    if (!current) throw notFound(cid)

    const wasRewritten = JSON.stringify(current) !== JSON.stringify(entry)
    if (wasRewritten) return await this.#read(cid, { signal })

    await this.#repairOrDiscard([{ key, entry: current }])
    throw new StoreError('CORRUPT', `the file of block ${cid} is gone from the disk; it can be fetched again`)
  }

  async #readFile(cid: CID, key: Uint8Array, entry: Entry & { fileId: string }): Promise<Uint8Array | undefined> {
    try {
      if (entry.kind === 'cloned') return await this.#files.read(cloneName(entry.fileId), entry)
      return await this.#files.read({ key, ...entry })
    } catch (error) {
      // Treat a bad sector as a corrupt block. If quarantining the file fails too, the whole disk has failed.
      if (codeOf(error) !== 'EIO') throw error
      await this.#repairOrDiscard([{ key, entry }])
      const why = `the disk cannot read block ${cid} any more; it was set aside, and can be fetched again`
      throw new StoreError('CORRUPT', why, { cause: error })
    }
  }

  async #readReferenced(cid: CID, entry: Entry & { kind: 'reference' }): Promise<Uint8Array> {
    const block = await this.references.read(cid)
    const path = block ? undefined : this.references.pathsOf(cid)[0]
    await this.#setBroken(cid, entry, !block)
    if (!block) throw referenceChanged(cid, path)
    return block.bytes
  }

  async #setBroken(cid: CID, entry: Entry & { kind: 'reference' }, broken: boolean): Promise<void> {
    if (entry.broken === broken) return

    const key = cid.multihash.bytes
    await this.#catalog.change(() => {
      const current = this.#catalog.entry(key)
      if (current?.kind === 'reference') this.#catalog.set(key, { ...current, broken })
    })
    if (broken) this.#reportLost(cid)
  }

  /** Repairs each unreadable block, or records it as lost (repair.ts). Returns the blocks that it handled. */
  #repairOrDiscard(unreadable: Listed[]): Promise<Listed[]> {
    // Ignore blocks whose catalog entry has been removed or now names another copy. Their files are not lost: a
    // collection or a move to another disk changes the entry first and then deletes the file.
    const failed = unreadable.filter(({ key, entry }) => isSameCopy(this.#catalog.entry(key), entry))
    if (failed.length > 0) this.onDamage(failed.length)

    const onLost = (cid: CID): void => this.#reportLost(cid)
    const deps = { catalog: this.#catalog, files: this.#files, references: this.references, log: this.#log, onLost }
    return discard(deps, failed)
  }

  #reportLost(cid?: CID): void {
    this.whole.forget()
    for (const listener of this.#lossListeners) listener(cid)
  }
}
