// The copies of a folder's newest state while its groups cannot show them. An append voids the proofs of a group for about a
// second, although an acknowledged commit is on a majority: its stagers have the new blocks, and the holders still have the rest.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { type Parts, spreadOf } from '../safety/tolerance.ts'
import { groupTimes } from './limits.ts'

export class RecentCopies {
  readonly #clock: Clock
  #last: { root: CID; parts: Parts; atMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `root`: of the state's map, which the daily expiry of versions seldom changes. Of two findings on one, the better one stays. */
  note(root: CID, parts: Parts): void {
    if (spreadOf(this.of(root) ?? []) > spreadOf(parts)) return
    const distinct = new Map(parts.map((machines) => [machines.toSorted().join(), machines]))
    this.#last = { root, parts: [...distinct.values()], atMs: this.#clock.monotonicMs() }
  }

  of(root: CID | undefined): Parts | undefined {
    const last = this.#last
    const isRecent = last && this.#clock.monotonicMs() - last.atMs < groupTimes.recentCopiesMs
    return isRecent && last.root.equals(root) ? last.parts : undefined
  }

  forget(): void {
    this.#last = undefined
  }
}
