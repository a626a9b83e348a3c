// Bugs for the checkers to find, one at a time: rules that records are handed instead of their own. Nothing in production
// replaces any.
import { limits } from '../../../core/limits.ts'
import type { Admission } from '../../../core/ports.ts'
import type { ClusterPorts } from '../../../peer/node/cluster.ts'

type ReplaceRules = NonNullable<ClusterPorts['rules']>
type Rules = ReturnType<ReplaceRules>
type SiblingSet = ReturnType<Rules['merge']>

export const recordBugs = [
  'ack-before-fsync',
  'wall-clock-wins',
  'no-overlap',
  'dots-per-key',
  'two-proofs',
  'minority-votes',
] as const
export type RecordBug = (typeof recordBugs)[number]

/** The rules with a bug in them; undefined for a bug that is elsewhere. */
export function rulesWithBug(bug: RecordBug | undefined): ReplaceRules | undefined {
  switch (bug) {
    // Of concurrent writes the one that is latest by its author's clock stays, as if clocks told the truth.
    case 'wall-clock-wins':
      return (real) => ({
        ...real,
        merge: (a, b) => latest(real.merge(a, b)),
        issue: (set, write, dot) => latest(real.issue(set, write, dot)),
      })
    // Only the present owners are asked, and the old ones drop what they have before the new ones confirm it.
    case 'no-overlap':
      return (real) => ({ ...real, groups: (present) => [present], confirmers: () => [] })
    // Counts begin anew with every key's row, so that one may come twice when the row has gone.
    case 'dots-per-key':
      return (real) => ({ ...real, nextDot: ({ store, set }) => ({ store, count: (set.seen.get(store) ?? 0) + 1 }) })
    case 'minority-votes':
      return (real) => ({ ...real, votesNeeded: () => 1 })
    // The disks lie, not the records.
    default:
      return undefined
  }
}

/** Members prove themselves for each secret that connects; with `two-proofs` nobody takes more than that. */
export function admissionWithBug(bug: RecordBug | undefined, real: Admission): Admission {
  if (bug !== 'two-proofs') return real
  return {
    proof: (to) => real.proof(to),
    proves: (peer, proof) => proof.byteLength <= 2 * limits.proofBytes && real.proves(peer, proof),
  }
}

function latest(set: SiblingSet): SiblingSet {
  return { ...set, siblings: set.siblings.toSorted((a, b) => b.write.atMs - a.write.atMs).slice(0, 1) }
}
