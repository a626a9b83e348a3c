// Limits how many bytes per second this peer relays for all relayed connections ("circuits") together, so that relaying
// does not saturate its link. Circuits are served in order of arrival. A rate of 0 is no limit. A "guest" is a machine
// from outside the cluster that uses a shared link.

import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { TokenBucket } from '../../../base/token-bucket.ts'
import { Turns } from '../../../base/turns.ts'

/** The burst size, as time at the full rate. It keeps small messages fast and the traffic smooth. */
const burstMs = 100
/** A guest's handshake and requests are at most this large, and do not queue behind other guests' blocks. */
const smallBytes = 1_024

export class RelayRateLimit {
  readonly #clock: Clock
  readonly #guestTurns = new Turns()
  #bucket: TokenBucket | undefined

  constructor(deps: { clock: Clock }, options: { bytesPerSecond: number }) {
    this.#clock = deps.clock
    this.bytesPerSecond = options.bytesPerSecond
  }

  /** Applies to later calls. Callers that are already waiting keep their delay. */
  set bytesPerSecond(perSecond: number) {
    const rate = { perSecond, burst: (perSecond * burstMs) / 1_000 }
    this.#bucket = perSecond > 0 ? new TokenBucket(this.#clock, rate) : undefined
  }

  /** All guests together count as one circuit, so that they cannot crowd out members. */
  readonly forGuests: Pick<RelayRateLimit, 'take'> = {
    take: (bytes, options) => {
      if (bytes <= smallBytes) return this.take(bytes, options)
      return this.#guestTurns.run(() => this.take(bytes, options))
    },
  }

  /** Resolves when this many bytes may be sent. */
  async take(bytes: number, { signal }: Abortable = {}): Promise<void> {
    const waitMs = this.#bucket?.take(bytes)
    if (waitMs) await sleep(this.#clock, waitMs, signal)
  }
}
