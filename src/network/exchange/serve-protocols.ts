// Registers the handlers through which other peers fetch blocks from this one. A "blind" peer is a storage machine,
// which may see only "sealed" (encrypted) blocks.
import type { CID } from 'multiformats/cid'
import type { Scope } from '../../base/scope.ts'
import { isSealed } from '../../core/block.ts'
import { restricted } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { Bitswap } from './bitswap.ts'
import { blocksProtocol, crowdProtocol } from './blocks-protocol.ts'
import { serveBlocks } from './blocks-server.ts'
import type { Crowd } from './crowd/crowd.ts'
import type { ExchangeDeps, ExchangeStatus } from './exchange-deps.ts'
import { exchangeLimits } from './limits.ts'
import type { MemoryBudgets } from './memory-budgets.ts'
import type { Throttles } from './throttled-network.ts'

/**
 * Serves Bitswap, the block protocol and the crowd protocol until the scope ends. Storage machines get only the block
 * protocol, and only sealed blocks.
 */
export async function serveAllProtocols(
  deps: ExchangeDeps & Throttles,
  { crowd, held, status }: { crowd: Crowd; held: MemoryBudgets; status: ExchangeStatus },
  scope: Scope,
): Promise<Bitswap> {
  const { network, isBlind = () => false, mayServe = () => true } = deps
  const withoutStorageMachines = restricted(network, (peer) => !isBlind(peer))
  const onSent = (bytes: number) => {
    status.bytesSent += bytes
  }

  const bitswap = await Bitswap.open({
    ...deps,
    network: withoutStorageMachines,
    held,
    onSent: (_peer, bytes) => onSent(bytes),
  })
  scope.use(bitswap)

  const servingDepsFor = (peer: PeerId) => {
    const mayGet = (cid: CID): boolean => mayServe(cid) && (!isBlind(peer) || isSealed(cid))
    const referrer = () => (isBlind(peer) || isBlind(network.self) ? undefined : crowd.referrerFor(peer))
    return { ...deps, held, onSent, mayGet, referrer }
  }
  const serve = (channel: Channel) => serveBlocks(channel, servingDepsFor(channel.peer))
  const serveAsHelper = (channel: Channel) =>
    serveBlocks(channel, { ...servingDepsFor(channel.peer), recent: crowd.recent })

  const handlerOptions = { streamsMax: exchangeLimits.blocksStreamsMax }
  scope.defer(await network.handle(blocksProtocol, handlerOptions, serve))
  scope.defer(await withoutStorageMachines.handle(crowdProtocol, handlerOptions, serveAsHelper))
  return bitswap
}
