// What all requests of one gateway share: the slots, the memory for reading ahead, and the counts for the metrics.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { BaseError } from '../../base/errors.ts'
import { SharedReadAhead } from '../../content/files/read/read-ahead-budget.ts'
import { clientOf } from '../../core/client-address.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { GatewayTraffic } from '../../peer/operations/page-links.ts'
import { gatewayLimits, gatewayTimes } from './limits.ts'
import { Refused } from './reply.ts'
import { RequestSlots } from './request-slots.ts'
import type { Sending } from './send-reply.ts'

export const busy = (): Refused => new Refused(429, 'the gateway is busy; try again later')

/** Its signal aborts if the client disconnects, it loses its slot, or its reply does not begin in time. */
export interface AdmittedRequest extends Sending {
  /** Notes that an upload has progressed. Like `onSending`, it ends the time limit. */
  noteProgress(): void
}

export class Traffic {
  readonly readAhead: SharedReadAhead
  readonly #clock: Clock
  readonly #slots: RequestSlots
  readonly #responsesByStatus = new Map<number, number>()
  #bytesSent = 0
  #displaced = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#slots = new RequestSlots(clock)
    this.readAhead = new SharedReadAhead(clock, gatewayLimits.readAheadBlocks)
  }

  /** Undefined if the request gets no slot. It keeps one until its response is sent, or its connection closes. */
  admit(request: IncomingMessage, response: ServerResponse, address: string): AdmittedRequest | undefined {
    const controller = new AbortController()
    const slot = this.#slots.take(clientOf(address), () => {
      this.#displaced++
      controller.abort(busy())
      // Before its response has begun, a request gets the status of the error.
      if (response.headersSent) request.socket.destroy()
    })
    if (!slot) return undefined

    const cancelTimeout = this.#clock.timer(gatewayTimes.gatewayMs, () => controller.abort(timedOut()))
    onEnd(request, response, () => {
      slot.free()
      cancelTimeout()
      if (!response.writableFinished) controller.abort(new NodeError('CLIENT_GONE', 'the reader went away'))
    })

    const noteProgress = (): void => {
      cancelTimeout()
      slot.noteProgress()
    }
    const onSending = (bytes: number): void => {
      this.#bytesSent += bytes
      noteProgress()
    }
    return { request, response, signal: controller.signal, noteProgress, onSending }
  }

  countResponse(status: number): void {
    this.#responsesByStatus.set(status, (this.#responsesByStatus.get(status) ?? 0) + 1)
  }

  counts(): GatewayTraffic {
    return {
      running: this.#slots.taken,
      responses: Array.from(this.#responsesByStatus, ([status, count]) => ({ status, count })),
      bytesSent: this.#bytesSent,
      displaced: this.#displaced,
      blocksAhead: this.readAhead.blocks,
    }
  }
}

function timedOut(): BaseError {
  return new BaseError('TIMED_OUT', `the content was not found within ${gatewayTimes.gatewayMs / 1000} seconds`)
}

/** A pipelined response gets no event of its own if the connection closes before its turn. */
function onEnd({ socket }: IncomingMessage, response: ServerResponse, listener: () => void): void {
  const end = (): void => {
    socket.off('close', end)
    response.off('close', end)
    listener()
  }

  response.on('close', end)
  socket.setMaxListeners(0).on('close', end)
}
