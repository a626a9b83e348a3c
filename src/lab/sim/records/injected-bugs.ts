// Deliberate bugs, injected one at a time to verify that the checkers detect them. Most replace a replication rule of
// the records, which production code never does.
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
  'local-context',
] as const
export type RecordBug = (typeof recordBugs)[number]

/** Returns faulty rules, or undefined if the bug is not in the rules. */
export function rulesWithBug(bug: RecordBug | undefined): ReplaceRules | undefined {
  switch (bug) {
    // Of concurrent writes, only the one with the latest timestamp is kept, as if clocks were reliable.
    case 'wall-clock-wins':
      return (real) => ({
        ...real,
        merge: (a, b) => latest(real.merge(a, b)),
        issue: (set, write, dot) => latest(real.issue(set, write, dot)),
      })
    // Only current owners are contacted, and former owners delete their copies before the new ones confirm them.
    case 'no-overlap':
      return (real) => ({ ...real, groups: (present) => [present], confirmers: () => [] })
    // Each key has its own write counter, so a dot can be reused once the key has been deleted from the table.
    case 'dots-per-key':
      return (real) => ({ ...real, nextDot: ({ store, set }) => ({ store, count: (set.seen.get(store) ?? 0) + 1 }) })
    case 'minority-votes':
      return (real) => ({ ...real, votesNeeded: () => 1 })
    // The other bugs are injected into the disks, the admission or the clients' writes.
    default:
      return undefined
  }
}

/**
 * With the bug `two-proofs`, returns an admission that rejects a member that sends more than two proofs. Members send
 * one proof for each secret that is still valid.
 */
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
