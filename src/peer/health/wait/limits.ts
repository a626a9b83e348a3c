// How often `wait` checks, and how long it tolerates each obstacle. An obstacle that outlasts its time makes `wait`
// fail.
import type { WaitReason } from '../../../api/wait.ts'

export const waitLimits = {
  /** Delay between checks. Most waits end within a second, and checking copies costs a request to each coordinator. */
  poll: { firstMs: 10, mostMs: 200 },
  /** How long to wait for a change's first copy. It allows for another machine having to take over the replication. */
  firstCopyMs: 15_000,
  /** After this time, a machine that has a connection but has found no other member assumes that it is the only one. */
  aloneMs: 5_000,
  /** Unfinished pins that are checked at a time. */
  pinsAtOnce: 16,
  /** The most paths of lost files that a reason lists. */
  pathsNamed: 5,
  /** The most reasons that an error lists, since a cluster may have a million pins. */
  reasonsMax: 20,
} as const

/** Work is in progress, so `wait` never gives up. */
const working = Number.POSITIVE_INFINITY
/** Only the user can remove the obstacle. */
const final = 0
/** Longer than the first retry of a write, and than a restarted member takes to connect. */
const brief = 3_000
/** Longer than a worker's retry and the detection of a failed member. */
const long = 15_000

/** For each kind of reason to wait, how long it may stay unchanged before `wait` gives up. */
export const patienceMs: Record<WaitReason['kind'], number> = {
  asking: working,
  merging: working,
  scanning: working,
  writing: working,
  copying: working,
  unfinished: working,
  abandoned: final,
  paused: final,
  revoked: final,
  unshareable: final,
  localChanges: final,
  held: final,
  excluded: brief,
  directory: brief,
  unwritten: brief,
  staged: brief,
  full: brief,
  unmerged: brief,
  away: brief,
  room: brief,
  lost: brief,
  joining: long,
  unreached: long,
  voting: long,
  failed: long,
  foreign: long,
  arriving: long,
  changing: long,
  failing: long,
  // A member that returns after a change of the members needs half a minute to exchange its records.
  untracked: 3 * long,
  // These need longer, because their progress figures change only when a whole group or batch is done.
  deselecting: 4 * long,
  holding: 4 * long,
}
