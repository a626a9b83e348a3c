// Remembers which machines have a folder's newest state while its groups lack proofs. An append invalidates a group's
// proofs for about a second, although an acknowledged commit is on a majority: the machines that acknowledged it have
// the new blocks, and the holders still have the rest. `Parts` lists, for each part of a state, the machines that have
// it. `spreadOf` measures how well the worst of those parts is replicated.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { type Parts, spreadOf } from '../safety/tolerance.ts'
import { groupTimes } from './limits.ts'

/**
 * Several states are kept: a commit is noted before it becomes current, and a status query may be about an older one.
 */
const statesMax = 16

export class RecentCopies {
  readonly #clock: Clock
  /** By root, the oldest first. */
  readonly #noted = new Map<string, { parts: Parts; atMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Records which machines have each part of a state. `root` is the root of the state's map, which the daily expiry of
   * versions seldom changes. An existing entry with more copies is kept.
   */
  note(root: CID, parts: Parts): void {
    if (spreadOf(this.of(root) ?? []) > spreadOf(parts)) return

    const distinct = new Map(parts.map((machines) => [machines.toSorted().join(), machines]))
    this.#noted.set(root.toString(), { parts: [...distinct.values()], atMs: this.#clock.monotonicMs() })

    if (this.#noted.size > statesMax) {
      const [oldest] = this.#noted.keys()
      this.#noted.delete(oldest!)
    }
  }

  of(root: CID | undefined): Parts | undefined {
    const noted = root && this.#noted.get(root.toString())
    if (!noted) return undefined

    const ageMs = this.#clock.monotonicMs() - noted.atMs
    return ageMs < groupTimes.recentCopiesMs ? noted.parts : undefined
  }

  forget(): void {
    this.#noted.clear()
  }
}
