// Builds the error of a read or write that too few owners of a record have answered. It states the numbers and tells
// the user what to do.

import { advise, type Sentence } from '../../base/suggestions.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'
import { RecordsError } from './errors.ts'
import type { Asked } from './plan.ts'
import type { Group, Plan } from './quorum.ts'
import { currentGroup } from './quorum-steps.ts'
import type { CoordinatorDeps, Outcome } from './quorum-types.ts'
import { absenceAdvice, hasNonVoters } from './strict/voting.ts'

/** What failed for lack of answers. `isStored`: some members may have stored the value nevertheless. */
interface Attempt {
  readonly what: 'read' | 'write'
  readonly isStored: boolean
}

export const partialWrite: Attempt = { what: 'write', isStored: true }

export function quorumError(
  deps: CoordinatorDeps,
  plan: Plan,
  outcome: Outcome | undefined,
  asked: Asked,
  { what, isStored }: Attempt,
): RecordsError {
  const group = reportedGroup(deps, plan, asked)
  const silent = group.owners.filter((peer) => !outcome?.from.owners.includes(peer))

  // `acks` includes the answers of stand-ins, but it is counted only for the current owners.
  const acks = outcome?.acks ?? 0
  const answered = group === currentGroup(plan) ? acks : group.owners.length - silent.length
  const shortfall =
    answered < group.need
      ? `needs ${group.need} of ${group.owners.length} owners and ${answered} answered`
      : 'also needs the members that owned the record before the membership changed, and too few of them answered'

  const members = deps.membership.members().filter(({ state }) => state === 'joined').length
  const advice = adviceOn(deps, silent, asked, what)
  const maySpread = what === 'write' && answered > 0 && isStored
  const warning = maySpread ? '. The write was not undone, and may still reach the other owners' : ''

  const sentence = advise`this ${what} ${shortfall} (the cluster has ${counted(members, 'member')}); ${advice}${warning}`
  return new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
}

/** The group whose numbers an error states: the voters if the plan was narrowed to them, and otherwise the owners. */
function reportedGroup(deps: CoordinatorDeps, { groups }: Plan, { among }: Asked): Group {
  const [owners, voters] = groups
  const isNarrowed = among && hasNonVoters(deps.rings.view)
  return isNarrowed && voters ? voters : owners!
}

function adviceOn(
  deps: CoordinatorDeps,
  silent: PeerId[],
  { level, isStrict, among }: Asked,
  what: 'read' | 'write',
): Sentence {
  if (isStrict || among) return absenceAdvice(deps, silent)

  const wait = 'wait until more are back'
  const flag = what === 'read' ? '-r' : '-w'
  return level === undefined ? wait : `${wait}, or ask for fewer with ${flag}`
}
