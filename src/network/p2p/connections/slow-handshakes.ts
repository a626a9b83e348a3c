// Lets a handshake outlive the dial that has timed out. The timeout of an address is short, so that a dead one leaves
// time for the rest. But a peer that has accepted the socket may only be overloaded. If every dial gave up and started
// again, that peer would spend its time on handshakes that nobody finishes.
import type { Connection } from '@libp2p/interface'
import { abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { Lru } from '../../../base/lru.ts'
import { networkLimits, networkTimes } from '../limits.ts'

/** Calls `onAccepted` when the socket is connected and the handshake begins. */
type Dial = (signal: AbortSignal, onAccepted: () => void) => Promise<Connection>

interface Attempt {
  connection: Promise<Connection>
  controller: AbortController
}

export class SlowHandshakes implements Disposable {
  readonly #clock: Clock
  /** By address, the handshakes whose dials have timed out. */
  readonly #overdue = new Map<string, Attempt>()
  /** The addresses whose last overdue handshake was given up. */
  readonly #givenUp = new Lru<string, true>(networkLimits.failedAddressesMax)
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Dials, or waits for the overdue handshake with this address. Rejects as soon as the signal aborts. */
  async dial(address: string, dial: Dial, signal: AbortSignal): Promise<Connection> {
    signal.throwIfAborted()
    const overdue = this.#overdue.get(address)
    if (overdue) return await abortable(overdue.connection, signal)

    let isAccepted = false
    const controller = new AbortController()
    const connection = dial(controller.signal, () => {
      isAccepted = true
    })

    try {
      return await abortable(connection, signal)
    } catch (error) {
      const mayKeepRunning = isAccepted && isTimeout(signal.reason) && this.#hasRoomFor(address)
      if (mayKeepRunning) this.#keepRunning(address, { connection, controller })
      else if (signal.aborted) controller.abort(signal.reason)

      throw error
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true
    for (const { controller } of this.#overdue.values()) controller.abort(new Error('this peer is stopping'))
  }

  #hasRoomFor(address: string): boolean {
    return !this.#isClosed && !this.#overdue.has(address) && this.#overdue.size < networkLimits.overdueHandshakesMax
  }

  #keepRunning(address: string, attempt: Attempt): void {
    // An abandoned socket stays in the other peer's queue and delays the next one, so a repetition waits longer.
    const limitMs = this.#givenUp.peek(address) ? networkTimes.repeatedHandshakeMs : networkTimes.slowHandshakeMs
    this.#givenUp.delete(address)

    const cancel = this.#clock.timer(limitMs, () => {
      this.#givenUp.set(address, true)
      attempt.controller.abort(new DOMException('the handshake timed out', 'TimeoutError'))
    })
    const forget = (): void => {
      cancel()
      this.#overdue.delete(address)
    }

    this.#overdue.set(address, attempt)
    attempt.connection.then(forget, forget)
  }
}

function isTimeout(reason: unknown): boolean {
  return reason instanceof Error && (reason.name === 'TimeoutError' || codeOf(reason) === 'TIMED_OUT')
}
