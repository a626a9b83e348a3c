// Connects a fetch to a peer, and returns the *supplier* through which it requests blocks there. It tries an idle
// stream, then a new stream of the block protocol or of Bitswap, and finally the peer's HTTPS gateways.
//
// Peers that fetch the same blocks at the same time form a *crowd*: the peer that has the content, the *seeder*, refers
// them to each other as *helpers*.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { useFallback } from '../../base/failures.ts'
import { httpsUrlOf } from '../../core/address.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { helpersFor } from './askable-peers.ts'
import type { Bitswap } from './bitswap.ts'
import { bitswapProtocol } from './bitswap-message.ts'
import { blocksProtocol, crowdProtocol } from './blocks-protocol.ts'
import type { Crowd } from './crowd/crowd.ts'
import { CrowdSupplier } from './crowd/crowd-supplier.ts'
import { ExchangeError } from './errors.ts'
import type { ExchangeDeps } from './exchange-deps.ts'
import { GatewaySupplier } from './gateway-supplier.ts'
import type { Gateways } from './gateways.ts'
import type { IdleSuppliers } from './idle-suppliers.ts'
import { exchangeLimits } from './limits.ts'
import { MovingSupplier } from './moving-supplier.ts'
import type { Seeder, Supplier, SupplierEvents } from './supplier.ts'

type ConnectorDeps = Pick<ExchangeDeps, 'network' | 'isBlind' | 'clock' | 'log'> & { crowd: Crowd }

/**
 * A stream whose answers have no receiver yet. Calling it directs them to `events`, and returns the stream. This lets a
 * `CrowdSupplier` put its own handlers between the stream and the fetch.
 */
type Attach = (events: SupplierEvents) => Seeder

export class Connector {
  readonly #deps: ConnectorDeps
  readonly #bitswap: Bitswap
  /** The streams of finished fetches, kept for reuse. */
  readonly #idle: IdleSuppliers
  readonly #gateways: Gateways | undefined

  constructor(deps: ConnectorDeps, bitswap: Bitswap, idle: IdleSuppliers, gateways: Gateways | undefined) {
    this.#deps = deps
    this.#bitswap = bitswap
    this.#idle = idle
    this.#gateways = gateways
  }

  /** Prefers libp2p, and falls back on the provider's HTTPS addresses. */
  async connect(provider: PeerInfo, events: SupplierEvents, { signal }: Abortable): Promise<Supplier> {
    const { peer, addresses } = provider
    const overLibp2p = (): Promise<Supplier> => this.connectOverLibp2p(provider, events, { signal, joinsCrowds: true })
    if (!this.#gateways || !addresses.some(httpsUrlOf)) return await overLibp2p()

    const urls = addresses.flatMap((address) => httpsUrlOf(address) ?? [])
    const hasLibp2pAddress = urls.length < addresses.length
    const supplier = hasLibp2pAddress ? await overLibp2p().catch(useFallback) : undefined
    if (supplier) return supplier

    const candidates = [...new Set(urls)].slice(0, exchangeLimits.gatewayUrlsMax)
    const reached = await this.#gateways.reach(candidates, { signal, onPause: events.onPause })
    return new GatewaySupplier(this.#gateways, { peer, urls: reached }, events)
  }

  /** Returns a supplier over libp2p: on an idle stream if there is one, or else on a new one of either protocol. */
  async connectOverLibp2p(
    provider: PeerInfo,
    events: SupplierEvents,
    { signal, joinsCrowds = false }: Abortable & { joinsCrowds?: boolean },
  ): Promise<Supplier> {
    const supplierOn = (attach: Attach): Supplier => (joinsCrowds ? this.#inCrowd(attach, events) : attach(events))

    const attachIdleStream = this.#idle.take(provider.peer)
    if (attachIdleStream) return supplierOn(attachIdleStream)

    const channel = await this.#openStream(provider, [blocksProtocol, bitswapProtocol], { signal })
    if (channel.protocol === blocksProtocol) return supplierOn(this.#attachNewStream(provider, channel))

    // This stream only served to negotiate the protocol. Bitswap uses one shared stream for all fetches.
    channel.abort(new ExchangeError('CLOSED', 'this stream was needed only to negotiate the protocol'))
    return this.#bitswap.supplier(provider.peer, events)
  }

  /** Wraps the stream to a seeder in a supplier that also follows the seeder's referrals. */
  #inCrowd(attach: Attach, events: SupplierEvents): Supplier {
    const { network, crowd, clock, log } = this.#deps
    const helpersOf = (seeder: PeerId): PeerId[] => helpersFor(this.#deps, seeder)
    const open = (helper: PeerId, options: Abortable): Promise<Channel> =>
      network.open(helper, [crowdProtocol], options)
    return new CrowdSupplier({ crowd, helpersFor: helpersOf, open, clock, log }, attach, events)
  }

  /** The stream moves to a better connection when there is one, and may be kept for reuse after the fetch. */
  #attachNewStream(provider: PeerInfo, channel: Channel): Attach {
    const { network } = this.#deps
    const reopen = (options: Abortable) => this.#openStream(provider, [blocksProtocol], options)

    return (events) => this.#idle.lend(new MovingSupplier({ network, reopen }, channel, events))
  }

  #openStream(provider: PeerInfo, protocols: string[], options: Abortable): Promise<Channel> {
    const { network, clock } = this.#deps
    const dial = (signal: AbortSignal) => network.open(provider, protocols, { signal })
    return withDeadline(clock, times.dialMs, `connecting to ${provider.peer}`, dial, options)
  }
}
