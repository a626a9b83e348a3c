// What the holder remembers about fetching each replica (`FetchState`, see decide.ts), and which replicas are being
// fetched now. Nothing of this is stored.

import type { Replica } from './copy-index.ts'
import { currentState, type FetchState, retryNow } from './decide.ts'

export class FetchStates {
  /** The replicas that are being fetched, each with the means to abort its fetch. */
  readonly fetching = new Map<Replica, Pick<AbortController, 'abort'>>()
  readonly #states = new WeakMap<Replica, FetchState>()

  of(replica: Replica): FetchState {
    const last = this.#states.get(replica)
    const state = currentState(replica, last)
    if (state !== last) this.#states.set(replica, state)
    return state
  }

  update(replica: Replica, change: Partial<FetchState>): FetchState {
    const state = { ...this.of(replica), ...change }
    this.#states.set(replica, state)
    return state
  }

  abort(replica: Replica, why: string): void {
    this.fetching.get(replica)?.abort(new Error(why))
  }

  restart(replica: Replica, why: string, more: Partial<FetchState> = {}): void {
    this.update(replica, { ...retryNow, ...more })
    this.abort(replica, why)
  }
}
