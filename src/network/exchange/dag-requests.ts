// Counts the open block requests of one DAG fetch, to limit them and to wake the walk when it can continue. A request
// for an unavailable block is *set aside*: it stays open, but does not count against the limit.
import { limits } from '../../core/limits.ts'
import { exchangeLimits } from './limits.ts'

interface DagRequest {
  state: 'active' | 'set aside' | 'ended'
}

/** The walk is woken when the active requests have fallen to this number. */
const refillAt = limits.fetchFrontierMax / 2

export class DagRequests {
  /** The requests that are active or set aside. */
  #openCount = 0
  #activeCount = 0
  #wakeUp = Promise.withResolvers<void>()

  get hasRoom(): boolean {
    return this.#activeCount < limits.fetchFrontierMax
  }

  get isIdle(): boolean {
    return this.#openCount === 0
  }

  /** Resolves when all requests have ended, new links may be known, or there is room for many more requests. */
  get canContinue(): Promise<void> {
    return this.#wakeUp.promise
  }

  /** Makes `canContinue` wait for the next such event. */
  resetWait(): void {
    this.#wakeUp = Promise.withResolvers<void>()
  }

  open(): DagRequest {
    this.#openCount++
    this.#activeCount++
    return { state: 'active' }
  }

  /** Makes room for another request, so that the rest of the DAG can be fetched. At most `unavailableMax` are aside. */
  setAside(request: DagRequest): void {
    const asideCount = this.#openCount - this.#activeCount
    if (request.state !== 'active' || asideCount >= exchangeLimits.unavailableMax) return

    request.state = 'set aside'
    this.#activeCount--
    if (this.#activeCount === refillAt) this.#wakeUp.resolve()
  }

  /** The request must not have ended before. Call `wakeIfUseful` once its block has been handled. */
  end(request: DagRequest): void {
    if (request.state === 'active') this.#activeCount--
    request.state = 'ended'
    this.#openCount--
  }

  wakeIfUseful({ mayHaveNewLinks }: { mayHaveNewLinks: boolean }): void {
    if (this.isIdle || mayHaveNewLinks || this.#activeCount === refillAt) this.#wakeUp.resolve()
  }
}
