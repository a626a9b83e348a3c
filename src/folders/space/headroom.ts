// Keeps a reserve free on the disks of the store. A folder asks before it puts content into the store, so the catalog, the maps of
// folders and other programs never find that disk full because of it.
import type { Clock } from '../../base/clock.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { formatSize } from '../../core/units.ts'
import { FilesError } from '../../content/files/errors.ts'
import { type DiskSpace, reserveOf, spareOf } from '../../content/store/disk-space.ts'
import type { Store } from '../../content/store/open.ts'

/** What a folder's disk sees of it. */
export interface StoreRoom {
  /**
   * Space for content that is about to be stored, until it is disposed of. `exactBytes` is asked for only if `mostBytes` do not
   * fit. Throws DISK_FULL.
   */
  claim(mostBytes: number, exactBytes?: () => Promise<number>): Promise<Disposable>
}

interface HeadroomDeps extends Pick<Headroom, 'space' | 'collect'> {
  store: Pick<Store, 'garbage' | 'gc'>
  clock: Clock
  log: Log
}

export class Headroom {
  /** By folder ID, the size of the last claim that was refused. */
  readonly refused = new Map<string, number>()
  readonly refusals: Listeners<void>
  readonly space: () => Promise<DiskSpace>
  /** Has the store collected soon. */
  readonly collect: () => void
  readonly #clock: Clock
  readonly #store: Pick<Store, 'garbage' | 'gc'>
  #collecting: Promise<unknown> | undefined
  /** Of claims that are open. */
  #claimedBytes = 0
  /** The last reading, less what was granted since. */
  #estimate = { spareBytes: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor({ space, collect, store, clock, log }: HeadroomDeps) {
    this.#store = store
    this.collect = collect
    this.space = space
    this.#clock = clock
    this.refusals = new Listeners(log, 'the space for folders')
  }

  roomOf(id: string): StoreRoom {
    return { claim: (mostBytes, exactBytes) => this.#claim(id, mostBytes, exactBytes) }
  }

  async #claim(
    id: string,
    mostBytes: number,
    exactBytes = async (): Promise<number> => mostBytes,
  ): Promise<Disposable> {
    let bytes = mostBytes
    const isFresh = this.#clock.monotonicMs() - this.#estimate.atMs < times.spaceKnownMs
    if (!isFresh || bytes > this.#estimate.spareBytes / 2) await this.#read()
    if (bytes > this.#estimate.spareBytes) bytes = await exactBytes()
    if (bytes > Math.max(0, this.#estimate.spareBytes)) await this.#collectFor(bytes)
    if (bytes > Math.max(0, this.#estimate.spareBytes)) {
      this.refused.set(id, bytes)
      this.refusals.tell()
      const space = await this.space()
      const why =
        space.reserveBytes === undefined
          ? `the disk of the peer's home is full, apart from a reserve of ${formatSize(reserveOf(space))}`
          : "the peer's disks are full or missing; see 'potluck disk ls'"
      throw new FilesError('DISK_FULL', why)
    }
    this.#estimate.spareBytes -= bytes
    this.#claimedBytes += bytes
    const release = (): void => {
      this.#claimedBytes -= bytes
    }
    return { [Symbol.dispose]: release }
  }

  /** The estimate counts only what was written since the last collection, so a disk that stays full is not collected again. */
  async #collectFor(bytes: number): Promise<void> {
    const lackingBytes = Math.max(bytes - this.#estimate.spareBytes, limits.blockBytesMax)
    if (!this.#collecting && this.#store.garbage().bytes < lackingBytes) return
    this.#collecting ??= this.#store.gc().finally(() => {
      this.#collecting = undefined
    })
    await this.#collecting.catch(() => {})
    await this.#read()
  }

  /** A disk that does not tell its free space refuses the write itself. */
  async #read(): Promise<void> {
    const spareBytes = await this.space().then(spareOf, () => Number.POSITIVE_INFINITY)
    this.#estimate = { spareBytes: spareBytes - this.#claimedBytes, atMs: this.#clock.monotonicMs() }
  }
}
