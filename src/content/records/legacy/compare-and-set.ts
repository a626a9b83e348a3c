// Used only while some member runs potluck 0.1.0, which has no layouts; otherwise see ../strict/compare-and-set.ts.
//
// Compare-and-set: of several callers that saw the same version, at most one writes. The owners of each key agree on
// its next write, following "CASPaxos: Replicated State Machines without logs" (Rystsov, 2018). A proposer gets a
// majority to promise to accept nothing below its ballot. Their answers show the current version and any earlier write
// that may have been chosen. The proposer completes that write first, and only then asks a majority to accept its own.
// Any two majorities share an owner, so of two proposers one sees the other or is outbid.
//
// An accepted write becomes part of the record when it is issued (given a dot and stored). Any later proposer can issue
// it too, since it keeps its ID. During a hand-off, majorities of both the old and the new owners are needed. The
// guarantee holds only while the ring does not change. Plain writes bypass this protocol and create siblings.
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'
import type { Asked, Outcome, QuorumCoordinator } from '../coordinator.ts'
import { decodeSet, decodeWrite } from '../encoding.ts'
import { RecordsError, shownKey } from '../errors.ts'
import { recordLimits, recordTimes } from '../limits.ts'
import type { Answer, Request } from '../messages.ts'
import type { RecordsClient } from '../peers.ts'
import { majorityOf } from '../quorum.ts'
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
  asked: Asked
}

/**
 * Writes if the key has the expected version. Throws VERSION_MISMATCH, or QUORUM_UNAVAILABLE, after which the write may
 * still happen.
 */
export async function compareAndSet(deps: CompareAndSetDeps, request: CompareAndSetRequest): Promise<Outcome> {
  const { key, expected, sign, asked } = request
  let ownWrite: Write | undefined
  let round = 0

  for (let attempt = 0; attempt < recordLimits.ballotsMax; attempt++) {
    if (attempt > 0) await sleep(deps.clock, recordTimes.ballotWaitMs * attempt * deps.random.unit(), asked.signal)

    // First round: collect promises.
    const ballot: Ballot = [round + 1, deps.membership.self]
    const prepared = await collectVotes(deps, key, { type: 'prepare', key, ballot }, asked)
    round = Math.max(round + 1, prepared.outbid)
    if (!prepared.isWon) continue

    const set = mergedSet(deps, key, prepared.answers)
    const unfinishedWrite = findUnfinishedWrite(deps, set, prepared.answers)
    // Another proposer may have completed this caller's write already.
    if (ownWrite && knows(set, ownWrite.id)) return await deps.coordinator.write(ownWrite, asked)

    // An unfinished write comes first. If it is another caller's, this caller's write waits for the next attempt.
    let write = unfinishedWrite
    if (!write) {
      if (!matches(set, expected)) throw mismatch(key, set)

      // An empty `expected` (the key must have no value) also matches a tombstone that was written after `ownWrite` was
      // signed. `ownWrite` would not replace that tombstone, so give up.
      const isOwnWriteOutdated = ownWrite !== undefined && !sameVersion(ownWrite.context, versionOf(set))
      if (isOwnWriteOutdated) throw tooManyWriters(key)

      ownWrite ??= await sign(versionOf(set))
      write = ownWrite
    }

    // Second round: ask the owners to accept the write.
    const accepted = await collectVotes(deps, key, { type: 'accept', key, ballot, write: write.bytes }, asked)
    round = Math.max(round, accepted.outbid)
    if (!accepted.isWon) continue

    const outcome = await deps.coordinator.write(write, asked)
    if (write.id === ownWrite?.id) return outcome
  }

  throw tooManyWriters(key)
}

function tooManyWriters(key: string): RecordsError {
  return new RecordsError(
    'QUORUM_UNAVAILABLE',
    `too many writers are changing '${shownKey(key)}' at the same time, and this write may or may not have happened; read the value, and try again`,
    { retryable: true },
  )
}

interface Vote {
  /** A majority of the current owners agreed, and during a hand-off also a majority of each earlier ring's owners. */
  isWon: boolean
  answers: Answer[]
  /** The highest round that an owner had promised to another proposer. */
  outbid: number
}

/**
 * Asks all owners. Resolves as soon as the vote is won, and otherwise when all have answered or failed. Throws
 * QUORUM_UNAVAILABLE, RING_CHANGED.
 */
async function collectVotes(deps: CompareAndSetDeps, key: string, request: Request, asked: Asked): Promise<Vote> {
  const ownerSets = deps.rings.groups(partitionOf(key))
  const answers = new Map<PeerId, Answer>()
  const refused = new Set<PeerId>()
  let outbid = 0
  let ringChanged: unknown
  const hasMajority = (): boolean =>
    ownerSets.every((owners) => owners.filter((peer) => answers.has(peer)).length >= majorityOf(owners.length))

  const vote = Promise.withResolvers<void>()
  const ask = async (peer: PeerId) => {
    try {
      const answer = await deps.peers.ask(peer, request, { signal: asked.signal })
      if (answer.type === 'outbid') {
        refused.add(peer)
        const [promisedRound] = answer.ballot
        outbid = Math.max(outbid, promisedRound)
      } else {
        answers.set(peer, answer)
      }
    } catch (error) {
      if (codeOf(error) === 'RING_CHANGED') ringChanged = error
    }
    if (hasMajority()) vote.resolve()
  }

  const all = Promise.all([...new Set(ownerSets.flat())].map(ask))
  await Promise.race([vote.promise, all])
  asked.signal?.throwIfAborted()

  const isWon = hasMajority()
  if (!isWon && ringChanged) throw ringChanged
  if (!isWon && refused.size === 0) throw unavailable(ownerSets[0]!.length, answers.size)
  return { isWon, answers: [...answers.values()], outbid }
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

function unavailable(owners: number, answered: number): RecordsError {
  return new RecordsError(
    'QUORUM_UNAVAILABLE',
    `a conditional write needs ${majorityOf(owners)} of ${owners} owners, and ${answered} answered; wait until more are back`,
    { retryable: true },
  )
}
