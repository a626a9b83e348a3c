// Caches the number of helpers, the other fetchers to which a seeder could refer this peer.

import type { Clock } from '../../../base/clock.ts'

/** How long a count is reused. */
const reviewMs = 1_000

export class HelperCount {
  /** The latest count, even if it has expired. */
  last = 0
  #validUntilMs = Number.NEGATIVE_INFINITY
  readonly #deps: { clock: Clock }
  readonly #count: () => number

  constructor(deps: { clock: Clock }, count: () => number) {
    this.#deps = deps
    this.#count = count
  }

  current(): number {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs >= this.#validUntilMs) {
      this.last = this.#count()
      this.#validUntilMs = nowMs + reviewMs
    }
    return this.last
  }

  /** Reports no helpers for this long, so that no referrals are accepted. */
  pause(forMs: number): void {
    this.last = 0
    this.#validUntilMs = this.#deps.clock.monotonicMs() + forMs
  }
}
