// The block exchange. It serves both potluck's block protocol and Bitswap, and fetches over whichever a peer supports,
// preferring potluck's own.
//
// A "session" is one fetch, and a "supplier" is its stream to one peer (connector.ts). A "sealed" block is an encrypted
// one. A "blind" peer is a storage machine, which may see only sealed blocks.

import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import { isSealed } from '../../core/block.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { BlockStore, BlockWriter, Connected, Fetcher, FetchOptions, Lease } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { peersToAsk } from './askable-peers.ts'
import type { Bitswap } from './bitswap.ts'
import { bitswapProtocol } from './bitswap-message.ts'
import { askHave } from './blocks-client.ts'
import { blocksProtocol } from './blocks-protocol.ts'
import { Connector } from './connector.ts'
import { Crowd } from './crowd/crowd.ts'
import { ExchangeError } from './errors.ts'
import type { ExchangeDeps, ExchangeStatus } from './exchange-deps.ts'
import { Session } from './fetch-session.ts'
import { Gateways } from './gateways.ts'
import { IdleSuppliers } from './idle-suppliers.ts'
import { LastSupplier } from './last-supplier.ts'
import { newMemoryBudgets } from './memory-budgets.ts'
import { Pacing } from './pacing.ts'
import { serveAllProtocols } from './serve-protocols.ts'
import { Siblings } from './siblings.ts'
import { withStreamSlots } from './stream-slots.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'
import { newThrottles, type Throttles, throttledNetwork } from './throttled-network.ts'

export interface ExchangeOptions {
  /** Bytes per second for all background fetches together; undefined is no limit. */
  backgroundRate?: number | undefined
  /** Bytes per second for all outgoing block traffic; 0 or undefined is no limit. */
  uploadRate?: number | undefined
  /** Bytes per second for all incoming block traffic; 0 or undefined is no limit. */
  downloadRate?: number | undefined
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
  const crowd = scope.use(new Crowd(deps.clock, deps.store))
  const bitswap = await serveAllProtocols(deps, { crowd, held, status }, scope)

  const pacing = new Pacing(deps, { bytesPerSecond: options.backgroundRate })
  return new Exchange({ ...deps, pacing, crowd }, bitswap, status, scope.move())
}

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
  readonly #connector: Connector

  constructor(deps: ExchangeParts, bitswap: Bitswap, status: ExchangeStatus, scope: Scope) {
    const network = withStreamSlots(deps.network, (peer) => this.#idle.closeOne(peer))
    this.#deps = { ...deps, network }
    this.#bitswap = bitswap
    this.#status = status
    this.#scope = scope

    const gateways = deps.https && new Gateways({ https: deps.https, download: deps.download, clock: deps.clock })
    this.#idle = scope.use(new IdleSuppliers(deps.clock, network.isAwaited))
    this.#connector = new Connector(this.#deps, bitswap, this.#idle, gateways)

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
        return await this.#connector.connect(provider, this.#countingReceivedBytes(events), connectOptions)
      },
      windows: this.#deps.windows,
      mayWiden: (peer: PeerId) => members().some((member) => member.peer === peer),
      pingMsOf: (peer: PeerId) => network.connected().find((connected) => connected.peer === peer)?.latencyMs,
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
    if (isSealed(cid)) return true

    const involvesStorageMachine = isBlind?.(peer) || isBlind?.(network.self)
    return !involvesStorageMachine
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

    return this.#connector.connectOverLibp2p(provider, this.#countingReceivedBytes(events), {})
  }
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
