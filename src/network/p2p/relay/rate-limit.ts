// Limits how many bytes per second this peer relays, for all circuits together, so that relaying leaves room on the line.
// Circuits wait in the order in which they came. A rate of 0 is no limit.
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { TokenBucket } from '../../../base/token-bucket.ts'

/** What may go at once after a pause: a tenth of a second's worth keeps small messages quick and the line even. */
const burstMs = 100

export class RelayRateLimit {
  readonly #clock: Clock
  #bucket: TokenBucket | undefined

  constructor(deps: { clock: Clock }, options: { bytesPerSecond: number }) {
    this.#clock = deps.clock
    this.bytesPerSecond = options.bytesPerSecond
  }

  /** From now on; what has been waiting until now goes when it would have. */
  set bytesPerSecond(perSecond: number) {
    const rate = { perSecond, burst: (perSecond * burstMs) / 1_000 }
    this.#bucket = perSecond > 0 ? new TokenBucket(this.#clock, rate) : undefined
  }

  /** Resolves when these bytes may go. */
  async take(bytes: number, { signal }: Abortable = {}): Promise<void> {
    const waitMs = this.#bucket?.take(bytes)
    if (waitMs) await sleep(this.#clock, waitMs, signal)
  }
}
