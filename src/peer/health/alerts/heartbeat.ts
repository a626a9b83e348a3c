// Requests `alerts.heartbeat` while there is no problem, so that a service elsewhere notices when the requests stop.
import { withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { Config } from '../../home/config.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { alertLimits, soon } from '../problems/limits.ts'
import { channelSetback } from './channel-setback.ts'

interface HeartbeatDeps extends Pick<OnlineDeps, 'clock' | 'log' | 'environment'> {
  config: () => Config
  isWell: () => boolean
}

export class Heartbeat extends WakeableWorker {
  readonly name = 'heartbeat'
  /** Why the last request failed, until one succeeds. */
  failure: string | undefined
  readonly #deps: HeartbeatDeps
  #lastRequest = { url: '', atMs: 0, failures: 0 }

  constructor(deps: HeartbeatDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    if (this.#deps.config()['alerts.heartbeat'] === '') return 'off'
    if (this.failure !== undefined) return this.failure

    return this.#deps.isWell() ? 'running' : 'sends no heartbeat while a problem is reported'
  }

  setbacks(): Setback[] {
    return this.failure === undefined ? [] : [channelSetback('alerts.heartbeat', this.failure)]
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, log, environment, config, isWell } = this.#deps
    const url = config()['alerts.heartbeat']
    if (url !== this.#lastRequest.url) {
      this.#lastRequest = { url, atMs: Number.NEGATIVE_INFINITY, failures: 0 }
      this.failure = undefined
    }
    if (url === '' || !isWell()) return { next: 'later', delayMs: alertLimits.rememberedMs }

    const { atMs, failures } = this.#lastRequest
    const dueMs = atMs + intervalMs(failures, config())
    if (clock.monotonicMs() < dueMs) return { next: 'later', delayMs: dueMs - clock.monotonicMs() }

    const request = (signal: AbortSignal): Promise<void> => environment.alerts.heartbeat(url, { signal })
    const failure = await withDeadline(clock, alertLimits.requestMs, 'the request', request, { signal }).catch(
      sentenceOf,
    )
    signal.throwIfAborted()

    if (failure && failure !== this.failure) log.warn(`requesting alerts.heartbeat failed, and is retried: ${failure}`)
    this.failure = failure || undefined
    this.#lastRequest = { url, atMs: clock.monotonicMs(), failures: failure ? failures + 1 : 0 }
    return { next: 'now' }
  }
}

/** The interval is at most the setting `alerts.after`. After a failure the next attempt comes sooner. */
function intervalMs(failures: number, config: Config): number {
  const mostMs = soon(alertLimits.heartbeatMs, config)
  return failures === 0 ? mostMs : backOffMs(failures, { ...alertLimits.retry, mostMs })
}
