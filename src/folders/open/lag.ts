// Slows down a folder's background workers while this member forwards a series of S3 writes to another member
// (commits/preference.ts). The folder then falls behind, or *lags*: each worker runs only once in `periodMs`.
//
// Without this, every member behind a load balancer would fetch and merge each new state, and announce the result. S3
// reads do not need that work, since they look up the latest commit themselves. Any other use of the folder ends the
// lag. A *head* is the record by which a member announces its state.

import { abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Worker } from '../../base/worker.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import type { PeerId } from '../../core/peer.ts'
import { isCrowd, mergeWindowMs } from '../heads/crowd.ts'
import type { Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'
import { editsIn } from '../state/writers.ts'

export const lagTimes = {
  /** A series ends after this pause. */
  quietMs: 4_000,
  /** During a series, workers run at multiples of this in wall time, each member after its own offset. */
  periodMs: 120_000,
  /** How long a read that needs no majority waits for the forwarded writes. */
  mergeMs: 5_000,
} as const

interface Forwarded {
  /** The member that has committed the write. */
  peer: PeerId
  /** Merges all acknowledged commits. */
  merge: (signal: AbortSignal) => Promise<unknown>
}

interface Folder {
  readonly self: PeerId
  readonly state: SharedState
  readonly others: readonly Head[]
}

export class Lag implements Disposable {
  readonly #deps: { clock: Clock; log: Log }
  readonly #folder: Folder
  readonly #wakes: (() => void)[] = []
  readonly #stopListening: () => void
  /** The last forwarded write, until `end` merges it. */
  #forwarded: Forwarded | undefined
  #merging: Promise<unknown> | undefined
  /** The monotonic time until which the folder lags. */
  #lagEndMs = Number.NEGATIVE_INFINITY
  /** The delay that is added for this member, so that members do not all merge at the same moment. */
  #offsetMs = 0
  /** The count of this machine's own changes (`state.authored`) when all blocks of a state were last pinned. */
  #authoredWhenPinned = 0

  constructor(deps: { clock: Clock; log: Log }, folder: Folder, set: Pick<FolderSet, 'onCovered'>) {
    this.#deps = deps
    this.#folder = folder
    // `onCovered` reports that all blocks of a new state are pinned.
    this.#stopListening = set.onCovered(() => {
      this.#authoredWhenPinned = folder.state.authored
    })
  }

  [Symbol.dispose](): void {
    this.#stopListening()
  }

  noteForwarded(forwarded: Forwarded): void {
    this.#forwarded = forwarded
    this.#extend()
  }

  /** Ends the lag if a head brings changes from outside the bucket, and extends it if the series of writes goes on. */
  noteHead(head: Head): void {
    if (!this.#forwarded) return

    const isFromCommitter = head.peer === this.#forwarded.peer
    if (this.#mayHaveNewEdits(head)) this.#stopLagging()
    else if (isFromCommitter) this.#extend()
  }

  /** Edits are changes that did not come through the bucket, such as those in a directory. Only heads announce them. */
  #mayHaveNewEdits({ root, edits }: Head): boolean {
    const { state, remote: mergedStates } = this.#folder.state
    // An older potluck does not count its edits.
    const mayHaveMore = edits === undefined || edits > editsIn(state.vector)
    return mayHaveMore && !mergedStates.has(root)
  }

  /** The heads whose authors a fetch should ask first. */
  likelySources(heads: readonly Head[]): readonly Head[] {
    const committer = heads.find(({ peer }) => peer === this.#forwarded?.peer)
    if (!committer) return heads

    // A member without a directory for the folder probably lags like this one, and has nothing new.
    const hasDirectory = ({ keeps }: Head): boolean => keeps !== 'nothing'
    return heads.filter((head) => head === committer || hasDirectory(head))
  }

  /** Merges the writes that this member has forwarded, if it can. Throws only if it is aborted. */
  async end(signal: AbortSignal | undefined): Promise<void> {
    const { clock, log } = this.#deps

    if (this.#forwarded) {
      const merging = withDeadline(clock, lagTimes.mergeMs, 'merging', this.#forwarded.merge)
      this.#merging = merging.catch(logged(log, 'merge the latest writes to a bucket'))
      this.#forwarded = undefined
      this.#stopLagging()
    }

    if (this.#merging) await abortable(this.#merging, signal)
  }

  /** Limits a worker to one step in each period of a series. */
  pacing(worker: Worker): Worker {
    const { clock } = this.#deps
    // The period in which the worker last asked to run. Undefined if the folder was not lagging then.
    let lastPeriod: number | undefined

    return {
      name: worker.name,
      status: () => worker.status(),
      onWork: (wake) => {
        this.#wakes.push(wake)
        worker.onWork?.(wake)
      },
      step: (signal) => {
        const period = this.#currentPeriod()
        const delayMs = this.#lagEndMs - clock.monotonicMs()

        const isLagging = delayMs > 0 && !this.#hasUnpinnedChanges()
        if (!isLagging) {
          lastPeriod = undefined
          return worker.step(signal)
        }

        // While the folder lags, the worker runs only when a new period has begun.
        const isNewPeriod = lastPeriod !== undefined && period !== lastPeriod
        lastPeriod = period
        return isNewPeriod ? worker.step(signal) : Promise.resolve({ next: 'later', delayMs })
      },
    }
  }

  /** A number that grows by one every `periodMs`. */
  #currentPeriod(): number {
    return Math.floor((this.#deps.clock.nowMs() - this.#offsetMs) / lagTimes.periodMs)
  }

  #hasUnpinnedChanges(): boolean {
    return this.#folder.state.authored > this.#authoredWhenPinned
  }

  #extend(): void {
    this.#offsetMs = offsetOf(this.#folder)
    this.#lagEndMs = this.#deps.clock.monotonicMs() + lagTimes.quietMs + this.#offsetMs
  }

  #stopLagging(): void {
    this.#lagEndMs = Number.NEGATIVE_INFINITY
    for (const wake of this.#wakes) wake()
  }
}

/** If there are many members, they spread their merges evenly over a window of time, in the order of their peer IDs. */
function offsetOf({ others, self }: Folder): number {
  if (!isCrowd(others.length)) return 0

  const windowMs = mergeWindowMs(others.length)
  const membersBefore = others.filter(({ peer }) => peer < self).length
  return (windowMs * membersBefore) / others.length
}
