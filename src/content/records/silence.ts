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
  /** The number of members that a write goes to. */
  copies: number
  silent: ReadonlySet<PeerId>
  /** The silent members that are often off and have no vote. Writes do not rely on them, so they are not counted. */
  asleep: ReadonlySet<PeerId>
  /** The members that answered, but have no records yet. */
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

  const silentAwakeCount = silent.size - asleep.size
  if (silentAwakeCount < certainCopiesOf({ copies, mayLackCopy })) return false

  // An empty member has answered, but would lack the record in any case, so its answer proves nothing.
  const awakeOwners = owners.filter((peer) => !asleep.has(peer))
  const witnesses = answeringOwners.filter((peer) => !empty.has(peer))
  return witnesses.length < majorityOf(awakeOwners.length)
}

/**
 * The number of copies that every record is assumed to have: one fewer if a copy may be lost, but not down to one.
 * Otherwise a single dead machine would make all listings fail while it is being replaced, because its new replacement
 * looks like a member that has lost its disk.
 */
function certainCopiesOf({ copies, mayLackCopy }: Pick<Circumstances, 'copies' | 'mayLackCopy'>): number {
  return mayLackCopy && copies > 2 ? copies - 1 : copies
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
const prefixOfOneFolder = /^(group|folder-(?!ended)\w+)\/./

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
   * The error for a read of one partition, or of all, if it is inconclusive. A member that owns every record relies on
   * its replica, so that a small cluster works offline.
   */
  doubt(attendance: Attendance, { unknown: whatIsUnknown, partition, prefix = '' }: Question): Error | undefined {
    const { membership, coverage, formation, labels, log } = this.#deps
    const ErrorClass = partition === undefined ? RecordsError : ExistenceUnknown
    const errorFor = (why: string) =>
      new ErrorClass('QUORUM_UNAVAILABLE', `${whatIsUnknown}: ${why}`, { retryable: true })

    // `shortfall` is a message that is set while this member has met fewer members than it expects. The others may have
    // any record. The exception is a folder's records while this member knows no other: that folder exists only here.
    const { shortfall } = formation
    if (shortfall) {
      const isFolderOnlyHere = prefixOfOneFolder.test(prefix) && membership.members().length === 1
      if (!isFolderOnlyHere) return errorFor(shortfall)
    }

    const { silent, established } = attendance
    if (silent.length === 0) return undefined

    const canRelyOnOwnReplica = coverage.hasAll && !silent.includes(membership.self)
    if (canRelyOnOwnReplica) return undefined
    if (established.length > 0 && !this.#isHiding(attendance, partition)) return undefined

    const cause = `${labels.list(silent)} did not answer`
    log.debug(`a read of records is inconclusive: ${cause}`)
    return errorFor(`${cause}; ${quorumAdvice.awaitOrForget}`)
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

    // A ring assigns the partitions to owners. After members have joined or left, records may remain with the owners of
    // `rings.earlier`, so a partition can have several groups of owners.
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
