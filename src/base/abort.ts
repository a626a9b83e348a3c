// Deadlines and cancellation. Every operation derives a short-lived signal from its caller's, and removes its listener
// from the caller's signal when it ends. Otherwise listeners would pile up on long-lived signals (nodejs/node#52635).

import type { Clock } from './clock.ts'
import { BaseError } from './errors.ts'
import { abandoned } from './failures.ts'
import { runningStep } from './step-progress.ts'

/** The last argument of every function that can be cancelled while it waits. */
export interface Abortable {
  /** Cancels the call. */
  signal?: AbortSignal | undefined
}

/** Runs `work` with a signal that aborts after `limitMs` or with the caller's signal, whichever comes first. */
export async function withDeadline<T>(
  clock: Clock,
  limitMs: number,
  what: string,
  work: (signal: AbortSignal) => Promise<T>,
  { signal }: Abortable = {},
): Promise<T> {
  signal?.throwIfAborted()
  runningStep()?.note()

  const controller = new AbortController()
  const onAbort = () => controller.abort(signal?.reason)
  signal?.addEventListener('abort', onAbort, { once: true })
  const cancel = clock.timer(limitMs, () =>
    controller.abort(
      new BaseError('TIMED_OUT', `${what} took longer than ${describeMs(limitMs)}`, { retryable: true }),
    ),
  )

  try {
    return await abortable(work(controller.signal), controller.signal)
  } finally {
    cancel()
    signal?.removeEventListener('abort', onAbort)
  }
}

/** Settles like the promise, or rejects when the signal aborts. It does not cancel the work behind the promise. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return promise
  if (signal.aborted) {
    promise.catch(abandoned)
    return Promise.reject(signal.reason)
  }

  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}

/** Work shared by several callers, each with its own signal. It is aborted when the last caller stops waiting. */
export class SharedWork<T> {
  readonly #controller = new AbortController()
  readonly #result: Promise<T>
  #waiting = 0

  constructor(work: (signal: AbortSignal) => Promise<T>) {
    this.#result = work(this.#controller.signal)
  }

  /** True once the last caller has stopped waiting. A new caller must then start new work. */
  get isOver(): boolean {
    return this.#controller.signal.aborted
  }

  async wait({ signal }: Abortable = {}): Promise<T> {
    this.#waiting++
    try {
      return await abortable(this.#result, signal)
    } finally {
      this.#waiting--
      if (this.#waiting === 0) this.#controller.abort(signal?.reason)
    }
  }
}

/** A controller that also aborts with `signal`. `detach` removes its listener from that signal. */
export function linkedController(signal: AbortSignal | undefined): { controller: AbortController; detach: () => void } {
  const controller = new AbortController()
  if (signal?.aborted) controller.abort(signal.reason)
  const onAbort = () => controller.abort(signal?.reason)
  signal?.addEventListener('abort', onAbort, { once: true })
  return { controller, detach: () => signal?.removeEventListener('abort', onAbort) }
}

function describeMs(durationMs: number): string {
  return durationMs < 1000 ? `${Math.round(durationMs)} ms` : `${Math.round(durationMs / 100) / 10} s`
}
