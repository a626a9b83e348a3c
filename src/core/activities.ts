// An *activity* is a part of a peer whose workers become idle together when nothing has happened to it for a while.
// `note` makes it active, and with it the activities that depend on it.
//
// This worker defines the activities, and raises the time-driven events:
// - The machine has woken from sleep.
// - A *batch* of periodic checks begins. Batches begin at fixed wall-clock times, so other members' audits reach a disk
//   while it is spinning anyway.
// - A *pulse* is due. It is a shared timer for checks that use neither disk nor network, and activates nothing.
import { Activity } from '../base/activity.ts'
import type { Clock } from '../base/clock.ts'
import { SleepWatch } from '../base/sleep.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import { times } from './times.ts'

/** Lets a component's workers become idle. If these fields are absent, the workers always stay active. */
export interface ActivityDeps {
  activities?: Activities | undefined
  /** The part of the peer that the component's workers belong to. */
  activity?: Activity | undefined
}

/** The number of the last batch that began at or before a wall time. Pure. */
export const batchAt = (wallMs: number): number => Math.floor(wallMs / times.batchEveryMs)

/** Like `batchAt`, for pulses. */
const pulseAt = (wallMs: number): number => Math.floor(wallMs / times.folderPromptMs)

export class Activities implements Worker {
  readonly name = 'scheduling batches of checks'
  /** Events that activate every part: the end of a sleep, changed settings, and the first batch of a day. */
  readonly machine: Activity
  /** Activated by `machine`, any batch, or a change of mounts. The directory of each folder depends on it. */
  readonly disks: Activity
  /** The workers of the block store. Activated whenever `disks` is. */
  readonly store: Activity
  /**
   * Activated when members, their connections or their rights change, since updates may then have been missed. Each
   * folder depends on it.
   */
  readonly members: Activity
  /** Activated by `members`, any batch, or a changed record. */
  readonly cluster: Activity
  readonly #clock: Clock
  readonly #sleep: SleepWatch
  #lastStepWallMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sleep = new SleepWatch(clock, times.sleptMs, { isPolled: true })
    this.#lastStepWallMs = clock.nowMs()
    this.machine = new Activity(clock, times.idleAfterMs)
    this.disks = this.machine.dependent()
    this.store = this.disks.dependent()
    this.members = this.machine.dependent()
    this.cluster = this.members.dependent()
  }

  status(): string {
    return this.cluster.isIdle ? 'the cluster is idle' : 'the cluster is active'
  }

  async step(): Promise<StepResult> {
    const beforeMs = this.#lastStepWallMs
    this.#lastStepWallMs = this.#clock.nowMs()

    const sleepGap = this.#sleep.take()
    const isNewBatch = batchAt(this.#lastStepWallMs) !== batchAt(beforeMs)
    if (sleepGap) this.machine.note()
    else if (isNewBatch) this.#beginBatch()

    const isPulseDue = pulseAt(this.#lastStepWallMs) !== pulseAt(beforeMs)
    if (isPulseDue) this.disks.pulse()

    return { next: 'later', delayMs: times.sleepCheckMs / 2, idleMs: times.sleepCheckMs }
  }

  #beginBatch(): void {
    // Folders delete their expired versions once a day, so the first batch of each day (in UTC) activates every part.
    const dayMs = times.folderForgetEveryMs
    const timeOfDayMs = this.#lastStepWallMs % dayMs
    const isFirstOfDay = timeOfDayMs < times.batchEveryMs

    const parts = isFirstOfDay ? [this.machine] : [this.disks, this.cluster]
    for (const part of parts) part.note(times.batchActiveMs)
  }
}
