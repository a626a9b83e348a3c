// The index of one cache (cache.ts): its blocks in the order of their last use. It survives restarts. Eviction only
// withdraws the cache's protection and runs a collection, so it cannot delete a block that a root, a lease or a grace
// period needs.
//
// An eviction has three steps. `shrinkTo` marks the least recently read blocks as evicted. A collection then deletes
// those that nothing else needs. Finally `during`, which wraps every collection, removes them from the index.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Log } from '../../base/log.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { type DiskSpace, spareOf } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import type { Catalog } from './catalog.ts'
import { storeLimits, storeTimes } from './limits.ts'
import { CatalogTable } from './table.ts'

export interface RecentBlocksDeps {
  catalog: Catalog
  clock: Clock
  log: Log
  collect: () => Promise<unknown>
}

export interface CachePolicy {
  table: string
  /** The default size. */
  sizeBytes: number
  /** A smaller block counts as having this size, which bounds the index. */
  blockBytesMin: number
  /** Slow or fruitless evictions take at most this part of the time. */
  evictingPart: number
  /** An evicted leaf that the collection could not delete goes on counting. */
  countsSurvivors: boolean
}

/** The last read of a cached block. */
interface Use {
  /** A counter that grows with every read. */
  order: number
  /** What the block counts against the cache's size. */
  bytes: number
  /** True for a raw block, which has no links. */
  isLeaf: boolean
}

export class RecentBlocks {
  sizeBytes: number
  space: (() => Promise<DiskSpace>) | undefined
  readonly #deps: RecentBlocksDeps
  readonly #policy: CachePolicy
  readonly #table: Table
  #loaded: Map<string, Use> | undefined
  /** The rows of the index that have changed since the last `save`. */
  readonly #unsaved = new Set<string>()
  #bytes = 0
  #lastOrder = 0
  /** Counts the blocks that were removed from the index. It shows whether an eviction achieved anything. */
  #removedCount = 0
  /** Blocks whose last use has this `order` or a lower one are evicted, and no longer protected. */
  #evictedOrder = 0
  #diskLimitBytes = Number.POSITIVE_INFINITY
  #lastMeasurement: { atMs: number; done: Promise<void> | undefined } | undefined
  /** Set while an eviction runs. It resolves at the end, or after `storeTimes.evictionWaitMs` if that is sooner. */
  #evicting: Promise<void> | undefined
  #nextEvictionMs = 0

  constructor(deps: RecentBlocksDeps, policy: CachePolicy) {
    this.#deps = deps
    this.#policy = policy
    this.sizeBytes = policy.sizeBytes
    this.#table = new CatalogTable(deps.catalog, policy.table)
  }

  get bytes(): number {
    // Loading the index sets `#bytes`.
    this.#loaded ??= this.#load()
    return this.#bytes
  }

