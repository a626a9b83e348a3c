// Shares a gateway's request slots among its visitors. Any visitor may use the free ones, since a browser behind an
// HTTP/2 proxy makes a hundred requests at once. When none is free, a new request takes the slot of a visitor who has
// more, or of a request that only waits, so neither slow downloads nor searches for missing content lock anybody out.
import type { Clock } from '../../base/clock.ts'
import { gatewayLimits, gatewayTimes } from './limits.ts'

export interface RunningRequest {
  /** The visitor's address, as limits count it. */
  readonly visitor: string
  /** Whether a part of the response or of an upload has been transferred. */
  hasBegun: boolean
  /** When it arrived or last transferred something, on the monotonic clock. */
  progressMs: number
}

export interface Slot {
  noteProgress(): void
  /** Further calls do nothing. */
  free(): void
}

/** The request that must end so that one of `visitor` can begin. Undefined if the new one must be refused. Pure. */
export function requestToDisplace<Request extends RunningRequest>(
  running: readonly Request[],
  visitor: string,
  nowMs: number,
): Request | undefined {
  const byVisitor = Map.groupBy(running, (request) => request.visitor)
  const countOf = (address: string): number => byVisitor.get(address)?.length ?? 0

  const candidates = running.filter((request) => {
    const surplus = countOf(request.visitor) - countOf(visitor)
    const patienceMs = request.hasBegun ? gatewayTimes.stalledMs : gatewayTimes.searchingMs
    // With a surplus of one, two visitors would take turns in ending each other's downloads.
    return surplus > 1 || (surplus >= 0 && nowMs - request.progressMs >= patienceMs)
  })

  // The added time makes the number of slots decide between requests that are all progressing.
  const wasteOf = (request: Request): number =>
    countOf(request.visitor) * (nowMs - request.progressMs + gatewayTimes.searchingMs)
  return candidates.sort((a, b) => wasteOf(b) - wasteOf(a))[0]
}

export class RequestSlots {
  readonly #clock: Clock
  readonly #running = new Set<RunningRequest & { onDisplaced(): void }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get taken(): number {
    return this.#running.size
  }

  /** Undefined if the request is refused. `onDisplaced` must end it. */
  take(visitor: string, onDisplaced: () => void): Slot | undefined {
    const nowMs = this.#clock.monotonicMs()

    if (this.#running.size >= gatewayLimits.requestsMax) {
      const displaced = requestToDisplace([...this.#running], visitor, nowMs)
      if (!displaced) return undefined

      this.#running.delete(displaced)
      displaced.onDisplaced()
    }

    const request = { visitor, hasBegun: false, progressMs: nowMs, onDisplaced }
    this.#running.add(request)

    return {
      noteProgress: () => {
        request.hasBegun = true
        request.progressMs = this.#clock.monotonicMs()
      },
      free: () => void this.#running.delete(request),
    }
  }
}
