// Holds back the first scan of a newly opened folder until its shared state has arrived. The scan needs that state to
// know what to ignore, and which existing files are merely out of date. A *head* announces a machine's state. The
// `authors` of a folder's definition are the machines that shared it.
//
// Three limits apply, from the shortest to the longest:
// - `firstStateMs`: if no machine has announced a state by then, the folder counts as empty.
// - `arrivalMs`: if an announced state has not arrived by then, the folder shows as paused.
// - `firstHeadMs`: an author that shared a non-empty directory is expected to announce its first state by then.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { Worker } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import type { FolderRecords } from '../registry/records.ts'

/** Handles a failed lookup as one that found nothing, unless the caller has aborted. */
function unlessAborted(signal: AbortSignal): () => undefined {
  return () => {
    signal.throwIfAborted()
    return undefined
  }
}

export class Arrival {
  readonly #clock: Clock
  readonly #sinceMs: number
  readonly #waiting: (() => void)[] = []
  #isComplete: boolean

  constructor(clock: Clock, isComplete: boolean) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
    this.#isComplete = isComplete
  }

  get isComplete(): boolean {
    return this.#isComplete
  }

  complete(): void {
    this.#isComplete = true
    for (const wake of this.#waiting.splice(0)) wake()
  }

  /**
   * Called after each attempt to merge the states that other machines have announced. `isExpected` says that at least
   * one state is announced. Returns true if the wait is over.
   */
  afterRound({ hasState, isExpected }: { hasState: boolean; isExpected: boolean }): boolean {
    if (hasState || this.#countsAsEmpty(isExpected)) this.complete()
    return this.#isComplete
  }

  #countsAsEmpty(isExpected: boolean): boolean {
    return !isExpected && this.#waitedMs >= folderLimits.firstStateMs
  }

  /**
   * Delays a disk worker until the state arrives. After `arrivalMs` it runs anyway, finds no ignore rules and pauses
   * the folder.
   */
  delaying(worker: Worker): Worker {
    return {
      name: worker.name,
      status: () => worker.status(),
      onWork: (wake) => {
        this.#waiting.push(wake)
        worker.onWork?.(wake)
      },
      step: async (signal) => {
        const delayMs = folderLimits.arrivalMs - this.#waitedMs
        return this.#isComplete || delayMs <= 0 ? await worker.step(signal) : { next: 'later', delayMs }
      },
    }
  }

  /** Delays a scan that the user has asked for, as long as `delaying` delays a worker. */
  async wait({ signal }: Abortable): Promise<void> {
    const delayMs = folderLimits.arrivalMs - this.#waitedMs
    if (this.#isComplete || delayMs <= 0) return

    const arrived = () => new Promise<void>((resolve) => this.#waiting.push(resolve))
    // Ignore a timeout. The scan then reports what it is waiting for.
    await withDeadline(this.#clock, delayMs, 'the file list', arrived, { signal }).catch(() => signal?.throwIfAborted())
  }

  /** The online machines that shared this folder from a non-empty directory, if their first head is still expected. */
  async awaited(
    { records, membership }: { records: FolderRecords; membership: Membership },
    name: string,
    signal: AbortSignal,
  ): Promise<PeerId[]> {
    if (this.#waitedMs >= folderLimits.firstHeadMs) return []

    const definition = await records.get(name, { signal }).catch(unlessAborted(signal))
    if (!definition?.origin?.hasEntries || definition.authors.includes(membership.self)) return []
    return definition.authors.filter((peer) => membership.member(peer)?.liveness === 'alive')
  }

  get #waitedMs(): number {
    return this.#clock.monotonicMs() - this.#sinceMs
  }
}

interface Listing {
  readonly self: PeerId
  readonly options: { name: string }
  readonly state: { root: string }
  mergeHeads(signal: AbortSignal): Promise<{ scanning: PeerId[] }>
}

/**
 * Waits until the machine that shared the folder has finished scanning, so that existing files are not compared with a
 * partial file list. That machine never waits itself, which rules out a deadlock.
 */
export async function untilListed(
  { records, membership, clock }: { records: FolderRecords; membership: Membership; clock: Clock },
  folder: Listing,
  { signal = new AbortController().signal }: Abortable,
): Promise<void> {
  const definition = await records.get(folder.options.name, { signal }).catch(unlessAborted(signal))
  const { authors = [], origin } = definition ?? {}
  const isOnline = (peer: PeerId): boolean => membership.member(peer)?.liveness === 'alive'

  // The sharing machine has no head until it has read its first files, and never has one if all are ignored.
  const untilMs = clock.monotonicMs() + (origin?.hasEntries ? folderLimits.firstHeadMs : 0)

  for (;;) {
    const merged = await folder.mergeHeads(signal).catch(unlessAborted(signal))

    const hasNoState = folder.state.root === ''
    const awaitsFirstHead = hasNoState && clock.monotonicMs() < untilMs && authors.some(isOnline)
    const isAuthorScanning = merged?.scanning.some((peer) => authors.includes(peer))

    // An author merges the heads once, but does not wait.
    if (authors.includes(folder.self)) return
    if (!awaitsFirstHead && !isAuthorScanning) return

    await sleep(clock, times.folderBusyMs, signal)
  }
}
