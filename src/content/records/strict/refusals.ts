// The errors of strict operations for which too few members are available. Each says which members are missing, and
// what the user can do.
import * as quorumAdvice from '../../../advice/quorum.ts'
import { advise } from '../../../base/suggestions.ts'
import type { PeerId } from '../../../core/peer.ts'
import { counted } from '../../../core/units.ts'
import type { RecordsError } from '../errors.ts'
import type { ProposerDeps } from './compare-and-set.ts'
import { blocking, ownersOf } from './layout.ts'
import { unavailable } from './reconfigure.ts'
import { absenceAdvice, electorateOf } from './voting.ts'

/** Throws if the unreached members could be a majority of some key's voters, so that a listing may lack the key. */
export function requireCompleteListing(deps: ProposerDeps, unreached: readonly PeerId[]): void {
  const { layouts, membership } = deps
  const { voters } = layouts.current!
  const missing = voters
    .filter(({ peer, capacity }) => capacity > 0 && (unreached.includes(peer) || !membership.member(peer)))
    .map(({ peer }) => peer)

  // Every majority of a key's voters must include one that has answered: of three voters, at most one may be missing.
  // All partitions have equally many voters, so any partition will do.
  const anyPartition = 0
  const { owners, need } = blocking(ownersOf(voters, anyPartition))
  const missingMax = owners.length - need
  if (missing.length <= missingMax) return

  const advice = absenceAdvice(deps, missing)
  throw unavailable(
    advise`${counted(missing.length, 'member')} did not answer; ${advice}. These names have a strict policy; -r one lists possibly stale values`,
  )
}

export function noLayoutError(deps: ProposerDeps): RecordsError {
  const { layouts, membership, labels } = deps
  const { members } = layouts.isFounder ? electorateOf(membership.view()) : membership.view()
  const absent = members.map(({ peer }) => peer).filter((peer) => membership.member(peer)?.liveness !== 'alive')
  const names = absent.length > 0 ? labels.list(absent) : undefined
  return unavailable(
    advise`strict operations start once all members have been online together; ${quorumAdvice.startFounders(names)}`,
  )
}
