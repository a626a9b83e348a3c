// The one place where a peer's background jobs report that they fail or are stuck. Every `WorkerLoop` does so after each
// step, and is asked while a step runs. The health monitor turns the reports into problems.
import type { Clock } from './clock.ts'

export interface Setback {
  /** Identifies the setback among those of all jobs, and stays the same while it lasts. */
  subject: string
  /** What is wrong, and what to do about it. These may name files and private folders. */
  what: string
  mend: string
  /** `what` without such names, for alerts and other members. */
  summary: string
  /**
   * - `local`: it needs no other machine, so waiting will not help.
   * - `network`: it may be only because a member is away, or this machine is offline.
   * - `hub`: it waits for a hub, which should be always on.
   * - `stranger`: it waits for another person's machine, which may often be off.
   */
  cause: 'local' | 'network' | 'hub' | 'stranger'
  /** Set if a worker's steps throw or stall. A problem of that folder, or of a disk, may then say the same. */
  failure?: { folderId: string | undefined; isOfDisk: boolean }
}

export interface DatedSetback extends Setback {
  /** The monotonic times of the first and the latest report. */
  sinceMs: number
  latestMs: number
}

export interface RunningJob {
  /** Set while the job's present step makes no progress. */
  stall(): Setback | undefined
}

export class Setbacks {
  /** The jobs that are in a step. A step that hangs cannot report anything. */
  readonly running = new Set<RunningJob>()
  /** Called when a setback begins, ends or changes its cause. */
  onChange = (): void => {}
  readonly #clock: Clock
  readonly #byJob = new Map<object, DatedSetback[]>()
  #stalledSinceMs = new Map<RunningJob, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces a job's setbacks. A job that ends must report none. */
  report(job: object, setbacks: readonly Setback[]): void {
    const before = this.#byJob.get(job) ?? []
    if (before.length + setbacks.length === 0) return

    const nowMs = this.#clock.monotonicMs()
    const beginnings = new Map(before.map((setback) => [keyOf(setback), setback.sinceMs]))
    const dated = setbacks.map((setback) => ({
      ...setback,
      sinceMs: beginnings.get(keyOf(setback)) ?? nowMs,
      latestMs: nowMs,
    }))
    if (dated.length > 0) this.#byJob.set(job, dated)
    else this.#byJob.delete(job)

    const isSame = dated.length === before.length && dated.every((setback) => beginnings.has(keyOf(setback)))
    if (!isSame) this.onChange()
  }

  all(): DatedSetback[] {
    return [...[...this.#byJob.values()].flat(), ...this.#stalls()]
  }

  #stalls(): DatedSetback[] {
    const nowMs = this.#clock.monotonicMs()
    const before = this.#stalledSinceMs
    this.#stalledSinceMs = new Map()

    return [...this.running].flatMap((job) => {
      const stall = job.stall()
      if (!stall) return []

      const sinceMs = before.get(job) ?? nowMs
      this.#stalledSinceMs.set(job, sinceMs)
      return { ...stall, sinceMs, latestMs: nowMs }
    })
  }
}

function keyOf({ subject, cause }: Setback): string {
  return `${cause} ${subject}`
}
