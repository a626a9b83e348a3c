// Runs background tasks. A `Worker` does one step at a time and has a status that people can read. Each has its own
// `WorkerLoop`, which schedules the steps and backs off when one fails. Stopping aborts the current step and awaits it.
//
// Between two steps, the loop does two things:
// 1. It waits for the delay that the step has asked for, unless the worker is woken. A loop may have an `Activity`,
//    which is idle when nothing has happened for a while. The delay can then be extended (see `idleMs`).
// 2. It *rests* until a minimum time has passed since the step (see `restMs`). Waking the worker does not end a rest.

import type { Activity } from './activity.ts'
import { backOffMs } from './backoff.ts'
import { type Clock, sleep } from './clock.ts'
import { sentenceOf } from './errors.ts'
import { type CountingLog, isDiskFailure, isLocalFailure, waitCancelled } from './failures.ts'
import type { Scope } from './scope.ts'
import type { Setback } from './setbacks.ts'
import { StepProgress, stallTexts } from './step-progress.ts'

/** When the worker's next step should run. */
export type StepResult = { next: 'now' } | Later | { next: 'never' }

interface Later {
  next: 'later'
  delayMs: number
  /**
   * While the loop's `Activity` is idle, the time of the next step is rounded up to a multiple of this, so that many
   * workers share one wake-up. Infinity pauses the worker until activity resumes.
   */
  idleMs?: number | undefined
}

/**
 * Schedules the next step after `delayMs`, but postpones it while the `Activity` is idle. `unless: true` turns the
 * postponing off.
 */
export function whileActive(delayMs: number, { unless = false }: { unless?: boolean } = {}): StepResult {
  if (unless) return { next: 'later', delayMs }
  return { next: 'later', delayMs, idleMs: Number.POSITIVE_INFINITY }
}

/** Returns a step function that runs `work` after `firstMs` and then every `everyMs`, but not while idle. */
export function chore(
  { firstMs, everyMs }: { firstMs: number; everyMs: number },
  work: (signal: AbortSignal) => Promise<unknown>,
): Worker['step'] {
  let isFirstStep = true

  return async (signal) => {
    if (isFirstStep) {
      isFirstStep = false
      return whileActive(firstMs)
    }

    await work(signal)
    return whileActive(everyMs)
  }
}

interface LoopDeps {
  clock: Clock
  log: CountingLog
  /** The folder that the worker belongs to, if any. */
  folderId?: string | undefined
  /** Tells the loop when to postpone steps (see `idleMs`). Without it, no step is postponed. */
  activity?: Activity | undefined
}

export interface Worker {
  readonly name: string
  /** One sentence: what it is doing, or waiting for. */
  status(): string
  step(signal: AbortSignal): Promise<StepResult>
  /** Receives a function that starts the next step early. The worker calls it when new work arrives. */
  onWork?(wake: () => void): void
  /** The shortest time between two steps, even if the worker is woken. A burst of events then causes few steps. */
  restMs?(): number
  /** Work that fails or is stuck although `step` does not throw. It is read after each step. */
  setbacks?(): Setback[]
}

/** A base class for workers that call `wake` when new work arrives. */
export abstract class WakeableWorker implements Worker {
  abstract readonly name: string
  abstract status(): string
  abstract step(signal: AbortSignal): Promise<StepResult>
  /** Ends the wait for the next step. It does nothing until a loop runs the worker. */
  wake = (): void => {}

  onWork(wake: () => void): void {
    this.wake = wake
  }
}

export interface WorkerStatus {
  name: string
  status: string
  errors: number
  /** Steps that have failed since the last success. */
  failuresInARow: number
  lastError?: string
}

/** Failed steps are a setback after this many in a row, which is about ten seconds of retries. */
const setbackFailuresMin = 4
const afterFailure = { firstMs: 1_000, mostMs: 60_000 }
/** How often the loop checks whether a rest has been shortened. */
const restCheckMs = 4_000

