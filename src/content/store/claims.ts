// Grants room to content of a known size, beside the reserve and the other pending claims. What yields to a claim is
// decided in room.ts, which also meters the writes of unknown size.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Claimant, Need, RoomClaims, Shortage } from '../../core/claims.ts'
import { limits } from '../../core/limits.ts'
import { type DiskSpace, spareOf } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import type { Store } from './open.ts'
import type { PendingWrites } from './pending-writes.ts'

interface ClaimsDeps {
  space: () => Promise<DiskSpace>
  store: Pick<Store, 'garbage' | 'gc' | 'room'>
  clock: Clock
  log: Log
}

/**
 * How long the user's content waits for replicas that are being fetched. Closing a folder waits for its claims, so this
 * is short. A refused download is retried later.
 */
const replicasWaitMs = 5_000

export class DiskClaims implements RoomClaims {
  readonly #deps: ClaimsDeps
  readonly #pending: PendingWrites
  #collecting: Promise<unknown> | undefined
  /** The last measurement of spare space, minus the user's claims since. Those are many and small. */
  #estimate = { spareBytes: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor(deps: ClaimsDeps) {
    this.#deps = deps
    this.#pending = deps.store.room.pending
  }

  claim(claimant: Claimant, need: Need, options: Abortable = {}): Promise<Disposable | Shortage> {
    if (claimant === 'own') return this.#claimOwn(need)
    return claimant === 'replica' ? this.#claimForReplica(need, options) : this.#claimForStranger(need)
  }

  async #claimOwn({ mostBytes, exactBytes }: Need): Promise<Disposable | Shortage> {
    const { store, clock } = this.#deps
    let bytes = mostBytes ?? (await exactBytes())
    const fits = (): boolean => bytes <= Math.max(0, this.#spareBytes)

    // A recent measurement is good enough only for a claim that is well below it.
    const isFresh = clock.monotonicMs() - this.#estimate.atMs < times.spaceKnownMs
    if (!isFresh || bytes > this.#spareBytes / 2) await this.#renewEstimate()

    // If the estimate does not fit, try in turn the exact size, waiting for replicas, and a garbage collection.
    if (bytes > this.#spareBytes) bytes = await exactBytes()
    if (!fits() && this.#pending.bytesOf.replica > 0) {
      await this.#awaitReplicas()
      bytes = await exactBytes()
    }
    if (!fits()) await this.#collectFor(bytes)
    if (!fits() && (await store.room.make(bytes + this.#pending.bytes))) await this.#renewEstimate()
    if (!fits()) return { neededBytes: bytes, spareBytes: Math.max(0, this.#spareBytes) }

    this.#estimate.spareBytes -= bytes
    return this.#pending.add('own', bytes)
  }

  /** It waits for the other claims if it fits only without them. */
  async #claimForReplica({ exactBytes }: Need, options: Abortable): Promise<Disposable | Shortage> {
    for (let bytes = await exactBytes(); bytes > 0; bytes = await exactBytes()) {
      await this.#deps.store.room.make(bytes)
      const spareBytes = await this.#measure()
      if (bytes > spareBytes) return { neededBytes: bytes, spareBytes }
      if (bytes + this.#pending.bytes <= spareBytes) return this.#pending.add('replica', bytes)

      await this.#pending.nextEnd(options)
    }
    return this.#pending.add('replica', 0)
  }

  async #claimForStranger({ exactBytes }: Need): Promise<Disposable | Shortage> {
    const bytes = await exactBytes()
    const fits = bytes === 0 || (await this.#deps.store.room.fitsStranger(bytes + this.#pending.bytesOf.stranger))
    return fits ? this.#pending.add('stranger', bytes) : { neededBytes: bytes, spareBytes: await this.#measure() }
  }

  get #spareBytes(): number {
    return this.#estimate.spareBytes - this.#pending.bytesOf.replica
  }

  async #awaitReplicas(): Promise<void> {
    const wait = async (signal: AbortSignal): Promise<void> => {
      while (this.#pending.bytesOf.replica > 0) await this.#pending.nextEnd({ signal })
    }
    // After a timeout, the space is measured as it is.
    await withDeadline(this.#deps.clock, replicasWaitMs, 'fetching replicas', wait).catch(() => {})
    await this.#renewEstimate()
  }

  /**
   * Collects garbage if that may free enough. The store's estimate of its garbage counts only writes since the last
   * collection, so a disk that stays full is not collected again.
   */
  async #collectFor(bytes: number): Promise<void> {
    const { store, log } = this.#deps
    const lackingBytes = Math.max(bytes - this.#spareBytes, limits.blockBytesMax)
    if (!this.#collecting && store.garbage().bytes < lackingBytes) return

    this.#collecting ??= store.gc().finally(() => {
      this.#collecting = undefined
    })
    await this.#collecting.catch(logged(log, 'collect garbage'))
    await this.#renewEstimate()
  }

  async #renewEstimate(): Promise<void> {
    const spareBytes = await this.#measure()
    this.#estimate = { spareBytes: spareBytes - this.#pending.bytesOf.own, atMs: this.#deps.clock.monotonicMs() }
  }

  /** If the disk does not report its space, no limit applies, and the write itself fails when it is full. */
  #measure(): Promise<number> {
    return this.#deps.space().then(spareOf, () => Number.POSITIVE_INFINITY)
  }
}
