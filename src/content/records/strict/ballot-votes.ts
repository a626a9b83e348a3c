// What both rounds of a ballot (compare-and-set.ts) have in common: which members vote on a key, and what follows from
// the outcome of their vote.
import { option } from '../../../advice/option.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { RecordsError } from '../errors.ts'
import { strictLimits } from '../limits.ts'
import type { Rings } from '../rings.ts'
import type { Rules } from '../rules.ts'
import type { Operation, RoundDeps } from './ballot-types.ts'
import { copiesOf, type Layout, ownersOf, stampOf, strictPolicyOf, viewOfVoters } from './layout.ts'
import type { Quorum, Vote } from './vote.ts'
import { absenceAdvice, electorateOf } from './voting.ts'

/** The members that vote on a key (`owners`), and the number of votes that make a majority (`need`). */
export function quorumOf(rules: Rules, { voters }: Layout, key: string): Quorum {
  const owners = ownersOf(voters, partitionOf(key))
  return { owners, need: rules.votesNeeded(owners.length), voters }
}

/**
 * True if the layout has caught up with the ring, which assigns the replicas to members: it has the voters that the
 * ring calls for, and neither of the two is changing.
 */
export function matchesRing(rings: Rings, { voters, previous }: Layout): boolean {
  const isSame = viewOfVoters(voters).epoch === electorateOf(rings.view).epoch && copiesOf(voters) === rings.copies
  return isSame && !previous && rings.earlier.length === 0
}

/**
 * Returns true if the vote was won. Otherwise raises the operation's round, and returns false if another attempt may
 * win. Throws QUORUM_UNAVAILABLE if too few voters answered.
 */
export function concludeVote(
  deps: RoundDeps,
  operation: Operation,
  layout: Layout,
  outcome: Vote<'done' | 'register'>,
): boolean {
  const { missed: missedQuorum, rejections: rivalRounds, answers } = outcome
  if (!missedQuorum) return true

  // Jump far ahead, to overtake a rival proposer that advances by one round with each write.
  operation.round = Math.max(operation.round, ...rivalRounds) + strictLimits.roundsSkipped
  if (rivalRounds.length > 0) return false

  const hasLayoutChanged = deps.layouts.stamp !== stampOf(layout)
  if (hasLayoutChanged) return false

  const absent = missedQuorum.owners.filter((peer) => !answers.has(peer))
  throw tooFewVoters(operation, layout, missedQuorum, absenceAdvice(deps, absent))
}

function tooFewVoters(
  { key, change }: Operation,
  layout: Layout,
  missed: Quorum & { votes: number },
  advice: Sentence,
): RecordsError {
  const what = change ? 'write' : 'read'
  const counts = `needs ${missed.need} of ${missed.owners.length} owners and ${missed.votes} answered`
  const doubt = change?.wasProposed ? ' (it may still take effect)' : ''
  const mayBePlain = change?.isConditional === false && !strictPolicyOf(layout.policies, key)
  const alternative = mayBePlain ? advise`. You can also write without ${option('strict')}` : ''

  const sentence = advise`this ${what} ${counts}${doubt}; ${advice}${alternative}`
  return new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
}
