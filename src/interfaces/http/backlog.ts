// Refuses requests before any work is done for them, while many earlier ones have waited long for their answers.
// Accepting more would only make all of them time out. A burst that the peer answers promptly is never refused, however
// large it is.
import type { ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { CoreError } from '../../core/block.ts'
import { httpLimits, httpTimes } from './limits.ts'

export class Backlog {
  readonly #clock: Clock
  /** When each unanswered request arrived, oldest first. */
  readonly #arrivedMs = new Map<ServerResponse, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Counts a request until its response begins, or sets `Retry-After` and throws CALLS_FULL. */
  admit(response: ServerResponse): void {
    if (this.#isFull()) {
      response.setHeader('retry-after', httpTimes.overdueMs / 1000)
      throw new CoreError('CALLS_FULL', 'this peer is overloaded and has not begun the request; try again', {
        retryable: true,
      })
    }

    if (response.destroyed) return
    this.#arrivedMs.set(response, this.#clock.monotonicMs())
    response.once('close', () => this.#arrivedMs.delete(response))
  }

  #isFull(): boolean {
    if (this.#arrivedMs.size < httpLimits.overdueMax) return false

    const nowMs = this.#clock.monotonicMs()
    let overdueCount = 0
    for (const [response, arrivedMs] of this.#arrivedMs) {
      if (nowMs - arrivedMs < httpTimes.overdueMs) break

      // Drop requests that have been answered or abandoned: a pipelined response gets no 'close' event from its socket.
      // Do not count a request whose body is still arriving, because it waits for its client and not for this peer.
      if (response.headersSent || response.req.socket?.destroyed) this.#arrivedMs.delete(response)
      else if (response.req.complete) overdueCount++
    }
    return overdueCount >= httpLimits.overdueMax
  }
}
