// Finds the replicas that a lost block has broken, and *withdraws* them: marks and reports them as incomplete. The
// store does not know which pins list a block, so every copy is compared with the catalog; nothing is fetched and no
// file data is read. During the check, this peer reports no replica as complete.

import { Breaks } from '../../base/breaks.ts'
import { sentenceOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import { hasAllBlocks } from '../../core/walk.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import type { Replica } from './holder/holdings.ts'

export class LossCheck implements AsyncDisposable {
  readonly #deps: Context
  readonly #withdraw: (broken: Replica[]) => Promise<void>
  readonly #stop = new AbortController()
  #hasNewLoss = false
  #running: Promise<void> | undefined

  constructor(deps: Context, withdraw: (broken: Replica[]) => Promise<void>) {
    this.#deps = deps
    this.#withdraw = withdraw
  }

  /** True from a loss until the broken copies have been withdrawn. */
  get isRunning(): boolean {
    return this.#running !== undefined
  }

  noteLoss(): void {
    this.#hasNewLoss = true
    this.#running ??= this.#run()
  }

  /** Resolves when every loss so far has been dealt with. */
  async finished(): Promise<void> {
    await this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort(new Error('this peer is stopping'))
    await this.#running
  }

  async #run(): Promise<void> {
    const { holdings, clock, log } = this.#deps
    const { signal } = this.#stop
    const breaks = new Breaks(clock)
    // Yield once, so that all losses that are reported in the same tick cause a single check.
    await Promise.resolve()
    try {
      while (this.#hasNewLoss) {
        this.#hasNewLoss = false
        const broken: Replica[] = []
        for (const held of holdings.all()) {
          await breaks.due({ signal })
          if (!(await this.#isIntact(held, signal))) broken.push(held)
        }
        signal.throwIfAborted()
        await this.#withdraw(broken)
      }
    } catch (error) {
      log.debug(`the copies were not checked after a loss: ${sentenceOf(error)}`)
    }
    this.#running = undefined
  }

  /**
   * False if a copy that was complete lacks a block. For a group, this checks the last verified revision, because a
   * fetch of a newer revision assumes that those blocks are still here.
   */
  async #isIntact({ pin, cid, isHeld, verified }: Replica, signal: AbortSignal): Promise<boolean> {
    const { store } = this.#deps
    if (!pin.group) return !isHeld || (await hasAllBlocks({ ...this.#deps, readable: store }, cid, { signal }))
    if (!verified) return true
    const contents = await readManifest(store, verified, { signal }).catch(missingBlock)
    return contents?.live.every(({ cid }) => store.has(cid)) === true
  }
}
