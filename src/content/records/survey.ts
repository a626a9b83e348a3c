// Asks every member that stores records for a page of them, so that no record is missed while members join and leave.
// A hand-off can move a record between two answers: the new owner answers before it has the record, and the former one
// after deleting it. So members that are still receiving records are asked again once the others have answered.
// The *ring* assigns records to their owners, and its *epoch* identifies it. A *hand-off* follows a change of the ring.

import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { PartitionCoverage } from './coverage.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { RecordsClient } from './peers.ts'

export interface SurveyDeps {
  membership: Membership
  coverage: PartitionCoverage
  peers: RecordsClient
  log: Log
}

export interface SurveyAnswer {
  peer: PeerId
  /** The epoch of the member's ring. */
  epoch: string | undefined
  isReceiving: boolean
}

export interface Survey<T> {
  /** In the order of arrival. A member may have answered more than once. */
  answers: T[]
  unreached: PeerId[]
  /** False if the ring changed during every attempt. */
  isSteady: boolean
}

export async function surveyHolders<T extends SurveyAnswer>(
  deps: SurveyDeps,
  ask: (peer: PeerId) => Promise<T>,
): Promise<Survey<T>> {
  const { membership, coverage, log } = deps
  const answers: T[] = []
  const unreached = new Set<PeerId>()

  const askOne = async (peer: PeerId): Promise<void> => {
    if (unreached.has(peer)) return
    try {
      if (membership.member(peer)?.liveness === 'dead') throw new Error('the peer is offline')
      answers.push(await ask(peer))
    } catch (error) {
      unreached.add(peer)
      log.debug(`${peer} did not list its records: ${sentenceOf(error)}`)
    }
  }

  let isSteady = false
  for (let attempt = 0; attempt < recordLimits.plansMax && !isSteady; attempt++) {
    // Discard the answers of the previous attempt, during which the ring changed.
    answers.length = 0

    const { epoch } = membership.view()
    // If this peer owns every partition and has received them all, no hand-off can hide a record from it.
    const hadAllRecords = coverage.hasAll && !coverage.isNew
    await Promise.all(listedMembers(membership).map(askOne))

    const receivers = hadAllRecords ? [] : answers.filter(({ isReceiving }) => isReceiving)
    await Promise.all(receivers.map(({ peer }) => askOne(peer)))

    await learnOtherRings(deps, answers)

    // A change of the ring is harmless if this peer had all records before it, and still owns them all.
    const isSameRing = membership.view().epoch === epoch
    isSteady = isSameRing || (hadAllRecords && coverage.hasAll)
  }

  return { answers, unreached: [...unreached].sort(), isSteady }
}

function listedMembers(membership: Membership): PeerId[] {
  const holders = membership.members().filter(({ state, capacity }) => state !== 'left' && capacity > 0)
  return [...new Set([membership.self, ...holders.map(({ peer }) => peer)])]
}

/**
 * An answer with another epoch may come from a member that knows members which this peer does not. For each such epoch,
 * this exchanges member lists with one member.
 */
async function learnOtherRings(
  { membership, peers, log }: SurveyDeps,
  answers: readonly SurveyAnswer[],
): Promise<void> {
  const memberByEpoch = new Map(answers.map(({ epoch, peer }) => [epoch, peer]))
  memberByEpoch.delete(undefined)

  for (const [epoch, peer] of memberByEpoch) {
    if (epoch === membership.view().epoch) continue

    // The answer does not matter: peers exchange their lists before they serve any request that depends on the ring.
    await peers
      .ask(peer, { type: 'settled' }, { timeoutMs: recordTimes.issueMs })
      .catch((error) => log.debug(`${peer} listed its records under another ring: ${sentenceOf(error)}`))
  }
}
