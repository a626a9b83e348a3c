// Tells whether the running step of a worker makes progress. Workers need not report that themselves: the functions that
// do I/O, or run long loops, find the step in the asynchronous context. Nothing here sets a timer.
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Clock, systemClock } from './clock.ts'

export const stallTimes = {
  /** A disk that spins up, or a network share that reconnects, answers sooner. */
  diskMs: 60_000,
  /** Longer than the deadline of any single request. */
  otherMs: 300_000,
} as const

/** What a stalled step waits for. */
export type Stall = 'disk' | 'other'

export const stallTexts: Record<Stall, string> = {
  disk: 'waits for a disk that does not answer',
  other: 'makes no progress',
}

const currentStep = new AsyncLocalStorage<StepProgress>()

export class StepProgress {
  readonly #clock: Clock
  #progressMs: number
  #diskCalls = 0
  /** When a disk call last returned, or the first pending one began. Disks take real time, whatever `#clock` is. */
  #diskProgressMs = 0
  #queuedCalls = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#progressMs = clock.monotonicMs()
  }

  run<T>(step: () => T): T {
    return currentStep.run(this, step)
  }

  get stall(): Stall | undefined {
    if (this.#diskCalls > 0) {
      const silentMs = systemClock.monotonicMs() - this.#diskProgressMs
      return silentMs >= stallTimes.diskMs ? 'disk' : undefined
    }

    // The work that is ahead in the queue is stalled, if anything is.
    if (this.#queuedCalls > 0) return undefined

    return this.#clock.monotonicMs() - this.#progressMs >= stallTimes.otherMs ? 'other' : undefined
  }

  note(): void {
    this.#progressMs = this.#clock.monotonicMs()
  }

  /** Returns the function to call when the disk has answered. */
  beginDiskCall(): () => void {
    if (this.#diskCalls === 0) this.#diskProgressMs = systemClock.monotonicMs()
    this.#diskCalls++

    return () => {
      this.#diskCalls--
      this.#diskProgressMs = systemClock.monotonicMs()
      this.note()
    }
  }

  /** Returns the function to call when the step's turn has come. */
  beginQueuing(): () => void {
    this.#queuedCalls++

    return () => {
      this.#queuedCalls--
      this.note()
    }
  }
}

/** The step on whose behalf the caller runs, if any. Code that continues in event listeners must keep it. */
export function runningStep(): StepProgress | undefined {
  return currentStep.getStore()
}

/** Returns the same promise, and lets the running step know that it waits for a disk. */
export function awaitingDisk<T>(call: Promise<T>): Promise<T> {
  const onAnswer = runningStep()?.beginDiskCall()
  if (onAnswer) call.then(onAnswer, onAnswer)

  return call
}
