// Stores blocks without a pin, within the capacity, for the blockstore and for `dag put`. They are loose blocks
// (src/content/store/loose-blocks.ts), which automatic collections keep.
import type { CID } from 'multiformats/cid'
import { abortable } from '../../base/abort.ts'
import { StoreError } from '../../content/store/errors.ts'
import type { Block } from '../../core/block.ts'
import { formatSize } from '../../core/units.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { OnlineDeps } from '../node/online.ts'

interface UnpinnedDeps extends Pick<OnlineDeps, 'store' | 'environment'> {
  operations: Operations
  capacity: () => number
}

export class UnpinnedBlocks {
  readonly #deps: UnpinnedDeps
  #reservedBytes = 0
  /** The collection in progress, which concurrent callers share. */
  #collecting: Promise<unknown> | undefined

  constructor(deps: UnpinnedDeps) {
    this.#deps = deps
  }

  /** Durable when it resolves. Throws STORE_FULL. */
  async put(blocks: readonly Block[], signal: AbortSignal): Promise<void> {
    const { store } = this.#deps
    const newBytes = blocks.reduce((sum, { cid, bytes }) => sum + bytes.byteLength - store.heldSizeOf(cid), 0)
    using _room = await this.#reserve(newBytes, signal)

    using lease = store.lease('blockstore', { isHeld: true })
    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block, { signal })

    const keeps = blocks.map(({ cid }) => store.loose.prepareKeep(cid))
    const rows = (): void => {
      for (const keep of keeps) keep()
    }
    await writer.flush({ rows })
  }

  /** Collects the deleted blocks now if `cid` (or, if undefined, any block) is deleted but not yet collected. */
  async finishDeleting(cid: CID | undefined, signal: AbortSignal): Promise<void> {
    const { store, operations, environment } = this.#deps

    // Two rounds, because a collection that is already running may have begun before the deletion.
    for (let round = 0; round < 2 && store.loose.awaitsCollection(cid); round++) {
      this.#collecting ??= operations
        .run({}, (signal) => environment.withReserve(() => store.finishDeletions({ signal })))
        .finally(() => {
          this.#collecting = undefined
        })
      await abortable(this.#collecting, signal)
    }
  }

  /**
   * Reserves capacity for blocks, or throws STORE_FULL. A capacity of 0 sets no limit here: it only means that nothing
   * is stored for others.
   */
  async #reserve(bytes: number, signal: AbortSignal): Promise<Disposable> {
    const { store } = this.#deps
    const capacity = this.#deps.capacity()
    const fits = (): boolean => {
      if (capacity === 0 || bytes === 0) return true

      const usedBytes = store.heldBytes ?? store.usage().bytes
      return usedBytes + this.#reservedBytes + bytes <= capacity
    }

    if (!fits()) await this.finishDeleting(undefined, signal)
    if (!fits())
      throw new StoreError(
        'STORE_FULL',
        `the capacity of ${formatSize(capacity)} is used up; delete blocks, or raise the capacity`,
      )

    this.#reservedBytes += bytes
    return {
      [Symbol.dispose]: () => {
        this.#reservedBytes -= bytes
      },
    }
  }
}
