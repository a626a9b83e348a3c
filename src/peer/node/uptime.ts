// Estimates how much of the last two weeks this peer was running and awake, in order to suggest a `presence` setting.
// It takes a sample every hour, until the user has set `presence`.
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { Table } from '../../core/ports.ts'
import { count, message, row, type TypeOf } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'

/** `watchedMs` is the time that the samples cover, `onMs` the part in which the peer ran, `lastMs` the last sample. */
const shape = row('uptime', { watchedMs: count('time'), onMs: count('time'), lastMs: count('time') })
export type Uptime = TypeOf<typeof shape>
const uptimeCodec = message(shape, {
  refuse: (what) => new NodeError('HOME_INVALID', `the stored uptime in the home directory has ${what}`),
})

export const uptimeTable = 'setup'
const key = 'uptime'
const everyMs = 3_600_000
/** The totals are scaled down to fit this window. A longer gap between samples is ignored as a clock error. */
const windowMs = 14 * 24 * everyMs

export function uptimeIn(table: Table): Uptime | undefined {
  const bytes = table.get(key)
  return bytes && uptimeCodec.decode(bytes)
}

/** Records that the peer is running at `nowMs`. A gap of up to 1.5 hours counts as uptime, to ignore restarts. */
export function afterTick(before: Uptime | undefined, nowMs: number): Uptime {
  const { watchedMs = 0, onMs = 0, lastMs = nowMs } = before ?? {}
  const gapMs = nowMs - lastMs
  if (gapMs <= 0 || gapMs > windowMs) return { watchedMs, onMs, lastMs: nowMs }

  const uptimeMs = gapMs <= 1.5 * everyMs ? gapMs : 0
  const scale = Math.min(1, windowMs / (watchedMs + gapMs))

  return {
    watchedMs: Math.round((watchedMs + gapMs) * scale),
    onMs: Math.round((onMs + uptimeMs) * scale),
    lastMs: nowMs,
  }
}

type UptimeDeps = ActivityDeps & { table: Table; clock: Clock; log: Log }

/** Samples the uptime. An idle peer keeps the totals in memory, and stores them when it is next active or stops. */
export function uptimeWorker(deps: UptimeDeps, isWanted: () => boolean): Worker & AsyncDisposable {
  return new UptimeWorker(deps, isWanted)
}

class UptimeWorker implements Worker, AsyncDisposable {
  readonly name = 'noting how long this machine is on'
  readonly #deps: UptimeDeps
  readonly #isWanted: () => boolean
  /** The totals, while they are newer than those in the table. */
  #unstored: Uptime | undefined
  #stopListening: (() => void) | undefined

  constructor(deps: UptimeDeps, isWanted: () => boolean) {
    this.#deps = deps
    this.#isWanted = isWanted
  }

  status(): string {
    return this.#isWanted() ? 'records the uptime every hour' : 'does nothing, because presence is set'
  }

  onWork(wake: () => void): void {
    this.#stopListening = this.#deps.activity?.onResume(() => {
      if (this.#unstored) wake()
    })
  }

  async step(): Promise<StepResult> {
    const { table, clock, activity } = this.#deps

    if (this.#isWanted()) {
      const before = this.#unstored ?? uptimeIn(table)
      const nowMs = Math.max(0, Math.round(clock.nowMs()))
      this.#unstored = afterTick(before, nowMs)
    }
    if (!activity?.isIdle) await this.#storeTotals()

    return { next: 'later', delayMs: everyMs }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopListening?.()
    await this.#storeTotals().catch(logged(this.#deps.log, 'store the uptime'))
  }

  async #storeTotals(): Promise<void> {
    if (this.#unstored) await this.#deps.table.write([{ put: key, value: uptimeCodec.encode(this.#unstored) }])
    this.#unstored = undefined
  }
}