  get bytesMax(): number {
    return Math.min(this.sizeBytes, this.#diskLimitBytes)
  }

  keeps(key: Uint8Array): boolean {
    if (this.#uses.size === 0) return false

    const use = this.#uses.get(rowOf(key))
    return use !== undefined && use.order > this.#evictedOrder
  }

  /** Records a read, if the block is in this cache. It writes nothing, except once for each batch of blocks. */
  refresh(cid: CID): boolean {
    if (this.#uses.size === 0) return false

    const row = rowOf(cid.multihash.bytes)
    const lastUse = this.#uses.get(row)
    if (lastUse) this.#recordUse(cid, lastUse.bytes, row)
    return lastUse !== undefined
  }

  forget(key: Uint8Array): void {
    if (this.#uses.size === 0) return

    const row = rowOf(key)
    if (this.#uses.has(row)) this.#set(row, undefined)
  }

  /**
   * Records a read of a stored block. A block that is not in this cache yet is added if it fits without an eviction,
   * unless it is held for the cluster or is only in a user's file.
   */
  touch(cid: CID): void {
    if (this.refresh(cid)) return

    const { catalog } = this.#deps
    const entry = catalog.entry(cid.multihash.bytes)
    if (!entry || entry.kind === 'reference' || catalog.countsAsHeld(entry)) return
    if (this.#fits(entry.sizeBytes, storeLimits.evictFromPart)) this.#recordUse(cid, this.#costOf(entry.sizeBytes))
  }

  /** Adds a block to the cache's index, evicting others if needed. False if there is no room to store the block. */
  async admit(cid: CID, sizeBytes: number): Promise<boolean> {
    await this.#measureSpace()
    if (this.#costOf(sizeBytes) > this.bytesMax) return false

    const isNearlyFull = !this.#fits(sizeBytes, storeLimits.evictFromPart)
    if (isNearlyFull) this.#evict()

    // Wait for the eviction only if the block does not fit without it.
    if (!this.#fits(sizeBytes)) await this.#evicting
    if (!this.#fits(sizeBytes)) return false

    this.#recordUse(cid, this.#costOf(sizeBytes))
    return true
  }

  /** Adapts the cache's limit to the disk. Calls within `times.spaceKnownMs` share one measurement. */
  #measureSpace(): Promise<void> | undefined {
    const { clock, log } = this.#deps
    const atMs = clock.monotonicMs()
    if (this.#lastMeasurement && atMs - this.#lastMeasurement.atMs < times.spaceKnownMs)
      return this.#lastMeasurement.done

    const done = this.space?.().then(this.adapt, logged(log, 'measure the free disk space'))
    this.#lastMeasurement = { atMs, done }
    return done
  }

  /** Limits the cache to half of the disk space that would be free without it, not counting the reserve. */
  readonly adapt = (space: DiskSpace): void => {
    this.#diskLimitBytes = spareOf({ ...space, freeBytes: space.freeBytes + this.bytes }) / 2
    this.trim()
  }

  /** Starts an eviction if the limit has fallen below the size. */
  trim(): void {
    if (this.bytes > this.bytesMax) this.#evict()
  }

  /** Lets the next collection delete the least recently read blocks beyond this size. */
  shrinkTo(bytes: number): void {
    let remainingBytes = this.bytes
    for (const use of this.#uses.values()) {
      if (remainingBytes <= bytes) return
      remainingBytes -= use.bytes
      this.#evictedOrder = Math.max(this.#evictedOrder, use.order)
    }
  }

  /** Runs a collection, and then removes the evicted blocks from the index. Until then they count towards the size. */
  async during<T>(collect: () => Promise<T>): Promise<T> {
    const evictedOrder = this.#evictedOrder
    const collected = await collect()

    this.#removeEvicted(evictedOrder)
    await this.save()
    return collected
  }

  /**
   * Removes the blocks up to `evictedOrder` from the index. With `countsSurvivors`, a leaf that the collection could
   * not delete is treated as if it had just been read, or reading a mount could add such blocks without limit.
   */
  #removeEvicted(evictedOrder: number): void {
    const survivors: [string, Use][] = []
    for (const [row, use] of this.#uses) {
      if (use.order > evictedOrder) break

      if (this.#policy.countsSurvivors && use.isLeaf && this.#isStillOnlyCached(row)) survivors.push([row, use])
      else this.#set(row, undefined)
    }

    for (const [row, use] of survivors) this.#set(row, { ...use, order: this.#nextOrder() })
  }

  /** True if a block is still stored, although it was only ever written for the cache and is not held for the cluster. */
  #isStillOnlyCached(row: string): boolean {
    const { catalog } = this.#deps
    const entry = catalog.listed(Buffer.from(row, 'base64url'))
    // Writes for the cache leave an entry's generation at 0.
    const wasOnlyCached = entry?.generation === 0
    return wasOnlyCached && !catalog.countsAsHeld(entry)
  }

  /** Writes the changed rows of the index. Never rejects: a block without a row is only collected sooner. */
  async save(): Promise<void> {
    const operations = Array.from(this.#unsaved, (row): TableOperation => {
      const use = this.#uses.get(row)
      return use ? { put: row, value: encode(use) } : { delete: row }
    })

    this.#unsaved.clear()
    if (operations.length > 0)
      await this.#table.write(operations).catch(logged(this.#deps.log, 'store the index of the cache'))
  }

  /** Starts an eviction, unless one is running or the last one was too recent. */
  #evict(): void {
    const { clock, collect } = this.#deps
    const startMs = clock.monotonicMs()
    if (this.#evicting || this.bytes === 0 || startMs < this.#nextEvictionMs) return

    this.shrinkTo(this.bytesMax * storeLimits.evictToPart)
    const removedBefore = this.#removedCount

    // Callers of `admit` wait for the collection, but no longer than `evictionWaitMs`.
    const { promise: waitIsOver, resolve: endWait } = Promise.withResolvers<void>()
    const cancelTimeout = clock.timer(storeTimes.evictionWaitMs, endWait)
    const onCollectionEnd = (): void => {
      this.#pauseEvictionsIfCostly({ startMs, removedBefore })
      this.#evicting = undefined
      cancelTimeout()
      endWait()
    }

    this.#evicting = waitIsOver
    collect().then(onCollectionEnd, onCollectionEnd)
  }

  /** After a slow or fruitless eviction, pauses so that evictions take only a part of the time. */
  #pauseEvictionsIfCostly({ startMs, removedBefore }: { startMs: number; removedBefore: number }): void {
    const tookMs = this.#deps.clock.monotonicMs() - startMs
    const isCheap = tookMs < storeTimes.evictionWaitMs && this.#removedCount > removedBefore
    const intervalMs = Math.max(storeTimes.evictionWaitMs, tookMs / this.#policy.evictingPart)
    this.#nextEvictionMs = isCheap ? 0 : startMs + intervalMs
  }

  /** True if the cache, with one more block of this size, stays within `part` of its limit. */
  #fits(sizeBytes: number, part = 1): boolean {
    return this.bytes + this.#costOf(sizeBytes) <= this.bytesMax * part
  }

  #costOf(sizeBytes: number): number {
    return Math.max(sizeBytes, this.#policy.blockBytesMin)
  }

  #recordUse(cid: CID, bytes: number, row: string = rowOf(cid.multihash.bytes)): void {
    this.#set(row, { order: this.#nextOrder(), bytes, isLeaf: cid.code === codecs.raw })
    if (this.#unsaved.size >= limits.tableBatchMax) void this.save()
  }

  #nextOrder(): number {
    this.#lastOrder++
    return this.#lastOrder
  }

  #set(row: string, use: Use | undefined): void {
    const oldBytes = this.#uses.get(row)?.bytes ?? 0
    this.#bytes += (use?.bytes ?? 0) - oldBytes

    // Delete the row in any case, so that a new use comes last in the map.
    this.#uses.delete(row)
    if (use) this.#uses.set(row, use)
    else this.#removedCount++
    this.#unsaved.add(row)
  }

  /** The index of cached blocks, least recently read first. It is loaded on first use. */
  get #uses(): Map<string, Use> {
    this.#loaded ??= this.#load()
    return this.#loaded
  }

  /** Reads the index from the table, and sets `#bytes` and `#lastOrder` to match it. */
  #load(): Map<string, Use> {
    const rows = Array.from(this.#table.range({}), ([row, value]) => [row, decode(value)] as const)
    rows.sort(([, a], [, b]) => a.order - b.order)

    this.#bytes = rows.reduce((sum, [, { bytes }]) => sum + bytes, 0)
    this.#lastOrder = rows.at(-1)?.[1].order ?? 0
    return new Map(rows)
  }
}

const rowOf = (key: Uint8Array): string => Buffer.from(key).toString('base64url')

function encode({ order, bytes, isLeaf }: Use): Uint8Array {
  return Buffer.concat([order, bytes, Number(isLeaf)].map(varintBytes))
}

function decode(value: Uint8Array): Use {
  const order = readVarint(value, 0)
  const bytes = readVarint(value, order.next)
  return { order: order.value, bytes: bytes.value, isLeaf: value[bytes.next] === 1 }
}
