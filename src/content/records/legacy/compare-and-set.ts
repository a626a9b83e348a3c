// Used only while some member runs potluck 0.1.0. Otherwise see ../strict/compare-and-set.ts.
//
// Compare-and-set: of several callers that saw the same version, at most one writes. The owners of each key agree on
// its next write, following "CASPaxos: Replicated State Machines without logs" (Rystsov, 2018). A proposer gets a
// majority to promise to accept nothing below its ballot. Their answers show the current version and any earlier write
// that may have been chosen. The proposer completes that write first, and only then asks a majority to accept its own.
// Any two majorities share an owner, so of two proposers one sees the other or is outbid.
//
// An accepted write becomes part of the record only when `coordinator.write` stores it. Any proposer can do that, even
// again, since the write keeps its ID. The guarantee holds only while the ring, which assigns keys to owners, does not
// change. Plain writes bypass this protocol and create siblings (concurrent values).
import { type Clock, sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import type { Membership } from '../../../core/ports.ts'
import type { Asked, Outcome, QuorumCoordinator } from '../coordinator.ts'
import { decodeSet, decodeWrite } from '../encoding.ts'
import { RecordsError, shownKey } from '../errors.ts'
import { recordLimits, recordTimes } from '../limits.ts'
import type { Answer } from '../messages.ts'
import type { RecordsClient } from '../peers.ts'
import { mismatch } from '../results.ts'
import type { Rings } from '../rings.ts'
import type { Rules } from '../rules.ts'
import type { Verifier } from '../verifier.ts'
import {
  emptySet,
  knows,
  matches,
  type SiblingSet,
  sameVersion,
  type Version,
  versionOf,
  type Write,
} from '../version.ts'
import { type Ballot, highestAccepted } from './ballot.ts'
import { collectVotes } from './votes.ts'

export interface CompareAndSetDeps {
  membership: Membership
  rings: Rings
  peers: RecordsClient
  verifier: Verifier
  rules: Rules
  clock: Clock
  random: Random
  coordinator: QuorumCoordinator
}

export interface CompareAndSetRequest {
  key: string
  /** Signs the write on top of a version. */
  sign: (seen: Version) => Promise<Write>
  expected: Version
  /** The request's options, such as its signal and the number of answers that it requires. */
  asked: Asked
}

/**
 * Writes if the key has the expected version. Throws VERSION_MISMATCH, or QUORUM_UNAVAILABLE, after which the write may
 * still happen.
 */
export async function compareAndSet(deps: CompareAndSetDeps, request: CompareAndSetRequest): Promise<Outcome> {
  const { key, sign, asked } = request
  // The caller's write is signed once, and keeps its ID in all attempts.
  let ownWrite: Write | undefined
  let round = 0

  for (let attempt = 0; attempt < recordLimits.ballotsMax; attempt++) {
    if (attempt > 0) await sleep(deps.clock, recordTimes.ballotWaitMs * attempt * deps.random.unit(), asked.signal)

    // First round: collect promises.
    const ballot: Ballot = [round + 1, deps.membership.self]
    const prepared = await collectVotes(deps, key, { type: 'prepare', key, ballot }, asked)
    round = Math.max(round + 1, prepared.rivalRound)
    if (!prepared.isWon) continue

    const set = mergedSet(deps, key, prepared.answers)
    const unfinishedWrite = findUnfinishedWrite(deps, set, prepared.answers)
    // Another proposer may have completed this caller's write already. Storing it again yields the outcome.
    if (ownWrite && knows(set, ownWrite.id)) return await deps.coordinator.write(ownWrite, asked)

    // An unfinished write comes first. If it is another caller's, this caller's write waits for the next attempt.
    let write = unfinishedWrite
    if (!write) {
      requireExpected(request, set, ownWrite)
      ownWrite ??= await sign(versionOf(set))
      write = ownWrite
    }

    // Second round: ask the owners to accept the write.
    const accepted = await collectVotes(deps, key, { type: 'accept', key, ballot, write: write.bytes }, asked)
    round = Math.max(round, accepted.rivalRound)
    if (!accepted.isWon) continue

    const outcome = await deps.coordinator.write(write, asked)
    if (write.id === ownWrite?.id) return outcome
  }

  throw tooManyWriters(key)
}

/** Throws unless the key's current values (`set`) allow the caller's write. */
function requireExpected({ key, expected }: CompareAndSetRequest, set: SiblingSet, ownWrite: Write | undefined): void {
  if (!matches(set, expected)) throw mismatch(key, set)

  // If the caller expects no value, the key also matches after others have written and deleted it. A write that was
  // signed before that would not replace the deletion, so give up.
  const isOwnWriteOutdated = ownWrite !== undefined && !sameVersion(ownWrite.context, versionOf(set))
  if (isOwnWriteOutdated) throw tooManyWriters(key)
}

function tooManyWriters(key: string): RecordsError {
  return new RecordsError(
    'QUORUM_UNAVAILABLE',
    `too many writers are changing '${shownKey(key)}' at the same time, and this write may or may not have happened; read the value, and try again`,
    { retryable: true },
  )
}

function mergedSet({ rules, verifier }: CompareAndSetDeps, key: string, answers: readonly Answer[]): SiblingSet {
  let merged = emptySet
  for (const answer of answers) {
    if (answer.type !== 'promised' || !answer.set) continue

    const set = decodeSet(key, answer.set)
    for (const { write } of set.siblings) {
      if (!knows(merged, write.id)) verifier.check(write)
    }
    merged = rules.merge(merged, set)
  }
  return merged
}

/** A write that may have been chosen and is not in the record yet. */
function findUnfinishedWrite(
  { verifier }: CompareAndSetDeps,
  set: SiblingSet,
  answers: readonly Answer[],
): Write | undefined {
  const promises = answers.filter((answer) => answer.type === 'promised')
  const highest = highestAccepted(promises.map(({ accepted }) => accepted ?? undefined))
  if (!highest) return undefined

  // An owner drops the accepted write, and keeps only its ballot, once the write is in the record.
  const [, encodedWrite] = highest
  if (!encodedWrite) return undefined

  const write = decodeWrite(encodedWrite)
  if (knows(set, write.id)) return undefined
  verifier.check(write)
  return write
}
