// Merges the states that this machine has published in earlier runs. The current state usually includes them. If the
// machine's disk was rolled back, they contain writes that it has lost and that no other machine may have merged yet.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { folderLimits } from '../limits.ts'
import type { SharedState } from '../state/state.ts'

export class EarlierStates {
  readonly #log: Log
  readonly #clock: Clock
  /** The states that are not merged yet, each with the monotonic time of its next attempt. */
  readonly #waiting = new Map<string, { root: CID; dueMs: number; attempts: number }>()

  constructor({ clock, log }: { clock: Clock; log: Log }) {
    this.#log = log
    this.#clock = clock
  }

  get areMerged(): boolean {
    return this.#waiting.size === 0
  }

  note(root: CID): void {
    if (this.#waiting.has(`${root}`) || this.#waiting.size >= folderLimits.earlierStatesMax) return
    this.#waiting.set(`${root}`, { root, dueMs: 0, attempts: 0 })
  }

  async merge(state: Pick<SharedState, 'join'>, signal: AbortSignal): Promise<void> {
    for (const [key, earlier] of this.#waiting) {
      if (this.#clock.monotonicMs() < earlier.dueMs) continue

      try {
        const join = (signal: AbortSignal): Promise<void> => state.join(earlier.root, { signal })
        const limitMs = folderLimits.absentHeadMs * Math.min(2 ** earlier.attempts, 16)
        await withDeadline(this.#clock, limitMs, 'fetching a state', join, { signal })
        this.#waiting.delete(key)
      } catch (error) {
        loggedUnlessAborted(this.#log, 'fetch the state of a folder', signal)(error)
        earlier.attempts++
        earlier.dueMs = this.#clock.monotonicMs() + folderLimits.retryMs * 2 ** earlier.attempts
      }
    }
  }
}
