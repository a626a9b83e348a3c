// The queue of the coordinator's pins that need no work. When it grows beyond its limit, the pins that have been idle
// the longest leave memory and become dormant.
import type { Decision } from './decide.ts'
import type { DormantPins } from './dormant-pins.ts'
import type { PinSchedule } from './pin-schedule.ts'
import type { DormantReview } from './review.ts'
import type { TrackedPin } from './tracked-pin.ts'

interface IdlePinsDeps {
  /** The pins in memory. A pin that becomes dormant is deleted from it. */
  pins: Map<string, TrackedPin>
  schedule: PinSchedule
  dormant: DormantPins
  review: DormantReview
}

export class IdlePins {
  readonly #deps: IdlePinsDeps
  readonly #sizeMax: number
  /** The next pin to become dormant comes first. */
  readonly #keys = new Set<string>()

  constructor(deps: IdlePinsDeps, sizeMax: number) {
    this.#deps = deps
    this.#sizeMax = sizeMax
  }

  forget(key: string): void {
    this.#keys.delete(key)
  }

  /** Call with the pins that were due in a step. `decisions` has those for which the step had something to do. */
  afterStep(keys: Iterable<string>, decisions: ReadonlyMap<TrackedPin, Decision>): void {
    const { pins, schedule, dormant } = this.#deps

    for (const key of keys) {
      const tracked = pins.get(key)
      // A pin that is still idle is added again below, which moves it to the end of the queue.
      this.#keys.delete(key)
      if (!tracked || tracked.pin.group) continue

      // A pin is busy only if it is unsettled and this step could do something for it.
      const isBusy = schedule.unsettled.has(key) && decisions.has(tracked)
      if (isBusy) continue

      this.#keys.add(key)
      dormant.attestations.noteRefusals(tracked)
    }

    if (dormant.isPossible) this.#evictOldest()
  }

  #evictOldest(): void {
    const { pins, schedule, dormant, review } = this.#deps

    for (const key of this.#keys) {
      if (this.#keys.size <= this.#sizeMax) break
      this.#keys.delete(key)

      const tracked = pins.get(key)
      const isDue = schedule.isDueOrPostponed(key)
      if (!tracked || isDue || !dormant.mayLeaveMemory(tracked)) continue

      pins.delete(key)
      schedule.unsettled.delete(key)
      dormant.noteDormant(tracked)
      review.noteDormant(tracked)
    }
  }
}
