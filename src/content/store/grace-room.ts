// Makes the blocks in a grace period (grace.ts) yield their space when something else needs it, and only then. So does
// what a write has left behind on a full disk.
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Counts } from './block-totals.ts'
import { type DiskSpace, spareOf } from './disk-space.ts'
import type { Grace } from './grace.ts'
import { storeLimits } from './limits.ts'

interface GraceRoomDeps {
  grace: Pick<Grace, 'isEmpty' | 'bytes' | 'end' | 'detachFromLeases'>
  counts: Pick<Counts, 'uncollectedBytes'>
  collect: () => Promise<unknown>
  log: Log
}

export class GraceRoom {
  /** Measures the space for new blocks. Without it, no grace period ends early. */
  space: (() => Promise<DiskSpace>) | undefined
  readonly #deps: GraceRoomDeps
  #freeing: Promise<boolean> | undefined
  /** What writers may store before the space is measured again. */
  #allowedBytes = 0
  #hasFoundDiskFull = false

  constructor(deps: GraceRoomDeps) {
    this.#deps = deps
  }

  /** About how much `make` could free. */
  get yieldingBytes(): number {
    return this.#deps.grace.bytes
  }

  /** Frees blocks if that brings `neededBytes` beyond the disk's reserve within reach. True if it has collected. */
  async make(neededBytes: number): Promise<boolean> {
    const hasWaited = this.#freeing !== undefined
    while (this.#freeing) await this.#freeing
    if (this.#deps.grace.isEmpty) return hasWaited

    // If this fails, the caller's write fails on the full disk, with the better message.
    this.#freeing = this.#free(neededBytes).catch((error: unknown) => {
      logged(this.#deps.log, 'make room')(error)
      return false
    })
    const hasCollected = await this.#freeing
    this.#freeing = undefined
    return hasCollected || hasWaited
  }

  /** Called before each block is written. It returns a promise only if the writer must wait. */
  beforeWrite(sizeBytes: number): Promise<unknown> | undefined {
    if (this.#hasFoundDiskFull) return this.#collectLeftovers()

    this.#allowedBytes -= sizeBytes + storeLimits.entryBytes
    if (this.#allowedBytes > 0) return undefined

    this.#allowedBytes = storeLimits.graceCheckBytes
    return this.#freeing || !this.#deps.grace.isEmpty ? this.make(storeLimits.graceCheckBytes) : undefined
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

  async #free(neededBytes: number): Promise<boolean> {
    const { grace, counts, collect } = this.#deps
    if (!(await this.#mayHelp(neededBytes, grace.bytes + counts.uncollectedBytes))) return false

    // An ordinary collection may suffice. It also measures what the grace periods keep.
    await collect()
    if (!(await this.#mayHelp(neededBytes, grace.bytes))) return true

    await grace.end()
    await collect()
    return true
  }

  /** True if space is lacking, and no more of it than `freeableBytes`. */
  async #mayHelp(neededBytes: number, freeableBytes: number): Promise<boolean> {
    if (!this.space || freeableBytes === 0) return false

    const lackingBytes = neededBytes - spareOf(await this.space())
    return lackingBytes > 0 && lackingBytes <= freeableBytes
  }
}