/** Runs a worker until stopped. `wake` ends a wait early. */
export class WorkerLoop {
  readonly #worker: Worker
  readonly #clock: Clock
  readonly #log: CountingLog
  readonly #folderId: string | undefined
  readonly #stop = new AbortController()
  readonly #activity: Activity | undefined
  /** Ends the current `#sleepUnlessWoken`. */
  #endSleep: (() => void) | undefined
  #woken = false
  #errors = 0
  #failuresInARow = 0
  #lastError: string | undefined
  /** Set while the steps keep failing. */
  #failing: Setback | undefined
  #running: Promise<void> | undefined
  /** Set while a step runs. */
  #progress: StepProgress | undefined

  constructor(deps: LoopDeps & { worker: Worker }) {
    this.#worker = deps.worker
    this.#clock = deps.clock
    this.#log = deps.log
    this.#folderId = deps.folderId
    this.#activity = deps.activity
    this.#worker.onWork?.(() => this.wake())
  }

  start(): void {
    this.#running ??= this.#run().finally(() => this.#log.setbacks?.report(this, []))
  }

  /** Starts the next step now, or as soon as the running step ends, even if the worker asks for a delay. */
  wake(): void {
    this.#woken = true
    this.#endSleep?.()
  }

  async stop(): Promise<void> {
    this.#stop.abort(new Error(`${this.#worker.name} stops`))
    this.#endSleep?.()
    await this.#running
  }

