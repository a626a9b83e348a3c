// Decides which connected peers may learn what this peer wants to fetch: those that it asks for a block, and
// those that may help it in a crowd (see connector.ts).
import type { PeerId } from '../../core/peer.ts'
import type { Connected } from '../../core/ports.ts'
import { blocksProtocol, crowdProtocol } from './blocks-protocol.ts'
import type { ExchangeDeps } from './exchange-deps.ts'
import { exchangeLimits } from './limits.ts'

/**
 * The connected peers that may learn what this one wants. potluck peers come first, because in the open network most
 * connections lead to DHT servers.
 */
export function peersToAsk(connected: readonly Connected[]): readonly Connected[] {
  if (connected.length <= exchangeLimits.askedPeersMax) return connected

  const { own = [], other = [] } = Object.groupBy(connected, ({ protocols }) =>
    protocols.includes(blocksProtocol) ? 'own' : 'other',
  )
  return [...own, ...other].slice(0, exchangeLimits.askedPeersMax)
}

/**
 * The peers to which a seeder may refer this one: only those that a search would ask too. Storage machines take no
 * part, since they would learn who reads what.
 */
export function helpersFor({ network, isBlind }: Pick<ExchangeDeps, 'network' | 'isBlind'>, seeder: PeerId): PeerId[] {
  const takesPart = ({ peer, protocols }: Connected): boolean => protocols.includes(crowdProtocol) && !isBlind?.(peer)

  const connected = network.connected()
  if (isBlind?.(network.self)) return []

  const canSeederRefer = connected.some((candidate) => candidate.peer === seeder && takesPart(candidate))
  if (!canSeederRefer) return []

  const helpers = peersToAsk(connected).filter(
    (candidate) => candidate.peer !== seeder && !candidate.relayed && takesPart(candidate),
  )
  return helpers.map(({ peer }) => peer)
}
