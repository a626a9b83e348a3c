// The block exchange. It serves both potluck's block protocol and Bitswap, and fetches over whichever a peer supports,
// preferring potluck's own.
//
// A "session" is one fetch, and a "supplier" is its stream to one peer. Peers that fetch the same blocks at the same
// time form a "crowd": the peer that has the content, the "seeder", refers them to each other as "helpers".
// A "sealed" block is an encrypted one. A "blind" peer is a storage machine, which may see only sealed blocks.

import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { useFallback } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import { httpsUrlOf } from '../../core/address.ts'
import { isSealed } from '../../core/block.ts'
import { restricted } from '../../core/members-only.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type {
  BlockStore,
  BlockWriter,
  Channel,
  Connected,
  Dht,
  Fetcher,
  FetchOptions,
  FindProviders,
  HttpsGet,
  Lease,
  LinksOf,
  Network,
} from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { Bitswap } from './bitswap.ts'
import { bitswapProtocol } from './bitswap-message.ts'
import { askHave } from './blocks-client.ts'
import { blocksProtocol, crowdProtocol } from './blocks-protocol.ts'
import { serveBlocks } from './blocks-server.ts'
import { Crowd } from './crowd/crowd.ts'
import { CrowdSupplier } from './crowd/crowd-supplier.ts'
import { ExchangeError } from './errors.ts'
import { Session } from './fetch-session.ts'
import { GatewaySupplier } from './gateway-supplier.ts'
import { Gateways } from './gateways.ts'
import { IdleSuppliers } from './idle-suppliers.ts'
import { LastSupplier } from './last-supplier.ts'
import { exchangeLimits } from './limits.ts'
import { type MemoryBudgets, newMemoryBudgets } from './memory-budgets.ts'
import { MovingSupplier } from './moving-supplier.ts'
import { Pacing } from './pacing.ts'
import { Siblings } from './siblings.ts'
import { withStreamSlots } from './stream-slots.ts'
import type { Seeder, Supplier, SupplierEvents } from './supplier.ts'
import { newThrottles, type Throttles, throttledNetwork } from './throttled-network.ts'

export interface ExchangeDeps {
  network: Network
  store: BlockStore
  linksOf: LinksOf
  findProviders: FindProviders
  /** Given only in the open network, as is `https`. */
  findAddresses?: Dht['findAddresses']
  https?: HttpsGet | undefined
  /** The members that are believed to be running. A fetch asks them for blocks that none of its suppliers has. */
  members?: () => readonly PeerInfo[]
  /** Returns false while connected peers would not answer this peer. For example, members do not answer a hub. */
  asksConnected?: () => boolean
  /** True for a storage machine. Such a machine is sent, and asked for, only encrypted blocks. */
  isBlind?: (peer: PeerId) => boolean
  /** False for a block that is reported as missing to every peer. */
  mayServe?: ((cid: CID) => boolean) | undefined
  clock: Clock
  log: Log
}

export interface ExchangeOptions {
  /** Bytes per second for all background fetches together; undefined is no limit. */
  backgroundRate?: number | undefined
  /** Bytes per second for all outgoing block traffic; 0 or undefined is no limit. */
  uploadRate?: number | undefined
  /** Bytes per second for all incoming block traffic; 0 or undefined is no limit. */
  downloadRate?: number | undefined
}

export interface ExchangeStatus {
  /** Bytes of blocks sent and received since this peer started. */
  bytesSent: number
  bytesReceived: number
  /** Bytes currently buffered for other peers' requests and answers. */
  readonly heldBytes: number
}

/** Starts serving both protocols, and returns the exchange through which this peer fetches. */
export async function openExchange(givenDeps: ExchangeDeps, options: ExchangeOptions = {}): Promise<Exchange> {
  const throttles = newThrottles(givenDeps.clock, { upload: options.uploadRate, download: options.downloadRate })
  const network = throttledNetwork(givenDeps.network, throttles)
  const deps = { ...givenDeps, ...throttles, network }

  const held = newMemoryBudgets()
  const status: ExchangeStatus = {
    bytesSent: 0,
    bytesReceived: 0,
    get heldBytes() {
      return held.inbound.taken + held.outbound.taken
    },
  }

  await using scope = new Scope()
  const crowd = scope.use(new Crowd(givenDeps.clock, givenDeps.store))
  const bitswap = await serveAllProtocols(deps, { crowd, held, status }, scope)

  const pacing = new Pacing(deps, { bytesPerSecond: options.backgroundRate })
  return new Exchange({ ...deps, pacing, crowd }, bitswap, status, scope.move())
}

/**
 * Serves Bitswap, the block protocol and the crowd protocol until the scope ends. Storage machines get only the block
 * protocol, and only sealed blocks.
 */
