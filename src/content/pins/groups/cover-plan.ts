// Decides when and in which role a machine puts a folder's new blocks into groups (cover-worker.ts). A state is
// *covered* once all its blocks are in groups. If its author does not cover it in time, another machine *adopts* the
// blocks.
import type { Clock } from '../../../base/clock.ts'
import type { Cover } from './coverage.ts'
import { groupTimes } from './limits.ts'

/** What one attempt to cover a state does. All points in time are monotonic. */
export interface CoverPlan {
  role: Cover['role']
  /** True if this machine has changed the folder since it was last covered. */
  hasOwnChanges: boolean
  /** True if the latest edits were sent directly to the holders. They are grouped later, at the next *checkpoint*. */
  awaitsCheckpoint: boolean
  period: UncoveredPeriod
  nowMs: number
  /** How long the groups must be quiet before this machine adopts. It grows with the machine's rank. */
  patienceMs: number
  adoptAtMs: number
  /** The least time between two appends. */
  appendEveryMs: number
}

/** The time during which a folder's state is not covered. It determines when this machine adopts the blocks. */
export class UncoveredPeriod {
  /** Once appending is urgent it stays so until the state is covered, so that a later commit cannot postpone it. */
  isUrgent = false
  readonly #clock: Clock
  readonly #sinceMs: number
  /** When the wait for adoption began. */
  #quietSinceMs: number

  constructor(clock: Clock, nowMs: number) {
    this.#clock = clock
    this.#sinceMs = nowMs
    this.#quietSinceMs = nowMs
  }

  /** Restarts the wait, since the author may still be appending. */
  noteGroupChange(): void {
    this.#quietSinceMs = this.#clock.monotonicMs()
  }

  /** An author that keeps appending can postpone adoption by at most `adoptMostMs`. */
  adoptAtMs(patienceMs: number): number {
    const latestStartMs = this.#sinceMs + groupTimes.adoptMostMs
    return Math.min(this.#quietSinceMs, latestStartMs) + patienceMs
  }

  /** Call after a failed adoption. Returns the wait until the next one, which grows as this period goes on. */
  postponeAdoption(patienceMs: number): number {
    const uncoveredMs = this.#clock.monotonicMs() - this.#sinceMs
    const waitMs = Math.min(groupTimes.adoptMostMs, uncoveredMs / 2)

    // `adoptAtMs` adds `patienceMs` to the start of the wait, so move the start back by that much.
    const nextAdoptionMs = this.#clock.monotonicMs() + waitMs
    this.#quietSinceMs = nextAdoptionMs - patienceMs
    return waitMs
  }
}

export function roleInCover(facts: {
  mayAppend: boolean
  isAdoptionDue: boolean
  actsAsAuthor: boolean
}): Cover['role'] {
  if (!facts.mayAppend) return 'check'
  if (facts.isAdoptionDue) return 'adopt'

  return facts.actsAsAuthor ? 'author' : 'check'
}
