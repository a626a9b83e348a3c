// Looks up this peer's own position in the DHT, so that it and the servers near it know each other: as soon as any
// server is known, and again when peers that started at the same time have settled. kad-dht does so once, a second
// after the start, then every five minutes: a peer whose first connection comes later would stay unknown until then.

import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import type { Dht } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { networkLimits, networkTimes } from '../limits.ts'

export class SelfLookup implements Worker {
  readonly name = 'looking itself up in the DHT'
  readonly #dht: Pick<Dht, 'size' | 'closest'>
  readonly #self: Uint8Array
  readonly #clock: Clock
  #lookupCount = 0

  /** `self` is this peer's own DHT key: its PeerId as a multihash. */
  constructor({ dht, self, clock }: { dht: Pick<Dht, 'size' | 'closest'>; self: Uint8Array; clock: Clock }) {
    this.#dht = dht
    this.#self = self
    this.#clock = clock
  }

  status(): string {
    return `knows ${counted(this.#dht.size(), 'server')} of the DHT`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (this.#dht.size() === 0) {
      this.#lookupCount = 0
      return { next: 'later', delayMs: networkTimes.neighboursFirstMs, idleMs: times.idleCheckMs }
    }

    if (this.#lookupCount < networkLimits.neighbourLookups) {
      const lookUp = (limited: AbortSignal) => this.#dht.closest(this.#self, { signal: limited })
      await withDeadline(this.#clock, times.lookUpMs, 'looking itself up in the DHT', lookUp, { signal })
      this.#lookupCount++
    }

    return { next: 'later', delayMs: networkTimes.neighboursSecondMs, idleMs: times.idlePollMs }
  }
}
