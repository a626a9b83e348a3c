// Caches the last search for a folder's lost files (lost-files.ts). A result is reused briefly while nothing changes.
// The result of a slow search is reused for longer, even after a change, so that searching takes about 5% of the time.
import type { LostFiles } from '../../../api/pins.ts'
import { groupTimes } from './limits.ts'

export interface Found {
  lost: LostFiles | undefined
  /**
   * The result may be stale: the folder or its groups have changed since, or a needed block that was missing has
   * reappeared and is in no group yet.
   */
  isOutdated: boolean
}

/** How long a result is reused while nothing changes. */
const unchangedMs = groupTimes.adoptMs

/** A search that takes longer than this counts as slow. */
const slowSearchMs = 50
/** The share of the time spent on slow searches. The result of one that took 2 seconds is reused for 40 seconds. */
const timeShare = 1 / 20

interface Search {
  /** Describes the input of the search. It changes whenever the result may change. */
  signature: string
  found: Found
  startedAtMs: number
  tookMs: number
}

export class SearchCache {
  #last: Search | undefined

  set(search: Search): void {
    // Limit the duration, so that a very slow search is not reused indefinitely.
    this.#last = { ...search, tookMs: Math.min(groupTimes.adoptMs, search.tookMs) }
  }

  /** The last result, if it is recent enough. It is marked as outdated if the signature has changed since. */
  get(signature: string, nowMs: number): Found | undefined {
    const last = this.#last
    if (!last) return undefined

    const ageMs = nowMs - last.startedAtMs
    const isSame = last.signature === signature
    if (isSame && ageMs < unchangedMs) return { ...last.found }

    const wasSlow = last.tookMs > slowSearchMs
    const isTooSoonToSearch = wasSlow && ageMs < last.tookMs / timeShare
    if (!isTooSoonToSearch) return undefined

    return { ...last.found, isOutdated: last.found.isOutdated || !isSame }
  }
}
