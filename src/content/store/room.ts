// The one owner of what may give way to what on the store's disks. Only blocks in a grace period (grace.ts) and garbage
// ever yield, and only when something needs their space. Content of a known size asks through claims.ts.
//
//   Writer                           What yields to it                 What it leaves free
//   the user's own, and a replica    all of that                       its reserve (core/reserves.ts), if it has one
//   one that is too large anyway     garbage                           nothing; it fails when the disk is full
//   a stranger's                     garbage and released versions     twice the reserve, and what others have claimed
//   a cache                          nothing                           see cache.ts

import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { BeforeWrite, LeftBytes } from '../../core/ports.ts'
import { type DiskSpace, lackingBesideTwoReserves, spareOf } from '../../core/reserves.ts'
import type { Counts } from './block-totals.ts'
import type { Grace, GraceKind } from './grace.ts'
import { storeLimits } from './limits.ts'
import { PendingWrites } from './pending-writes.ts'

interface DiskRoomDeps {
  grace: Pick<Grace, 'isEmpty' | 'bytes' | 'end' | 'detachFromLeases'>
  counts: Pick<Counts, 'uncollectedBytes'>
  collect: () => Promise<unknown>
  /** Unlike `grace.bytes`, it leaves out what running writes have brought. Exact right after a collection. */
  evictableBytes: () => number
  log: Log
}

/** How many bytes are lacking now. */
type Shortfall = () => Promise<number>

/** One writer of the user's own content or of a replica. */
export interface Write {
  /** Set if its size is known. */
  leftBytes?: LeftBytes | undefined
  writtenBytes: number
}

/** What can be fetched again yields before what may be the only copy. */
const yieldingOrder: readonly GraceKind[] = ['released', 'fetches', 'removed', 'writes']

export class DiskRoom {
  /** Measures the space for new blocks. Without it, no grace period ends early. */
  space: (() => Promise<DiskSpace>) | undefined
  readonly pending = new PendingWrites()
  readonly #deps: DiskRoomDeps
  /** The running writes of a known size that may still fit. */
  readonly #sized = new Set<Write>()
  /** The running writes that could not fit even after eviction. Their blocks will be garbage, and count as free. */
  readonly #hopeless = new Set<Write>()
  #freeing: Promise<boolean> | undefined
  /** What writers may store before the space is measured again. */
  #allowedBytes = 0
  #hasFoundDiskFull = false

  constructor(deps: DiskRoomDeps) {
    this.#deps = deps
  }

  /** About how much `make` could free. */
  get yieldingBytes(): number {
    return this.#deps.grace.bytes
  }

