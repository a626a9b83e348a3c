// What a running `send` learns about its guests and its files, as a queue of events. A guest reports its own progress
// and outcome, because only it knows what it had before, and what has reached its disk.
import type { SendEvent } from '../../../../api/tickets.ts'
import { abortable } from '../../../../base/abort.ts'
import { useFallback } from '../../../../base/failures.ts'
import { Lru } from '../../../../base/lru.ts'
import { guestLimits } from '../limits.ts'
import type { GuestReport } from '../messages.ts'

type GuestEvent = NonNullable<SendEvent['guest']>

export class Deliveries {
  readonly #onFinished: (guest: GuestEvent) => void
  readonly #events: SendEvent[] = []
  #arrival = Promise.withResolvers<void>()
  /** A guest keeps its number when it connects again. */
  readonly #numbers = new Lru<string, number>(guestLimits.eventsMax)
  #guestCount = 0
  readonly #changedPaths = new Set<string>()

  /** `onFinished` gets each guest that has all that this machine can still give. */
  constructor(onFinished: (guest: GuestEvent) => void) {
    this.#onFinished = onFinished
  }

  get changedPaths(): string[] {
    return [...this.#changedPaths]
  }

  /** Yields the events until the signal aborts, and then those that are left. */
  async *events(signal: AbortSignal): AsyncGenerator<SendEvent> {
    for (;;) {
      const event = this.#events.shift()
      if (event) yield event
      else if (signal.aborted) return
      else await this.#nextArrival(signal)
    }
  }

  async #nextArrival(signal: AbortSignal): Promise<void> {
    this.#arrival = Promise.withResolvers()
    await abortable(this.#arrival.promise, signal).catch(useFallback)
  }

  noteChanged(path: string): void {
    if (this.#changedPaths.has(path)) return

    this.#changedPaths.add(path)
    this.#add({ changed: path })
  }

  /**
   * For the reports on one connection. The outcome counts when that ends, which a guest does once it has its receipt.
   * Before that, ending the ticket could keep the receipt from it.
   */
  reportingGuest(id: string): Disposable & { note(report: GuestReport): void } {
    let last: GuestEvent | undefined

    const note = (report: GuestReport): void => {
      const number = this.#numbers.get(id) ?? ++this.#guestCount
      this.#numbers.set(id, number)
      if (!last) this.#add({ guest: { number, state: 'connected', doneBytes: 0 } })

      last = eventOf(number, report)
      if (!report.isLast) this.#add({ guest: last })
    }

    const end = (): void => {
      if (!last) return

      const hasOutcome = last.state !== 'receiving'
      this.#add({ guest: hasOutcome ? last : { ...last, state: 'left' } })
      if (hasOutcome && !last.refused) this.#onFinished(last)
    }

    return { note, [Symbol.dispose]: end }
  }

  /** A guest before 0.7.0 reports nothing, but the sender must know that somebody has used the ticket. */
  noteSilentGuest(): void {
    this.#add({ guest: { number: ++this.#guestCount, state: 'unconfirmed', doneBytes: 0 } })
  }

  /** Progress replaces that guest's earlier progress. Beyond the limit, the oldest events are dropped. */
  #add(event: SendEvent): void {
    const isOutdated = ({ guest }: SendEvent): boolean =>
      guest?.state === 'receiving' && guest.number === event.guest?.number
    const outdatedAt = this.#events.findIndex(isOutdated)
    if (outdatedAt >= 0) this.#events.splice(outdatedAt, 1)

    this.#events.push(event)
    if (this.#events.length > guestLimits.eventsMax) this.#events.shift()
    this.#arrival.resolve()
  }
}

function eventOf(number: number, { doneBytes, isLast, withheld, refused }: GuestReport): GuestEvent {
  if (!isLast) return { number, state: 'receiving', doneBytes }
  if (withheld + refused === 0) return { number, state: 'delivered', doneBytes }

  return { number, state: 'incomplete', doneBytes, withheld, refused }
}
