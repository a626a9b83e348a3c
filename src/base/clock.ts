// The interface through which a peer reads the time and starts timers, so that a test or a simulation can run hours in
// microseconds. `nowMs` is the wall clock and may jump. `monotonicMs` never goes back, so use it for durations and
// deadlines.

export interface Clock {
  /** Wall time, milliseconds since 1970. May jump either way. */
  nowMs(): number
  /** Milliseconds since an arbitrary start. Never goes back. */
  monotonicMs(): number
  /**
   * Calls `fire` once after `delayMs`; the returned function cancels the timer. A pending timer does not keep the
   * process alive.
   */
  timer(delayMs: number, fire: () => void): () => void
}

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  timer(delayMs, fire) {
    // Clamp the delay: Node fires at once for delays above 2^31 ms (24 days, longer than any caller needs), and prints
    // a warning for negative ones.
    const timer = setTimeout(fire, Math.min(Math.max(delayMs, 0), 2 ** 31 - 1))
    timer.unref()
    return () => clearTimeout(timer)
  },
}

/** Keeps the process alive until the returned function is called. A pending `Clock.timer` does not keep it alive. */
export function stayAwake(): () => void {
  const timer = setInterval(() => {}, 2 ** 30)
  return () => clearInterval(timer)
}

/** Resolves after `delayMs`, or rejects with the signal's reason. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason)

    const onAbort = () => {
      cancel()
      reject(signal?.reason)
    }
    const cancel = clock.timer(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}
