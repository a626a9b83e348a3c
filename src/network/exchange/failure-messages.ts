// The messages for a fetch that is waiting or gives up: which providers were asked and with what result.
import type { CID } from 'multiformats/cid'
import * as networkAdvice from '../../advice/network.ts'
import { advise } from '../../base/suggestions.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted, formatTime } from '../../core/units.ts'
import { type ExchangeError, NoProvidersError } from './errors.ts'
import type { Want } from './wants.ts'

export interface FetchFailure {
  /** The block to name: one that the suppliers lack, or else the root. */
  cid: CID
  want: Want | undefined
  /** The current suppliers: the providers to which the fetch is connected. */
  lines: readonly PeerId[]
  /** The current suppliers that lack the block or sent a corrupt copy. */
  lackers: readonly PeerId[]
  /** The providers that failed since the last search, each with the reason. */
  failed: string[]
  /** How many of those could not even be connected to. */
  unreached: number
  /** The last supplier that was lost, with the reason. */
  lost: string | undefined
}

export function noProvidersError(failure: FetchFailure): ExchangeError {
  const { cid } = failure
  const message = advise`no reachable peer supplied ${cid}: ${providerOutcomes(failure)}. ${networkAdvice.checkProvider}`
  return new NoProvidersError(cid, message)
}

/** The most peers that a message names for each outcome. */
const namedMax = 3

/** For example, "of 3 providers 2 lack it and 1 sent nothing (…)". */
function providerOutcomes({ want, lines: suppliers, lackers, failed, unreached, lost }: FetchFailure): string {
  const corrupt: string[] = []
  for (const peer of suppliers) {
    if (want?.wrongAt.has(peer)) corrupt.push(`${peer}: ${want.wrongAt.get(peer)}`)
  }
  const lackingCount = lackers.length - corrupt.length
  const silent = suppliers.filter((peer) => !lackers.includes(peer))
  const failures = [...failed, ...corrupt]

  const providerCount = lackingCount + silent.length + failures.length
  if (providerCount === 0)
    return lost ? `the last provider was lost (${lost}) and no other was found` : 'no provider was found'

  const outcomes: string[] = []
  if (lackingCount > 0) outcomes.push(counted(lackingCount, 'lacks it', 'lack it'))
  if (silent.length > 0) outcomes.push(`${silent.length} sent nothing (${silent.slice(0, namedMax).join(', ')})`)
  if (failures.length > 0) {
    const verb = unreached === failures.length ? 'could not be reached' : 'failed'
    outcomes.push(`${failures.length} ${verb} (${failures.slice(0, namedMax).join('; ')})`)
  }

  return `of ${counted(providerCount, 'provider')} ${outcomes.join(' and ')}`
}

/** The progress note of a stalled fetch: the number of suppliers or the last one lost, and the time remaining. */
export function waiting({ found, lost, leftMs }: { found: number; lost: string | undefined; leftMs: number }): string {
  const left = `giving up in ${formatTime(leftMs)}`
  if (found > 0) return `${counted(found, 'provider')} found, but no data is arriving, ${left}`
  return lost ? `lost ${lost}; looking for others, ${left}` : `no provider found yet, ${left}`
}
