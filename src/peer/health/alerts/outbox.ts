// The queue of alerts for one channel, the URL or the desktop. They are sent in order, with a limited number of
// retries.
import { withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { counted } from '../../../core/units.ts'
import type { Alert } from '../../node/observer.ts'
import { alertLimits } from '../problems/limits.ts'
import { channelSetback } from './channel-setback.ts'

interface OutboxDeps {
  clock: Clock
  log: Log
  send: (alert: Alert, signal: AbortSignal) => Promise<unknown>
  /** Whether an alert that nobody has seen is still worth showing again. */
  isCurrent: (alert: Alert) => boolean
  save: () => Promise<void>
}

export class Outbox extends WakeableWorker {
  readonly name: string
  waiting: Alert[]
  /** Why the last attempt failed, until one succeeds. */
  failure: string | undefined
  readonly #deps: OutboxDeps
  readonly #limits: { triesMax: number; waitingMax: number }
  readonly #channel: 'url' | 'desktop'
  #tries = 0

  constructor(deps: OutboxDeps, channel: 'url' | 'desktop', waiting: readonly Alert[]) {
    super()
    this.name = `sending alerts to the ${channel === 'url' ? 'URL' : channel}`
    this.#deps = deps
    this.#channel = channel
    this.#limits = alertLimits[channel]
    this.waiting = [...waiting]
  }

  status(): string {
    const queued = `${counted(this.waiting.length, 'alert is', 'alerts are')} queued`
    return this.failure === undefined ? queued : `${queued}; the last attempt failed: ${this.failure}`
  }

  /** A machine need not have a desktop. Without a queued alert nothing is retried, so the failure could never end. */
  setbacks(): Setback[] {
    if (this.#channel !== 'url' || this.failure === undefined || this.waiting.length === 0) return []
    return [channelSetback('alerts.url', this.failure)]
  }

  add(alert: Alert): void {
    this.waiting = [...this.waiting, alert].slice(-this.#limits.waitingMax)
  }

  /** Replaces the queue after the channel's destination was changed or removed. */
  reset(waiting: Alert[]): void {
    this.waiting = waiting
    this.failure = undefined
    this.#tries = 0
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, log, send, save } = this.#deps
    const [alert] = this.waiting
    if (!alert) return { next: 'later', delayMs: alertLimits.rememberedMs }

    try {
      const sending = (signal: AbortSignal): Promise<unknown> => send(alert, signal)
      const result = await withDeadline(clock, alertLimits.requestMs, 'the request', sending, { signal })
      this.failure = undefined
      if (result === 'unseen' && this.#deps.isCurrent(alert)) return { next: 'later', delayMs: alertLimits.unseenMs }
    } catch (error) {
      signal.throwIfAborted()
      const why = sentenceOf(error)
      if (why !== this.failure) log.warn(`${this.name} failed, and is retried: ${why}`)
      this.failure = why

      this.#tries++
      if (this.#tries < this.#limits.triesMax)
        return { next: 'later', delayMs: backOffMs(this.#tries, alertLimits.retry) }
      log.warn(`an alert was dropped after ${this.#tries} attempts to send it: ${alert.title}`)
    }

    this.#tries = 0
    this.waiting = this.waiting.filter((queued) => queued !== alert)
    await save()
    return { next: 'now' }
  }
}
