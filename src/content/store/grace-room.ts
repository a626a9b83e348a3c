// Makes the blocks in a grace period (grace.ts) yield their space when something else needs it, and only then. So does
// what a write has left behind on a full disk. A stranger's content displaces nothing of the user's.
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Counts } from './block-totals.ts'
import { type DiskSpace, reserveOf, spareOf } from './disk-space.ts'
import type { Grace, GraceKind } from './grace.ts'
import { storeLimits } from './limits.ts'

interface GraceRoomDeps {
  grace: Pick<Grace, 'isEmpty' | 'bytes' | 'end' | 'detachFromLeases'>
  counts: Pick<Counts, 'uncollectedBytes'>
  collect: () => Promise<unknown>
  log: Log
}

/** How many bytes are lacking now. */
type Shortfall = () => Promise<number>

/** What can be fetched again yields before what may be the only copy. */
const yieldingOrder: readonly GraceKind[] = ['released', 'fetches', 'removed', 'writes']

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
    const { space } = this
    if (!space || this.#deps.grace.isEmpty) return hasWaited

    const hasCollected = await this.#startFreeing(async () => neededBytes - spareOf(await space()), yieldingOrder)
    return hasCollected || hasWaited
  }

  /**
   * True if this much of a stranger's content fits on the disk that `space` measures. Only garbage and released versions
   * yield to it. It must leave twice the reserve, or the user's next write would displace the user's earlier ones.
   */
  async fitsStranger(neededBytes: number, space = this.space): Promise<boolean> {
    if (!space) return true

    const shortfall: Shortfall = async () => {
      const now = await space()
      return neededBytes + reserveOf(now) - spareOf(now)
    }
    if ((await shortfall()) <= 0) return true

    while (this.#freeing) await this.#freeing
    await this.#startFreeing(shortfall, ['released'])
    if ((await shortfall()) <= 0) return true

    // What has arrived becomes garbage, which the lease of the next version must not keep.
    this.#deps.grace.detachFromLeases()
    return false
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

  async #startFreeing(shortfall: Shortfall, kinds: readonly GraceKind[]): Promise<boolean> {
    // If this fails, the caller's write fails on the full disk, with the better message.
    this.#freeing = this.#free(shortfall, kinds).catch((error: unknown) => {
      logged(this.#deps.log, 'make room')(error)
      return false
    })
    const hasCollected = await this.#freeing
    this.#freeing = undefined
    return hasCollected
  }

  async #free(shortfall: Shortfall, kinds: readonly GraceKind[]): Promise<boolean> {
    const { grace, counts, collect } = this.#deps
    if (!(await mayHelp(shortfall, grace.bytes + counts.uncollectedBytes))) return false

    // An ordinary collection may suffice. It also measures what the grace periods keep.
    await collect()
    for (const kind of kinds) {
      if (!(await mayHelp(shortfall, grace.bytes))) break
      if (await grace.end(kind)) await collect()
    }
    return true
  }
}

/** True if space is lacking, and no more of it than `freeableBytes`. */
async function mayHelp(shortfall: Shortfall, freeableBytes: number): Promise<boolean> {
  if (freeableBytes === 0) return false

  const lackingBytes = await shortfall()
  return lackingBytes > 0 && lackingBytes <= freeableBytes
}
