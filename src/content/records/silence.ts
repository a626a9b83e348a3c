// Decides whether the members that did not answer a read (the *silent* ones) could have a record that all the others
// lack. If so, "not found" would be a guess, and the read fails instead. Keys are divided into *partitions*, and the
// *owners* of a partition are the members that should store its records.

import * as quorumAdvice from '../../advice/quorum.ts'
import type { Log } from '../../base/log.ts'
import { partitionCount } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { PartitionCoverage } from './coverage.ts'
import { ExistenceUnknown, RecordsError } from './errors.ts'
import type { Formation } from './formation.ts'
import { majorityOf } from './quorum.ts'
import type { Rings } from './rings.ts'
import { isAsleep, type MachineLabels } from './strict/voting.ts'

export interface Attendance {
  /** The members that store records and did not answer. */
  silent: readonly PeerId[]
  /** The members that answered, except those that are still receiving their first records. */
  established: readonly PeerId[]
  /** The other members that answered. Each has just joined, or has lost its disk. */
  empty: readonly PeerId[]
}

interface Circumstances {
  copies: number
  silent: ReadonlySet<PeerId>
  /** The silent members that are often off and have no vote. Writes do not rely on them. */
  asleep: ReadonlySet<PeerId>
  empty: ReadonlySet<PeerId>
  /** True if a copy of some records may have been lost, and not replaced yet. */
  mayLackCopy: boolean
}

/**
 * True if a record of these owners may be on silent members only. That is so if no owner answers. Otherwise it takes
 * two things:
 * 1. Enough members are silent to have every copy. A write goes to `copies` members, with stand-ins for absent owners,
 *    so with three copies, two silent members cannot hide it.
 * 2. No majority of the owners can testify that the record does not exist. If two of three owners answer, and both
 *    have their records, one of them would have it.
 *
 * Pure.
 */
export function mayHide(
  owners: readonly PeerId[],
  { copies, silent, asleep, empty, mayLackCopy }: Circumstances,
): boolean {
  const answeringOwners = owners.filter((peer) => !silent.has(peer))
  if (answeringOwners.length === 0) return owners.length > 0

  // If a copy may be lost, count on one fewer, but only with more than two copies. A new member looks like one that has
  // lost its disk, and replacing a single dead machine must not stop all listings.
  const certainCopies = mayLackCopy && copies > 2 ? copies - 1 : copies
  // `asleep` is a subset of `silent`. Its members count in neither test, because writes do not rely on them.
  const silentAwakeCount = silent.size - asleep.size
  if (silentAwakeCount < certainCopies) return false

  // An empty member has answered, but would lack the record in any case, so its answer proves nothing.
  const awakeOwners = owners.filter((peer) => !asleep.has(peer))
  const witnesses = answeringOwners.filter((peer) => !empty.has(peer))
  return witnesses.length < majorityOf(awakeOwners.length)
}

interface Question {
  /** What cannot be known, as the start of the error message. */
  unknown: string
  /** Set for a read of one key. */
  partition?: number
  /** The key, or the prefix of a listing. */
  prefix?: string
}

/**
 * Matches the key prefixes that select records by the random ID of a folder or of its groups: `group/ID`, and
 * `folder-KIND/ID` for any kind but `ended`.
 */
const ofOneFolder = /^(group|folder-(?!ended)\w+)\/./

interface SilenceDeps {
  membership: Membership
  rings: Rings
  coverage: PartitionCoverage
  formation: Formation
  labels: MachineLabels
  log: Log
}

export class SilenceJudge {
  readonly #deps: SilenceDeps
  /** The last verdict on all partitions. It takes milliseconds, and holds for as long as the same members are away. */
  #lastVerdict = { situation: '', isHiding: false }

  constructor(deps: SilenceDeps) {
    this.#deps = deps
  }

  /**
   * The error for a read of one partition, or of all, if it is inconclusive. `unknown` says what cannot be known. A
   * member that owns every record relies on its replica, so that a small cluster works offline.
   */
  doubt(attendance: Attendance, { unknown, partition, prefix = '' }: Question): Error | undefined {
    const { membership, coverage, formation, labels, log } = this.#deps
    const ErrorClass = partition === undefined ? RecordsError : ExistenceUnknown

    // Members that this one has not heard of yet may have any record, except of a folder that has never left here.
    const { shortfall } = formation
    const isOwnFolder = (): boolean => ofOneFolder.test(prefix) && membership.members().length === 1
    if (shortfall && !isOwnFolder())
      return new ErrorClass('QUORUM_UNAVAILABLE', `${unknown}: ${shortfall}`, { retryable: true })

    const { silent, established } = attendance
    if (silent.length === 0) return undefined

    const canRelyOnOwnReplica = coverage.hasAll && !silent.includes(membership.self)
    if (canRelyOnOwnReplica) return undefined
    if (established.length > 0 && !this.#isHiding(attendance, partition)) return undefined

    const cause = `${labels.list(silent)} did not answer`
    log.debug(`a read of records is inconclusive: ${cause}`)
    return new ErrorClass('QUORUM_UNAVAILABLE', `${unknown}: ${cause}; ${quorumAdvice.awaitOrForget}`, {
      retryable: true,
    })
  }

  /** True if the silent members may hide a record in this partition, or in any if `partition` is undefined. */
  #isHiding({ silent, empty }: Attendance, partition: number | undefined): boolean {
    const { membership, rings, coverage } = this.#deps
    const { copies } = rings
    const asleep = silent.filter((peer) => isAsleep(membership, peer))
    const mayLackCopy = empty.length > 0 || coverage.hasLostMember
    const circumstances = {
      copies,
      silent: new Set(silent),
      asleep: new Set(asleep),
      empty: new Set(empty),
      mayLackCopy,
    }
    const hides = (at: number): boolean => rings.groups(at).some((owners) => mayHide(owners, circumstances))
    if (partition !== undefined) return hides(partition)

    // The usual case needs no look at each partition: all of them have more owners than there are silent members.
    const isSteady = rings.earlier.length === 0 && !mayLackCopy
    if (isSteady && silent.length < Math.min(copies, rings.owners(0).length)) return false

    const epochs = [rings.view, ...rings.earlier].map(({ epoch }) => epoch)
    const situation = JSON.stringify([epochs, copies, silent, asleep, empty.toSorted(), mayLackCopy])
    if (situation !== this.#lastVerdict.situation)
      this.#lastVerdict = { situation, isHiding: Array(partitionCount).keys().some(hides) }
    return this.#lastVerdict.isHiding
  }
}
