// Keeps a reserve free on the disks of the store. A folder must claim (reserve) space before it stores content, so that
// file content does not use up the space that the catalog, the maps of folders and other programs need.
import * as diskAdvice from '../../advice/disks.ts'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { advise } from '../../base/suggestions.ts'
import { FilesError } from '../../content/files/errors.ts'
import type { Store } from '../../content/store/open.ts'
import { limits } from '../../core/limits.ts'
import type { PendingWrites } from '../../core/pending-writes.ts'
import { type DiskSpace, reserveOf, spareOf } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import { formatSize } from '../../core/units.ts'

/** The interface through which one folder claims space in the store. */
export interface StoreRoom {
  /**
   * Reserves space for content that is about to be stored, until the result is disposed of. `exactBytes` is called
   * only if the estimate `mostBytes` does not fit. Throws DISK_FULL.
   */
  claim(mostBytes: number, exactBytes?: () => Promise<number>): Promise<Disposable>
  /** After a write beside the store has found its disk full. True if blocks in a grace period have yielded. */
  make(neededBytes: number): Promise<boolean>
}

interface HeadroomDeps extends Pick<Headroom, 'space' | 'collect'> {
  store: Pick<Store, 'garbage' | 'gc' | 'room'>
  pendingWrites: PendingWrites
  clock: Clock
  log: Log
}

/**
 * How long a claim waits for replicas that are being fetched. Closing a folder waits for its claims, so this is short.
 * A refused download is retried later.
 */
const replicasWaitMs = 5_000

function diskFull(space: DiskSpace): FilesError {
  const why =
    space.reserveBytes === undefined
      ? `the disk with potluck's home directory is full, apart from a reserve of ${formatSize(reserveOf(space))}`
      : advise`the peer's disks are full or missing; ${diskAdvice.seeStates}`
  return new FilesError('DISK_FULL', why)
}

export class Headroom {
  /** By folder ID, the size of the last claim that was refused. */
  readonly refused = new Map<string, number>()
  readonly refusals: Listeners<void>
  readonly space: () => Promise<DiskSpace>
  /** Schedules a garbage collection. */
  readonly collect: () => void
  readonly #log: Log
  readonly #clock: Clock
  readonly #store: HeadroomDeps['store']
  readonly #pendingWrites: PendingWrites
  #collecting: Promise<unknown> | undefined
  /** The total size of the open claims. */
  #claimedBytes = 0
  /** The last measurement of spare space, minus the claims granted since. */
  #estimate = { spareBytes: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor({ space, collect, store, pendingWrites, clock, log }: HeadroomDeps) {
    this.#pendingWrites = pendingWrites
    this.#store = store
    this.collect = collect
    this.space = space
    this.#clock = clock
    this.#log = log
    this.refusals = new Listeners(log, 'the space for folders')
  }

  roomOf(id: string): StoreRoom {
    return {
      claim: (mostBytes, exactBytes) => this.#claim(id, mostBytes, exactBytes),
      make: (neededBytes) => this.#store.room.make(neededBytes),
    }
  }

  async #claim(
    id: string,
    mostBytes: number,
    exactBytes = async (): Promise<number> => mostBytes,
  ): Promise<Disposable> {
    let bytes = mostBytes
    // A recent measurement is good enough only for a claim that is well below it.
    const isFresh = this.#clock.monotonicMs() - this.#estimate.atMs < times.spaceKnownMs
    if (!isFresh || bytes > this.#spareBytes / 2) await this.#measureSpace()

    // If the estimate does not fit, try in turn the exact size, waiting for replicas, and a garbage collection.
    if (bytes > this.#spareBytes) bytes = await exactBytes()
    if (!this.#fits(bytes) && this.#replicaBytes > 0) {
      await this.#awaitReplicas()
      bytes = await exactBytes()
    }
    if (!this.#fits(bytes)) await this.#collectFor(bytes)
    if (!this.#fits(bytes) && (await this.#store.room.make(bytes + this.#pendingWrites.bytes)))
      await this.#measureSpace()

    if (!this.#fits(bytes)) {
      this.refused.set(id, bytes)
      this.refusals.emit()
      throw diskFull(await this.space())
    }

    return this.#grant(bytes)
  }

  #grant(bytes: number): Disposable {
    this.#estimate.spareBytes -= bytes
    this.#claimedBytes += bytes
    const pending = this.#pendingWrites.add(bytes)
    const release = (): void => {
      this.#claimedBytes -= bytes
      pending[Symbol.dispose]()
    }
    return { [Symbol.dispose]: release }
  }

  #fits(bytes: number): boolean {
    return bytes <= Math.max(0, this.#spareBytes)
  }

  /** The pending writes that are not claims: copies that this machine is fetching as a holder. */
  get #replicaBytes(): number {
    return this.#pendingWrites.bytes - this.#claimedBytes
  }

  get #spareBytes(): number {
    return this.#estimate.spareBytes - this.#replicaBytes
  }

  async #awaitReplicas(): Promise<void> {
    const wait = async (signal: AbortSignal): Promise<void> => {
      while (this.#replicaBytes > 0) await this.#pendingWrites.nextEnd({ signal })
    }
    // After a timeout, the space is measured as it is.
    await withDeadline(this.#clock, replicasWaitMs, 'fetching replicas', wait).catch(() => {})
    await this.#measureSpace()
  }

  /**
   * Collects garbage if that may free enough. The store's estimate of its garbage counts only writes since the last
   * collection, so a disk that stays full is not collected again.
   */
  async #collectFor(bytes: number): Promise<void> {
    const lackingBytes = Math.max(bytes - this.#spareBytes, limits.blockBytesMax)
    if (!this.#collecting && this.#store.garbage().bytes < lackingBytes) return

    this.#collecting ??= this.#store.gc().finally(() => {
      this.#collecting = undefined
    })
    await this.#collecting.catch(logged(this.#log, 'collect garbage'))
    await this.#measureSpace()
  }

  /**
   * Measures the spare space. If the disk does not report it, no limit applies, and the write itself fails when it is
   * full.
   */
  async #measureSpace(): Promise<void> {
    const spareBytes = await this.space().then(spareOf, () => Number.POSITIVE_INFINITY)
    this.#estimate = { spareBytes: spareBytes - this.#claimedBytes, atMs: this.#clock.monotonicMs() }
  }
}