  /** Frees blocks if that brings `neededBytes` beyond the disk's reserve within reach. True if it has collected. */
  async make(neededBytes: number, write?: Write): Promise<boolean> {
    const hasWaited = this.#freeing !== undefined
    while (this.#freeing) await this.#freeing
    const { space } = this
    if (!space || this.#deps.grace.isEmpty || (write && this.#hopeless.has(write))) return hasWaited

    const shortfall: Shortfall = async () => {
      const now = await space()
      const doomedBytes = this.#hopeless.values().reduce((sum, { writtenBytes }) => sum + writtenBytes, 0)
      return neededBytes - spareOf({ ...now, freeBytes: now.freeBytes + doomedBytes })
    }
    const hasCollected = await this.#startFreeing(shortfall, yieldingOrder, write)
    return hasCollected || hasWaited
  }

  /**
   * True if this much of a stranger's content fits on the disk that `space` measures, by default the store's. With less
   * left, the user's next write would displace the user's earlier ones.
   */
  async fitsStranger(neededBytes: number, otherSpace?: () => Promise<DiskSpace>): Promise<boolean> {
    const space = otherSpace ?? this.space
    if (!space) return true

    const shortfall: Shortfall = async () =>
      lackingBesideTwoReserves(await space(), neededBytes + (otherSpace ? 0 : this.pending.bytes))
    if ((await shortfall()) <= 0) return true

    while (this.#freeing) await this.#freeing
    await this.#startFreeing(shortfall, ['released'])
    if ((await shortfall()) <= 0) return true

    // What has arrived becomes garbage, which the lease of the next version must not keep.
    this.#deps.grace.detachFromLeases()
    return false
  }

  /**
   * Claims a stranger's content as it is written, since it may be of any size, whatever it states. Once it no longer
   * fits, every call throws what `refusal` returns.
   */
  meterStranger(refusal: () => unknown, otherSpace?: () => Promise<DiskSpace>): BeforeWrite {
    let allowedBytes = 0
    let measuring: Promise<void> | undefined

    const measure = async (sizeBytes: number): Promise<void> => {
      if (!(await this.fitsStranger(Math.max(sizeBytes, storeLimits.graceCheckBytes), otherSpace))) throw refusal()
      measuring = undefined
    }

    const beforeWrite: BeforeWrite = (sizeBytes) => {
      // One measurement must not admit all the blocks that arrive together.
      if (measuring) return measuring.then(() => beforeWrite(sizeBytes))

      allowedBytes -= sizeBytes + storeLimits.entryBytes
      if (allowedBytes > 0) return undefined

      allowedBytes = storeLimits.graceCheckBytes
      measuring = measure(sizeBytes)
      return measuring
    }
    return beforeWrite
  }

  /** Called before each block is written. It returns a promise only if the writer must wait. */
  beforeWrite(sizeBytes: number, write: Write): Promise<unknown> | undefined {
    write.writtenBytes += sizeBytes
    if (write.leftBytes && !this.#hopeless.has(write)) this.#sized.add(write)
    if (this.#hasFoundDiskFull) return this.#collectLeftovers()

    this.#allowedBytes -= sizeBytes + storeLimits.entryBytes
    if (this.#allowedBytes > 0) return undefined

    this.#allowedBytes = storeLimits.graceCheckBytes
    return this.#freeing || !this.#deps.grace.isEmpty ? this.make(storeLimits.graceCheckBytes, write) : undefined
  }

  noteEnded(write: Write): void {
    this.#sized.delete(write)
    this.#hopeless.delete(write)
  }

  /** A writer has failed for lack of space. Its blocks are garbage, which must not make the next write fail too. */
  noteDiskFull(): void {
    this.#hasFoundDiskFull = this.#deps.counts.uncollectedBytes >= storeLimits.graceCheckBytes
    if (this.#hasFoundDiskFull) this.#deps.grace.detachFromLeases()
  }

  async #collectLeftovers(): Promise<void> {
    this.#hasFoundDiskFull = false
    await this.#deps.collect().catch(logged(this.#deps.log, 'make room'))
  }

  async #startFreeing(shortfall: Shortfall, kinds: readonly GraceKind[], write?: Write): Promise<boolean> {
    // If this fails, the caller's write fails on the full disk, with the better message.
    this.#freeing = this.#free(shortfall, kinds, write).catch((error: unknown) => {
      logged(this.#deps.log, 'make room')(error)
      return false
    })
    const hasCollected = await this.#freeing
    this.#freeing = undefined
    return hasCollected
  }

  async #free(shortfall: Shortfall, kinds: readonly GraceKind[], write: Write | undefined): Promise<boolean> {
    const { grace, counts, collect } = this.#deps
    if (!(await mayHelp(shortfall, grace.bytes + counts.uncollectedBytes))) return false

    // An ordinary collection may suffice. It also measures what the grace periods keep.
    await collect()
    await this.#findHopeless()
    if (write && this.#hopeless.has(write)) return true

    for (const kind of kinds) {
      if (!(await mayHelp(shortfall, grace.bytes))) break
      if (await grace.end(kind)) await collect()
    }
    return true
  }

  /** Whoever asks for room, the shortage may be the work of such a write. */
  async #findHopeless(): Promise<void> {
    for (const write of [...this.#sized]) {
      const leftBytes = (await write.leftBytes?.(write.writtenBytes)) ?? 0
      const mostBytes = ((await this.space?.())?.freeBytes ?? Number.POSITIVE_INFINITY) + this.#deps.evictableBytes()
      if (leftBytes > mostBytes && this.#sized.delete(write)) this.#hopeless.add(write)
    }
  }
}

/** True if space is lacking, and no more of it than `freeableBytes`. */
async function mayHelp(shortfall: Shortfall, freeableBytes: number): Promise<boolean> {
  if (freeableBytes === 0) return false

  const lackingBytes = await shortfall()
  return lackingBytes > 0 && lackingBytes <= freeableBytes
}
