// The copies of a folder's newest state while its groups cannot show them. An append voids the proofs of a group for about a
// second, although an acknowledged commit is on a majority: its stagers have the new blocks, and the holders still have the rest.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { type Parts, spreadOf } from '../safety/tolerance.ts'
import { groupTimes } from './limits.ts'

/** A commit is noted before it becomes the state, and a status may be asked of a state that later commits replace. */
const statesMax = 16

export class RecentCopies {
  readonly #clock: Clock
  /** By root, the oldest first. */
  readonly #noted = new Map<string, { parts: Parts; atMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `root`: of the state's map, which the daily expiry of versions seldom changes. Of two findings on one, the better one stays. */
  note(root: CID, parts: Parts): void {
    if (spreadOf(this.of(root) ?? []) > spreadOf(parts)) return
    const distinct = new Map(parts.map((machines) => [machines.toSorted().join(), machines]))
    this.#noted.set(root.toString(), { parts: [...distinct.values()], atMs: this.#clock.monotonicMs() })
    if (this.#noted.size > statesMax) this.#noted.delete(this.#noted.keys().next().value!)
  }

  of(root: CID | undefined): Parts | undefined {
    const noted = root && this.#noted.get(root.toString())
    return noted && this.#clock.monotonicMs() - noted.atMs < groupTimes.recentCopiesMs ? noted.parts : undefined
  }

  forget(): void {
    this.#noted.clear()
  }
}
