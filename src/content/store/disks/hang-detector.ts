// Detects that a disk has stopped answering, and rejects the promises of the waiting callers. The system calls
// themselves cannot be cancelled.
import type { Clock } from '../../../base/clock.ts'
import { diskGone } from '../errors.ts'
import { storeTimes } from '../limits.ts'

interface Waiter {
  mayLeave: (() => boolean) | undefined
  reject: (error: Error) => void
}

export class HangDetector {
  readonly #clock: Clock
  readonly #onHang: () => void
  /** One entry for each call in flight, even if its caller has already been rejected. */
  readonly #waiters = new Set<Waiter>()
  /** Time without an answer. It is counted in timer ticks, so that a system suspend does not look like a hung disk. */
  #quietMs = 0
  #cancelTick: (() => void) | undefined

  constructor(clock: Clock, onHang: () => void) {
    this.#clock = clock
    this.#onHang = onHang
  }

  get isSlow(): boolean {
    return this.#quietMs >= storeTimes.diskSlowMs
  }

  get hangs(): boolean {
    return this.#quietMs >= storeTimes.diskAnswerMs
  }

  /** Awaits `call`. Rejects with `diskGone` if the disk hangs, or as soon as it is slow if `mayLeave` returns true. */
  wait<T>(call: Promise<T>, mayLeave?: () => boolean): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const waiter = { mayLeave, reject }
    this.#waiters.add(waiter)

    this.#cancelTick ??= this.#clock.timer(storeTimes.diskBriefMs, () => this.#tick())
    void call.finally(() => this.#answered(waiter)).then(resolve, reject)
    return promise
  }

  freeAll(): void {
    for (const { reject } of this.#waiters) reject(diskGone())
  }

  #answered(waiter: Waiter): void {
    this.#waiters.delete(waiter)
    this.#quietMs = 0
    if (this.#waiters.size > 0) return

    this.#cancelTick?.()
    this.#cancelTick = undefined
  }

  #tick(): void {
    this.#cancelTick = undefined
    this.#quietMs += storeTimes.diskBriefMs
    if (this.hangs) this.#onHang()
    else this.#cancelTick = this.#clock.timer(storeTimes.diskBriefMs, () => this.#tick())

    if (!this.isSlow) return
    for (const { mayLeave, reject } of this.#waiters) {
      if (mayLeave?.()) reject(diskGone())
    }
  }
}