  status(): WorkerStatus {
    const { name } = this.#worker
    const failures = { errors: this.#errors, failuresInARow: this.#failuresInARow }
    const status = { name, status: this.#worker.status(), ...failures }
    return this.#lastError === undefined ? status : { ...status, lastError: this.#lastError }
  }

  /** Set while the running step makes no progress. */
  stall(): Setback | undefined {
    const stall = this.#progress?.stall
    if (!stall) return undefined

    const { name } = this.#worker
    const isOfDisk = stall === 'disk'
    const trouble = stallTexts[stall]

    return {
      subject: `stalled ${name}`,
      what: `the background task '${name}' ${trouble} (${this.#worker.status()})`,
      mend: isOfDisk
        ? 'check the disk or network share; the task continues when it answers'
        : 'if this lasts, restart the peer',
      summary: `a background task ${trouble}`,
      cause: isOfDisk ? 'local' : 'network',
      failure: { folderId: this.#folderId, isOfDisk },
    }
  }

  #step(signal: AbortSignal): Promise<StepResult> {
    this.#progress = new StepProgress(this.#clock)
    this.#log.setbacks?.running.add(this)

    return this.#progress.run(() => this.#worker.step(signal))
  }

  async #run(): Promise<void> {
    const stop = this.#stop.signal
    while (!stop.aborted) {
      let result: StepResult
      try {
        this.#woken = false
        result = await this.#step(stop)
        this.#failuresInARow = 0
        this.#failing = undefined
      } catch (error) {
        if (stop.aborted) return
        result = this.#noteFailure(error)
      } finally {
        this.#progress = undefined
        this.#log.setbacks?.running.delete(this)
      }
      if (result.next === 'never') return
      this.#reportSetbacks()

      const endedMs = this.#clock.monotonicMs()
      if (result.next === 'later') await this.#waitUntilDue(result)

      // Check the rest in short intervals, because the worker or the activity may shorten it.
      while (!stop.aborted && this.#restLeftMs(endedMs) > 0) {
        const sleepMs = Math.min(this.#restLeftMs(endedMs), restCheckMs)
        await sleep(this.#clock, sleepMs, stop).catch(waitCancelled)
      }
    }
  }

  /** Counts and logs a failed step, and returns when to try again. */
  #noteFailure(error: unknown): Later {
    this.#errors++
    this.#failuresInARow++
    this.#lastError = sentenceOf(error)
    if (this.#failuresInARow >= setbackFailuresMin) this.#failing = this.#setbackOf(error)

    const level = isWorthWarning(this.#failuresInARow) ? 'warn' : 'debug'
    this.#log[level](`${this.#worker.name}: ${this.#lastError}`)

    return { next: 'later', delayMs: backOffMs(this.#failuresInARow, afterFailure) }
  }

  #setbackOf(error: unknown): Setback {
    const { name } = this.#worker

    return {
      subject: name,
      what: `the background task '${name}' keeps failing: ${sentenceOf(error)}`,
      mend: 'it is retried automatically; if it keeps failing, see the log of the peer',
      // The name may contain a path, or that of a private folder.
      summary: 'a background task keeps failing',
      cause: isLocalFailure(error) ? 'local' : 'network',
      failure: { folderId: this.#folderId, isOfDisk: isDiskFailure(error) },
    }
  }

  #reportSetbacks(): void {
    const stated = this.#worker.setbacks?.() ?? []
    this.#log.setbacks?.report(this, this.#failing ? [this.#failing, ...stated] : stated)
  }

  #restLeftMs(stepEndedMs: number): number {
    const restMs = Math.max(this.#worker.restMs?.() ?? 0, this.#activity?.restMs() ?? 0)
    const leftMs = stepEndedMs + restMs - this.#clock.monotonicMs()

    // Never more than a whole rest is left, whatever the clock says.
    return Math.min(restMs, leftMs)
  }

  async #waitUntilDue({ delayMs, idleMs }: Later): Promise<void> {
    const clock = this.#clock
    const activity = this.#activity
    if (idleMs === undefined || !activity) return await this.#sleepUnlessWoken(delayMs)

    const dueIfActiveMs = clock.monotonicMs() + delayMs
    const dueIfIdleMs = roundUp(dueIfActiveMs, idleMs)

    // If the activity has become idle or active during the sleep, the other time applies, so sleep again.
    for (;;) {
      const wasIdle = activity.isIdle
      if (wasIdle) await this.#sleepUnlessWoken(dueIfIdleMs - clock.monotonicMs(), activity)
      else await this.#sleepUnlessWoken(dueIfActiveMs - clock.monotonicMs())

      if (activity.isIdle === wasIdle) return
    }
  }

  /**
   * Waits for `delayMs`. Returns early if the worker is woken or stopped, or if `idleActivity` becomes active again.
   */
  async #sleepUnlessWoken(delayMs: number, idleActivity?: Activity): Promise<void> {
    if (this.#woken || this.#stop.signal.aborted) return

    const { promise, resolve } = Promise.withResolvers<void>()
    this.#endSleep = resolve
    const cancel = delayMs === Number.POSITIVE_INFINITY ? undefined : this.#clock.timer(delayMs, resolve)
    const stopListening = idleActivity?.onResume(resolve)

    await promise
    cancel?.()
    stopListening?.()
  }
}

/** Rounds a time up to a multiple of `unitMs`. An infinite unit gives an infinite time. */
function roundUp(timeMs: number, unitMs: number): number {
  if (!Number.isFinite(unitMs)) return unitMs
  return Math.ceil(timeMs / unitMs) * unitMs
}

/**
 * True for the 2nd, 32nd, 512th, … failure in a row. The first is usually transient, as when other peers are just
 * joining, and a lasting failure, as on an offline laptop, should not fill the log.
 */
function isWorthWarning(failuresInARow: number): boolean {
  let warningAt = 2
  while (warningAt < failuresInARow) warningAt *= 16
  return warningAt === failuresInARow
}

/** Runs workers until the scope ends. */
export function runWorkers(
  scope: Scope,
  { clock, log, activity, folderId }: LoopDeps,
  workers: readonly Worker[],
): WorkerLoop[] {
  const loops = workers.map((worker) => new WorkerLoop({ worker, clock, log, activity, folderId }))
  for (const loop of loops) {
    loop.start()
    scope.defer(() => loop.stop())
  }
  return loops
}
