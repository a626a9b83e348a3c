// Builds the error of a fetch that has run out of suppliers: picks a block to name, and collects what became of each
// provider. failure-messages.ts turns that into a sentence.
import type { PeerId } from '../../core/peer.ts'
import type { SearchContext } from './discovery.ts'
import type { ExchangeError } from './errors.ts'
import { noProvidersError } from './failure-messages.ts'
import type { Providers } from './providers.ts'

interface FetchPeers {
  /** All current suppliers. */
  suppliers: PeerId[]
  /** The suppliers that were named as providers, or that have delivered a block. */
  connectedProviders: PeerId[]
  dials: Pick<Providers, 'failed' | 'unreached'>
  /** True if a hint or a search has named the peer. */
  isProvider: (peer: PeerId) => boolean
  /** The supplier that was dropped last, with the reason. */
  lastLoss: string | undefined
}

export function fetchFailure({ wants, root }: Pick<SearchContext, 'wants' | 'root'>, peers: FetchPeers): ExchangeError {
  const { suppliers, connectedProviders, lastLoss } = peers

  // Name a block that all suppliers lack, or else one that all providers among them lack, or else the root.
  const want = wants.lackedBy(suppliers)[0] ?? wants.lackedBy(connectedProviders)[0] ?? wants.get(root)
  const cid = want?.cid ?? root
  const lackers = want ? connectedProviders.filter(wants.lacksAll([want])) : []

  const { failed, unreached } = providerFailures(peers)
  return noProvidersError({ cid, want, lines: connectedProviders, lackers, failed, unreached, lost: lastLoss })
}

/** A sentence for each provider that has failed, and how many of them were never reached. */
function providerFailures({ dials, isProvider }: FetchPeers): { failed: string[]; unreached: number } {
  const reasons = new Map([...dials.failed, ...dials.unreached])
  const failed: string[] = []
  let unreached = 0

  for (const [peer, reason] of reasons) {
    if (!isProvider(peer)) continue
    failed.push(`${peer}: ${reason}`)
    if (dials.unreached.has(peer)) unreached++
  }
  return { failed, unreached }
}
