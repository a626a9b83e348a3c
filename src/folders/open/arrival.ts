// Holds back the first scan of a newly opened folder until its shared state has arrived. The scan needs that state to know what
// to ignore, and which existing files are merely out of date.
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { Worker } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import type { FolderRecords } from '../registry/records.ts'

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

  /** Called after each attempt to merge all announced states; `isExpected` if there are any. True if the wait is over. */
  afterRound({ hasState, isExpected }: { hasState: boolean; isExpected: boolean }): boolean {
    if (hasState || (!isExpected && this.#waitedMs >= times.folderFirstStateMs)) this.complete()
    return this.#isComplete
  }

  /** Keeps a worker of the disk idle during a normal wait. After that it runs, finds no rules and pauses the folder. */
  delaying(worker: Worker): Worker {
    return {
      name: worker.name,
      status: () => worker.status(),
      onWork: (wake) => {
        this.#waiting.push(wake)
        worker.onWork?.(wake)
      },
      step: async (signal) => {
        const delayMs = times.folderArrivalMs - this.#waitedMs
        return this.#isComplete || delayMs <= 0 ? await worker.step(signal) : { next: 'later', delayMs }
      },
    }
  }

  /** The present machines that have shared a directory with entries, while their first head may still be on its way. */
  async awaited(
    { records, membership }: { records: FolderRecords; membership: Membership },
    name: string,
    signal: AbortSignal,
  ): Promise<PeerId[]> {
    if (this.#waitedMs >= folderLimits.firstHeadMs) return []
    const known = await records.get(name, { signal }).catch(() => void signal.throwIfAborted())
    if (!known?.origin?.hasEntries || known.authors.includes(membership.self)) return []
    return known.authors.filter((peer) => membership.member(peer)?.liveness === 'alive')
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
 * Existing files must not be compared with half a file list. Only the machine that shared the folder is waited for, and it waits
 * for nobody, so two machines never wait for each other.
 */
export async function untilListed(
  { records, membership, clock }: { records: FolderRecords; membership: Membership; clock: Clock },
  folder: Listing,
  { signal = new AbortController().signal }: Abortable,
): Promise<void> {
  const unlessAborted = (): undefined => void signal.throwIfAborted()
  const { authors = [], origin } = (await records.get(folder.options.name, { signal }).catch(unlessAborted)) ?? {}
  const isHere = (peer: PeerId): boolean => membership.member(peer)?.liveness === 'alive'
  // There is no head before the first files have been read, and none at all if they are ignored.
  const untilMs = clock.monotonicMs() + (origin?.hasEntries ? folderLimits.firstHeadMs : 0)
  for (;;) {
    const gaps = await folder.mergeHeads(signal).catch(unlessAborted)
    const isUnheard = folder.state.root === '' && clock.monotonicMs() < untilMs && authors.some(isHere)
    const isScanning = gaps?.scanning.some((peer) => authors.includes(peer))
    if (authors.includes(folder.self) || !(isUnheard || isScanning)) return
    await sleep(clock, times.folderBusyMs, signal)
  }
}
