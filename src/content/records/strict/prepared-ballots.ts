// Voters that accept a ballot also promise its successor. The proposer remembers that promise, so that its next write
// of the same key can skip the prepare round (see compare-and-set.ts).
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import type { Membership } from '../../../core/ports.ts'
import { strictLimits } from '../limits.ts'
import type { Rings } from '../rings.ts'
import type { Rules } from '../rules.ts'
import { type SiblingSet, weightOf } from '../version.ts'
import type { Prepared } from './ballot-types.ts'
import { matchesRing, quorumOf } from './ballot-votes.ts'
import { type Ballot, type Layout, stampOf } from './layout.ts'
import { successor } from './registers.ts'
import { seemsUp } from './vote.ts'

interface PreparedDeps {
  clock: Clock
  membership: Membership
  rings: Rings
  rules: Rules
}

export class PreparedBallots {
  readonly #deps: PreparedDeps
  readonly #byKey = new Lru<string, Prepared>(strictLimits.preparedBytesMax, ({ value }) => weightOf(value))

  constructor(deps: PreparedDeps) {
    this.#deps = deps
  }

  /** Call when a majority has accepted `value` with `ballot`. */
  noteAccepted(layout: Layout, key: string, ballot: Ballot, value: SiblingSet): void {
    const atMs = this.#deps.clock.monotonicMs()
    this.#byKey.set(key, { stamp: stampOf(layout), ballot: successor(ballot), value, atMs })
  }

  /** Removes the key's prepared ballot, and returns it if it is recent, of this layout, and all voters are up. */
  take(layout: Layout, key: string, ageMostMs: number): Prepared | undefined {
    const { clock, membership, rings, rules } = this.#deps
    const prepared = this.#byKey.get(key)
    this.#byKey.delete(key)

    if (prepared?.stamp !== stampOf(layout)) return undefined
    if (clock.monotonicMs() - prepared.atMs > ageMostMs) return undefined

    const areAllUp = quorumOf(rules, layout, key).owners.every((peer) => seemsUp(membership, peer))
    return areAllUp && matchesRing(rings, layout) ? prepared : undefined
  }
}