async function serveAllProtocols(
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

/** Directs the answers of a stream to these handlers, and returns the stream. */
type Attach = (events: SupplierEvents) => Seeder

type ExchangeParts = ExchangeDeps & Throttles & { pacing: Pacing; crowd: Crowd }

export class Exchange implements Fetcher, AsyncDisposable {
  /** A shortcut for a series of small reads, which asks the peer that supplied the previous ones. */
  readonly lastSupplier: LastSupplier
  readonly #deps: ExchangeParts
  readonly #bitswap: Bitswap
  readonly #status: ExchangeStatus
  readonly #scope: Scope
  /** The running fetches, which share the blocks that they receive. */
  readonly #siblings = new Siblings()
  /** The streams of finished fetches, kept for reuse. */
  readonly #idle: IdleSuppliers
  readonly #gateways: Gateways | undefined

  constructor(deps: ExchangeParts, bitswap: Bitswap, status: ExchangeStatus, scope: Scope) {
    const network = withStreamSlots(deps.network, (peer) => this.#idle.closeOne(peer))
    this.#deps = { ...deps, network }
    this.#bitswap = bitswap
    this.#status = status
    this.#scope = scope

    this.#gateways = deps.https && new Gateways({ https: deps.https, download: deps.download, clock: deps.clock })
    this.#idle = scope.use(new IdleSuppliers(deps.clock, network.isAwaited))

    this.lastSupplier = scope.use(
      new LastSupplier({
        store: deps.store,
        clock: deps.clock,
        log: deps.log,
        // Under a download limit, requests must go through a session, which paces them.
        mayAsk: (peer, cid) => !isSealed(cid) && this.#mayAskConnected(peer, cid) && !deps.pacing.isDownloadLimited,
        connect: (peer, events) => this.#connectLastSupplier(peer, events),
      }),
    )
  }

  /** The upload and download throttles, for block traffic on other streams that counts against the same limits. */
  get throttles(): Throttles {
    return this.#deps
  }

  /** Applies new rate limits, also to running transfers. */
  change({ backgroundRate, uploadRate, downloadRate }: ExchangeOptions): void {
    this.#deps.upload.limit(uploadRate)
    this.#deps.download.limit(downloadRate)
    this.#deps.pacing.bytesPerSecond = backgroundRate
  }

  session(root: CID, lease: Lease | undefined, options: FetchOptions = {}): Session {
    const { store } = this.#deps
    return this.sessionInto(lease ? store.writer(lease) : discardingWriter(store), root, options)
  }

  /** A session that passes fetched blocks to the given writer, and disposes of the writer when it ends. */
  sessionInto(writer: BlockWriter, root: CID, options: FetchOptions): Session {
    const { network, store, linksOf, findProviders, members = () => [], pacing, clock, log } = this.#deps
    const deps = {
      self: network.self,
      store,
      writer,
      linksOf,
      // Encrypted blocks are not announced.
      findProviders: isSealed(root) ? async function* () {} : findProviders,
      findAddresses: this.#deps.findAddresses,
      members: () => members().filter(({ peer }) => this.#mayAsk(peer, root)),
      connect: async (provider: PeerInfo, events: SupplierEvents, connectOptions: Abortable) => {
        if (!this.#mayAsk(provider.peer, root))
          throw new ExchangeError('CLOSED', 'a storage machine exchanges only encrypted blocks')
        return await this.#connectAnyWay(provider, this.#countingReceivedBytes(events), connectOptions)
      },
      pacing,
      siblings: this.#siblings,
      clock,
      log,
    }
    return new Session(deps, root, options)
  }

  /**
   * Asks up to `askedPeersMax` connected peers for a block. Yields the peers that report having it, in the order of
   * their answers.
   */
  async *askConnected(cid: CID, { signal }: Abortable = {}): AsyncGenerator<PeerInfo> {
    const { network, clock } = this.#deps
    const askable = network.connected().filter(({ peer }) => this.#mayAskConnected(peer, cid))
    const asked = peersToAsk(askable)

    const answers = new Map<PeerId, Promise<{ peer: Connected; has: boolean }>>()
    for (const peer of asked) {
      const ask = (deadline: AbortSignal) => this.#askHave(peer, cid, deadline)
      const question = withDeadline(clock, times.askMs, `asking ${peer.peer}`, ask, { signal })
      const answer = question.then(
        (has) => ({ peer, has }),
        () => ({ peer, has: false }),
      )
      answers.set(peer.peer, answer)
    }

    while (answers.size > 0) {
      const { peer, has } = await Promise.race(answers.values())
      answers.delete(peer.peer)
      signal?.throwIfAborted()
      if (has) yield { peer: peer.peer, addresses: peer.addresses }
    }
  }

  status(): ExchangeStatus {
    return { ...this.#status }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  /**
   * Whether `peer` may be asked for a block. If either side is a storage machine, the block must be encrypted: such a
   * machine must not learn a plain CID, and has no use for plain content.
   */
  #mayAsk(peer: PeerId, cid: CID): boolean {
    const { isBlind, network } = this.#deps
    return isSealed(cid) || !(isBlind?.(peer) || isBlind?.(network.self))
  }

  #mayAskConnected(peer: PeerId, cid: CID): boolean {
    return this.#deps.asksConnected?.() !== false && this.#mayAsk(peer, cid)
  }

  async #askHave(peer: Connected, cid: CID, signal: AbortSignal): Promise<boolean> {
    const { network } = this.#deps
    // Just after connecting, a peer's protocols are not known yet, so try the block protocol.
    if (peer.protocols.includes(blocksProtocol) || peer.protocols.length === 0)
      return await askHave(await network.open(peer.peer, [blocksProtocol], { signal }), cid, { signal })
    if (peer.protocols.includes(bitswapProtocol)) return await this.#bitswap.askHave(peer.peer, cid, { signal })
    return false
  }

  /**
   * The peers to which a seeder may refer this one: only those that a search would ask too. Storage machines take no
   * part, since they would learn who reads what.
   */
  #helpersFor(seeder: PeerId): PeerId[] {
    const { network, isBlind } = this.#deps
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

  /** Wraps the stream to a seeder in a supplier that also follows the seeder's referrals. */
  #inCrowd(attach: Attach, events: SupplierEvents): Supplier {
    const { network, crowd, clock, log } = this.#deps
    const helpersFor = (seeder: PeerId): PeerId[] => this.#helpersFor(seeder)
    const open = (helper: PeerId, options: Abortable): Promise<Channel> =>
      network.open(helper, [crowdProtocol], options)
    return new CrowdSupplier({ crowd, helpersFor, open, clock, log }, attach, events)
  }

  #countingReceivedBytes(events: SupplierEvents): SupplierEvents {
    return {
      ...events,
      onAnswer: (cid, bytes, memory, helped) => {
        this.#status.bytesReceived += bytes?.byteLength ?? 0
        return events.onAnswer(cid, bytes, memory, helped)
      },
    }
  }

  /**
   * Connects only to a peer that `askConnected` would ask. That need not be checked again while the stream is open:
   * newer connections are listed after this one, so they do not push it out of the first `askedPeersMax`.
   */
  #connectLastSupplier(peer: PeerId, events: SupplierEvents): Promise<Supplier> | undefined {
    const askable = peersToAsk(this.#deps.network.connected())
    const provider = askable.find(
      (connected) => connected.peer === peer && connected.protocols.includes(blocksProtocol),
    )
    if (!provider) return undefined

    return this.#connect(provider, this.#countingReceivedBytes(events), {})
  }

  /** Prefers libp2p, and falls back on the provider's HTTPS addresses. */
  async #connectAnyWay(provider: PeerInfo, events: SupplierEvents, { signal }: Abortable): Promise<Supplier> {
    const { peer, addresses } = provider
    const overLibp2p = (): Promise<Supplier> => this.#connect(provider, events, { signal, joinsCrowds: true })
    if (!this.#gateways || !addresses.some(httpsUrlOf)) return await overLibp2p()

    const urls = addresses.flatMap((address) => httpsUrlOf(address) ?? [])
    const hasLibp2pAddress = urls.length < addresses.length
    const supplier = hasLibp2pAddress ? await overLibp2p().catch(useFallback) : undefined
    if (supplier) return supplier

    const reached = await this.#gateways.reach(urls.slice(0, exchangeLimits.gatewayUrlsMax), { signal })
    return new GatewaySupplier(this.#gateways, { peer, urls: reached }, events)
  }

  /** Returns a supplier over libp2p: on an idle stream if there is one, or else on a new one of either protocol. */
  async #connect(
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

/**
 * The connected peers that may learn what this one wants. potluck peers come first, because in the open network most
 * connections lead to DHT servers.
 */
function peersToAsk(connected: readonly Connected[]): readonly Connected[] {
  if (connected.length <= exchangeLimits.askedPeersMax) return connected

  const { own = [], other = [] } = Object.groupBy(connected, ({ protocols }) =>
    protocols.includes(blocksProtocol) ? 'own' : 'other',
  )
  return [...own, ...other].slice(0, exchangeLimits.askedPeersMax)
}

/** A writer that discards all blocks. */
export function discardingWriter(store: Pick<BlockStore, 'has'>): BlockWriter {
  return {
    put: async () => {},
    putReference: async () => {},
    touch: (cid) => store.has(cid),
    flush: async () => {},
    [Symbol.asyncDispose]: async () => {},
  }
}
