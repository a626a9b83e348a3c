// Decides when to poll a folder's heads, in case a notification was missed. A *listing* reads all heads, and a *sample*
// reads one.
import type { PeerId } from '../../core/peer.ts'
import { folderLimits } from '../limits.ts'
import { isCrowd, listingIntervalMs } from './crowd.ts'
import { isAway } from './head-status.ts'
import type { Deps, Folder } from './subscriber-deps.ts'

export class PollSchedule {
  readonly #deps: Deps
  readonly #folder: Folder
  #isListingRequested = false
  /** The time of the last listing or sample. */
  #polledAtMs = Number.NEGATIVE_INFINITY
  #listedAtMs = Number.NEGATIVE_INFINITY
  /**
   * The count of membership events (`Activity.parentEvents`) at the start of the last listing that reached all online
   * members. A notification can have been missed only if the count has changed since.
   */
  #listedEvents: number | undefined

  constructor(deps: Deps, folder: Folder) {
    this.#deps = deps
    this.#folder = folder
  }

  requestListing(): void {
    this.#isListingRequested = true
  }

  /** The poll that is due now, if any. `isCalm` is false while some machine seems to be behind. */
  duePoll(isCalm: () => boolean): 'listing' | 'sample' | undefined {
    const { activity, others, mayLag } = this.#folder
    const nowMs = this.#deps.clock.monotonicMs()
    const sinceMs = nowMs - this.#polledAtMs
    if (this.#isListingRequested) return 'listing'
    if (!isCalm()) return sinceMs >= folderLimits.retryMs ? 'listing' : undefined

    const mayHaveMissed = !activity || activity.parentEvents !== this.#listedEvents
    if (!mayHaveMissed || sinceMs < folderLimits.headsEveryMs) return undefined

    // Among many machines a full listing is costly, so a folder that may lag only samples between listings.
    const hasListedLately = nowMs - this.#listedAtMs < listingIntervalMs(others.length)
    const isSampleEnough = mayLag && isCrowd(others.length) && hasListedLately
    return isSampleEnough ? 'sample' : 'listing'
  }

  /** The time until the next regular poll. If that is overdue, a whole interval. */
  msUntilNextPoll(): number {
    const leftMs = this.#polledAtMs + folderLimits.headsEveryMs - this.#deps.clock.monotonicMs()
    return leftMs > 0 ? leftMs : folderLimits.headsEveryMs
  }

  noteSample(): void {
    this.#polledAtMs = this.#deps.clock.monotonicMs()
  }

  noteListingStart(): void {
    this.#isListingRequested = false
  }

  noteListingEnd(): void {
    this.#polledAtMs = this.#deps.clock.monotonicMs()
    this.#listedAtMs = this.#polledAtMs
  }

  /** Notes whom a listing has missed. `events` is the count of membership events when it began. */
  noteCoverage(events: number | undefined, unreached: ReadonlySet<PeerId>): void {
    const hasReachedAllOnline = unreached.values().every((peer) => isAway(this.#deps.membership, peer))
    if (hasReachedAllOnline) this.#listedEvents = events
  }
}
