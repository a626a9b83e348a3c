// Decides when the changes of a mount are shared: once writing pauses, on a flush, and again after a failure. Each
// round (`#run`) has batch-sharer.ts share the closed files as one change. A failed file does not block the other
// files.
//
// A `Place` is a path that is open or changed here. Its bytes stay in the peer's home directory until they are shared.

import { sentenceOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { MountBatchSharer } from './batch-sharer.ts'
import type { MountCommitterDeps } from './commit-deps.ts'
import { isBeingWritten, type Place } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { Pending } from './protocol.ts'

export class MountCommitter {
  readonly #deps: MountCommitterDeps
  readonly #turns = new Turns()
  readonly #sharer: MountBatchSharer
  /** Why the last round could not share everything. */
  #failureReason: string | undefined
  #retryMs = 0
  #cancelRetry: (() => void) | undefined
  /** The times of the first and last change since the last batch began. */
  #changeTimes: { firstMs: number; lastMs: number } | undefined
  #reportedPathCount = 0

  constructor(deps: MountCommitterDeps) {
    this.#deps = deps
    this.#sharer = new MountBatchSharer(deps, { record: this.#recordChanges, add: (places) => this.add(places) })
  }

  get pending(): Pending {
    const places = [...this.#deps.overlay.changed]
    const openCount = places.filter(isOpen).length
    const local = this.#deps.rules.report

    return { paths: places.length, open: openCount, why: this.#failureReason, ...(local && { local }) }
  }

  /** Journals the paths that one operation has changed, and schedules their commit. */
  add(places: readonly Place[]): void {
    this.#recordChanges(places)
    this.schedule()
  }

  readonly #recordChanges = (places: readonly Place[]): void => {
    for (const place of places) {
      place.changes++
      this.#deps.overlay.settle(place)
    }
    this.#deps.journal.append(places)
  }

  schedule(): void {
    const nowMs = this.#deps.clock.monotonicMs()

    // Report at once if the peer believes that everything is shared. Otherwise the report after the round is enough.
    if (this.#reportedPathCount === 0) this.#report()

    if (this.#changeTimes) this.#changeTimes.lastMs = nowMs
    else {
      this.#changeTimes = { firstMs: nowMs, lastMs: nowMs }
      this.#runWhenDue(this.#changeTimes)
    }
  }

  /**
   * Waits for a flush if too many paths are unshared, to slow down a program that makes changes faster than they are
   * shared. Does not wait if the last attempt to share failed.
   */
  async admit(): Promise<void> {
    if (this.#deps.overlay.changed.size >= mountLimits.changedPathsMax && !this.#failureReason) await this.flush()
  }

  /** Shares the changes of all closed files now, retrying earlier failures. Returns what is pending. Never throws. */
  flush(): Promise<Pending> {
    this.#sharer.forgetFailures()
    return this.#turns.run(async () => {
      await this.#run()
      // The first round may have staged local files that are no longer ignored. Share those too.
      if (this.#sharer.hasUnignored) await this.#run()
      return this.pending
    })
  }

  #runWhenDue(changeTimes: { firstMs: number; lastMs: number }): void {
    const { clock } = this.#deps
    const leftMs = (): number => {
      const dueMs = Math.min(changeTimes.lastMs + mountLimits.quietMs, changeTimes.firstMs + mountLimits.delayMaxMs)
      return dueMs - clock.monotonicMs()
    }
    const check = async (): Promise<void> => {
      if (changeTimes !== this.#changeTimes) return

      if (leftMs() > 0) this.#runWhenDue(changeTimes)
      else await this.#run()
    }

    clock.timer(Math.max(1, Math.ceil(leftMs())), () => void this.#turns.run(check))
  }

  async #run(): Promise<void> {
    const { overlay, journal, local, removed } = this.#deps
    this.#changeTimes = undefined
    this.#sharer.hasUnignored = false

    try {
      const hasWork = overlay.changed.size > 0 || local.mayExist || !removed.isEmpty
      const why = hasWork ? await this.#sharer.share() : undefined
      await journal.compact()
      this.#failureReason = why
    } catch (error) {
      this.#failureReason = sentenceOf(error)
    }

    this.#report()
    this.#scheduleRetry()
  }

  /** Retries with exponential backoff while something is left to share. */
  #scheduleRetry(): void {
    if (!this.#hasRetry) {
      this.#retryMs = 0
      return
    }
    if (this.#cancelRetry) return

    const backoffMs = this.#retryMs === 0 ? mountLimits.delayMaxMs : 2 * this.#retryMs
    this.#retryMs = Math.min(backoffMs, mountLimits.retryMaxMs)
    this.#cancelRetry = this.#deps.clock.timer(this.#retryMs, () => {
      this.#cancelRetry = undefined
      if (this.#hasRetry) void this.flush()
    })
  }

  get #hasRetry(): boolean {
    return this.#failureReason !== undefined || this.#deps.moves.isWaiting
  }

  #report(): void {
    const { pending } = this
    this.#reportedPathCount = pending.paths
    // This fails only if the peer is gone, which ends this process too.
    this.#deps.peer.report(pending).catch(() => {})
  }
}

/** True if a program has yet to close the file. A database with journals (`isPinned`) is open while it has a writer. */
function isOpen({ inode, isPinned }: Place): boolean {
  return isPinned ? Boolean(inode?.writers) : isBeingWritten(inode)
}
