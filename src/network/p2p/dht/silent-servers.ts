// The DHT servers that have not answered in time. Other servers go on naming them for hours, and every lookup near them
// would wait again.
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { networkLimits, networkTimes } from '../limits.ts'

export class SilentServers {
  readonly #clock: Clock
  readonly #silent = new Lru<string, { failures: number; untilMs: number }>(networkLimits.dhtServersRemembered)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  has(name: string): boolean {
    const silent = this.#silent.peek(name)
    return silent !== undefined && silent.untilMs > this.#clock.monotonicMs()
  }

  add(name: string): void {
    if (this.has(name)) return

    const failures = (this.#silent.peek(name)?.failures ?? 0) + 1
    const untilMs = this.#clock.monotonicMs() + backOffMs(failures, networkTimes.dhtSilence)
    this.#silent.set(name, { failures, untilMs })
  }

  delete(name: string): void {
    this.#silent.delete(name)
  }
}
