// Tracks what keeps a holder from fetching. A *gate* is a callback that a folder installs for its *set* of groups, and
// that must resolve before any of them is fetched. A copy is *hindered* if a gate refused it or its fetch failed. Its
// coordinator may then be skipping this peer, so it is retried as soon as the obstacle may be gone.

import { pinLimits } from '../limits.ts'
import { setOfKey } from '../pin.ts'
import type { Replica } from './copy-index.ts'

/** Resolves when the groups of a set may be fetched. What it throws is reported as the reason why they are not. */
export type Gate = (signal: AbortSignal, replica: Replica) => Promise<void>

export class HoldObstacles {
  readonly #gates = new Map<string, Gate>()
  /** Keys that a gate refused, or that were released while their fetch was failing. */
  readonly #hindered = new Set<string>()
  readonly #onRetry: (keys: string[]) => void

  constructor(onRetry: (keys: string[]) => void) {
    this.#onRetry = onRetry
  }

  /** Installs a set's gate, until the result is disposed of or another gate replaces it. */
  gate(set: string, gate: Gate): Disposable {
    this.#gates.set(set, gate)
    this.retry(set)

    const remove = (): void => {
      if (this.#gates.get(set) !== gate) return
      this.#gates.delete(set)
      this.retry(set)
    }
    return { [Symbol.dispose]: remove }
  }

  /** Waits for the gate of a group, and passes on the gate's error. */
  async pass(replica: Replica, signal: AbortSignal): Promise<void> {
    const { key } = replica
    try {
      await this.#gates.get(setOfKey(key))?.(signal, replica)
    } catch (error) {
      if (!signal.aborted) this.noteHindered(key)
      throw error
    }
  }

  noteHindered(key: string): void {
    this.#hindered.add(key)
    if (this.#hindered.size <= pinLimits.holdRefusalsMax) return

    const [oldest] = this.#hindered
    this.#hindered.delete(oldest!)
  }

  /** Retries the blocked copies of one set, or of all sets. */
  retry(set?: string): void {
    const keys = [...this.#hindered].filter((key) => set === undefined || setOfKey(key) === set)
    for (const key of keys) this.#hindered.delete(key)
    if (keys.length > 0) this.#onRetry(keys)
  }
}
