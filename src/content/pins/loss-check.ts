// Finds the replicas that a lost block has broken, and *withdraws* them: marks and reports them as incomplete. The
// store does not know which pins list a block, so every copy is compared with the catalog; nothing is fetched and no
// file data is read. During the check, this peer reports no replica as complete.
//
// *Dormant* replicas are those that are not in memory. If many replicas await repair already, broken dormant ones are
// only noted, and are loaded as the earlier ones are repaired.

import { Breaks } from '../../base/breaks.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import { hasAllBlocks } from '../../core/walk.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import type { Replica } from './holder/copy-index.ts'
import { pinLimits } from './limits.ts'
import { randomDescent } from './sampling.ts'

/** What the checks of one pass share. */
interface Pass {
  /** A cache for `hasAllBlocks`, so that DAGs which several pins share are walked once. */
  verdicts: Map<string, boolean>
  signal: AbortSignal
}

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

  /** Yields, in batches, the keys of the dormant replicas that lack a block or fail the read of a random one. */
  async *unsoundDormant(): AsyncGenerator<string[]> {
    const { holdings, store } = this.#deps
    const pass = { verdicts: new Map<string, boolean>(), signal: this.#stop.signal }

    for (const keys of holdings.storedKeys()) {
      const unsound: string[] = []
      for (const replica of this.#peekReplicas(keys)) {
        const sampledBlock = await randomDescent(this.#deps, replica.cid, (cid) => store.get(cid)).catch(missingBlock)
        const isSound = sampledBlock && replica.isHeld && (await this.#isIntact(replica, pass))
        if (!isSound) unsound.push(replica.key)
      }
      yield unsound
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort(new Error('this peer is stopping'))
    await this.#running
  }

  async #run(): Promise<void> {
    const { holdings, clock, log } = this.#deps
    const { signal } = this.#stop

    // Yield once, so that all losses that are reported in the same tick cause a single check.
    await Promise.resolve()
    try {
      while (this.#hasNewLoss) {
        this.#hasNewLoss = false
        const pass = { verdicts: new Map<string, boolean>(), signal }

        // Check the replicas in memory first, and then the dormant ones in batches, with a pause after each.
        await this.#check(holdings.all(), pass)
        for (const keys of holdings.storedKeys()) {
          await this.#check(this.#peekReplicas(keys), pass)
          await sleep(clock, 0, signal)
        }
      }
    } catch (error) {
      log.debug(`the copies were not checked after a loss: ${sentenceOf(error)}`)
    }
    this.#running = undefined
  }

  /** Reads replicas without loading the dormant ones into memory. */
  #peekReplicas(keys: readonly string[]): Replica[] {
    return keys.flatMap((key) => this.#deps.holdings.peek(key).replica ?? [])
  }

  async #check(replicas: Iterable<Replica>, pass: Pass): Promise<void> {
    const { holdings, clock } = this.#deps
    const breaks = new Breaks(clock)
    const broken: string[] = []

    for (const replica of replicas) {
      await breaks.due(pass)
      if (!(await this.#isIntact(replica, pass))) broken.push(replica.key)
    }

    pass.signal.throwIfAborted()

    // If many replicas await repair, postpone the dormant ones. `noteBroken` ignores the replicas in memory.
    const hasBacklog = holdings.openCount >= pinLimits.workingMax
    if (hasBacklog) {
      for (const key of broken) holdings.noteBroken(key)
    }

    // Withdraw the rest now. `get` loads a dormant replica.
    const notPostponed = broken.filter((key) => !holdings.isNotedBroken(key))
    await this.#withdraw(notPostponed.flatMap((key) => holdings.get(key) ?? []))
  }

  /**
   * False if a copy that was complete lacks a block. For a group, this checks the last verified revision, because a
   * fetch of a newer revision assumes that those blocks are still here.
   */
  async #isIntact({ pin, cid, isHeld, verified }: Replica, pass: Pass): Promise<boolean> {
    const { store, linksOf, clock, random } = this.#deps
    if (!pin.group) {
      // A copy that is still incomplete has nothing to withdraw.
      if (!isHeld) return true
      return await hasAllBlocks({ readable: store, linksOf, clock, random }, cid, pass)
    }

    if (!verified) return true

    const contents = await readManifest(store, verified, { signal: pass.signal }).catch(missingBlock)
    return contents?.live.every(({ cid }) => store.has(cid)) === true
  }
}
