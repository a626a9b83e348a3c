// Decides whether the members that did not answer a read (the *silent* ones) could have a record that all the others
// lack. If so, "not found" would be a guess, and the read fails instead. Keys are divided into *partitions*, and the
// *owners* of a partition are the members that should store its records.

import * as quorumAdvice from '../../advice/quorum.ts'
import type { Log } from '../../base/log.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { partitionCount } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { PartitionCoverage } from './coverage.ts'
import { ExistenceUnknown, RecordsError } from './errors.ts'
import type { Formation } from './formation.ts'
import { type Circumstances, mayHide } from './may-hide.ts'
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

interface Question {
  /** What cannot be known, as the start of the error message. */
  unknown: string
  /** Set for a read of one key. */
  partition?: number
  /** The key, or the prefix of a listing. */
  prefix?: string
}

/**
 * Matches keys that contain the random ID of a folder or of its groups: `group/ID`, and `folder-KIND/ID` for any kind
 * but `ended`.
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
  doubt(attendance: Attendance, question: Question): Error | undefined {
    const { membership, coverage, formation, labels, log } = this.#deps

    // `shortfall` is a message that is set while this member has met fewer members than it expects. Those that it has
    // not met may have any record.
    const { shortfall } = formation
    if (shortfall && !this.#isAboutLocalFolder(question)) return inconclusiveError(question, shortfall)

    const { silent, established } = attendance
    if (silent.length === 0) return undefined

    const canRelyOnOwnReplica = coverage.hasAll && !silent.includes(membership.self)
    if (canRelyOnOwnReplica) return undefined

    const hasNoUsefulAnswer = established.length === 0
    const isInconclusive = hasNoUsefulAnswer || this.#isHiding(attendance, question.partition)
    if (!isInconclusive) return undefined

    const cause = `${labels.list(silent)} did not answer`
    log.debug(`a read of records is inconclusive: ${cause}`)
    return inconclusiveError(question, advise`${cause}; ${quorumAdvice.awaitOrForget}`)
  }

  /** True for a read of one folder's records while this member knows no other. That folder exists only here. */
  #isAboutLocalFolder({ prefix = '' }: Question): boolean {
    return prefixOfOneFolder.test(prefix) && this.#deps.membership.members().length === 1
  }

  /** True if the silent members may hide a record in this partition, or in any if `partition` is undefined. */
  #isHiding({ silent, empty }: Attendance, partition: number | undefined): boolean {
    const { membership, rings, coverage } = this.#deps
    const { copies } = rings
    const asleep = silent.filter((peer) => isAsleep(membership, peer))
    const mayLackCopy = empty.length > 0 || coverage.hasLostMember
    const circumstances: Circumstances = {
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

/** A read of one key gets its own class of error, which says that the key may or may not exist. */
function inconclusiveError({ unknown, partition }: Question, why: Sentence): Error {
  const ErrorClass = partition === undefined ? RecordsError : ExistenceUnknown
  return new ErrorClass('QUORUM_UNAVAILABLE', advise`${unknown}: ${why}`, { retryable: true })
}
