// The messages for a fetch that is waiting or gives up: which providers were asked and with what result, how much has
// been received, and how to continue.
import type { CID } from 'multiformats/cid'
import * as networkAdvice from '../../advice/network.ts'
import type { PeerId } from '../../core/peer.ts'
import type { FetchReport } from '../../core/ports.ts'
import { formatSize, formatTime } from '../../core/units.ts'
import { ExchangeError } from './errors.ts'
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
  report: FetchReport
}

export function noProvidersError(failure: FetchFailure): ExchangeError {
  const { cid, want, lines, lackers, failed, unreached, lost, report } = failure
  const wrong = lines.flatMap((peer) => (want?.wrongAt.has(peer) ? [`${peer}: ${want.wrongAt.get(peer)}`] : []))
  const lacking = lackers.length - wrong.length
  const silent = lines.filter((peer) => !lackers.includes(peer))
  const useless = [...failed, ...wrong]
  const counts: [count: number, what: string][] = [
    [lacking, lacking === 1 ? 'lacks it' : 'lack it'],
    [silent.length, `sent nothing (${silent.slice(0, 3).join(', ')})`],
    [
      useless.length,
      `${unreached === useless.length ? 'could not be reached' : 'failed'} (${useless.slice(0, 3).join('; ')})`,
    ],
  ]
  const told = counts.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`)
  const found = lacking + silent.length + useless.length
  const nobody = lost ? `the last provider was lost (${lost}) and no other was found` : 'no provider was found'
  const who = found === 0 ? nobody : `of ${found} ${found === 1 ? 'provider' : 'providers'} ${told.join(' and ')}`
  const blocks = `${report.blocks} ${report.blocks === 1 ? 'block' : 'blocks'} (${formatSize(report.bytes)})`
  const kept =
    report.blocks > 0 ? ` ${blocks} fetched so far will be reused: run the same command again to resume.` : ''
  const why = `no reachable peer supplied ${cid}: ${who}.${kept} ${networkAdvice.checkProvider}`
  return new ExchangeError('NO_PROVIDERS', why, { retryable: true })
}

/** The progress note of a stalled fetch: the number of suppliers or the last one lost, and the time remaining. */
export function waiting({ found, lost, leftMs }: { found: number; lost: string | undefined; leftMs: number }): string {
  const left = `giving up in ${formatTime(leftMs)}`
  if (found > 0) return `${found} ${found === 1 ? 'provider' : 'providers'} found, but no data is arriving, ${left}`
  return lost ? `lost ${lost}; looking for others, ${left}` : `no provider found yet, ${left}`
}
