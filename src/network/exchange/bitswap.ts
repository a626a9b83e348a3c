// Serves Bitswap 1.2. It reads incoming messages, whether a peer opens a stream for each or sends many on one, and
// keeps one `BitswapPeer` per remote peer.
import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import type { PeerId } from '../../core/peer.ts'
import { PeerBudget } from '../../core/peer-budget.ts'
import type { Channel } from '../../core/ports.ts'
import { bitswapProtocol } from './bitswap-message.ts'
import { type BitswapDeps, BitswapPeer, BitswapSupplier } from './bitswap-peer.ts'
import { ExchangeError } from './errors.ts'
import { Incoming } from './incoming.ts'
import { exchangeLimits } from './limits.ts'
import type { SupplierEvents } from './supplier.ts'

/** How often the store is checked for blocks that peers have requested and that we lacked ("unmet wants"). */
const meetWantsEveryMs = 1_000

export class Bitswap implements AsyncDisposable {
  readonly #deps: BitswapDeps & { log: Log }
  readonly #peers = new Map<PeerId, BitswapPeer>()
  readonly #scope = new Scope()
  #cancelTimer: (() => void) | undefined

  private constructor(deps: Omit<BitswapDeps, 'unmet'> & { log: Log }) {
    const unmet = new PeerBudget({ most: exchangeLimits.bitswapUnmetMax, each: exchangeLimits.bitswapWantsMax })
    this.#deps = { ...deps, unmet }
  }

  static async open(deps: Omit<BitswapDeps, 'unmet'> & { log: Log }): Promise<Bitswap> {
    const bitswap = new Bitswap(deps)
    const { network } = deps

    const options = { streamsMax: exchangeLimits.bitswapStreamsMax }
    const stopServing = await network.handle(bitswapProtocol, options, (channel) => bitswap.#serve(channel))
    bitswap.#scope.defer(stopServing)

    const stopListening = network.onPeer(({ peer, connected }) => {
      if (connected) return
      bitswap.#drop(peer, new ExchangeError('PEER_BROKEN', 'the peer disconnected', { retryable: true }))
    })
    bitswap.#scope.defer(stopListening)
    bitswap.#scope.defer(network.onDirect((peer) => bitswap.#peers.get(peer)?.noteDirectConnection()))

    return bitswap
  }

  supplier(peer: PeerId, events: SupplierEvents): BitswapSupplier {
    return new BitswapSupplier(this.#ensurePeer(peer), events)
  }

  /** Asks whether a peer has a block. */
  async askHave(peer: PeerId, cid: CID, { signal }: Abortable): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>()
    const events = {
      onAnswer: (_: CID, bytes?: Uint8Array) => resolve(bytes !== undefined),
      onHave: () => resolve(true),
      onGone: reject,
    }

    const supplier = new BitswapSupplier(this.#ensurePeer(peer), events)
    supplier.ask([cid], 'have')
    try {
      return await abortable(promise, signal)
    } finally {
      supplier.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelTimer?.()
    await this.#scope.close()
    for (const peer of [...this.#peers.keys()])
      this.#drop(peer, new ExchangeError('CLOSED', 'the block exchange is shutting down'))
  }

  async #serve(channel: Channel): Promise<void> {
    const { clock, held, log } = this.#deps
    const { peer } = channel
    const onBytes = (bytes: number) => this.#peers.get(peer)?.receiving(bytes)
    const incoming = new Incoming(channel, { clock, budget: held.inbound, onBytes })
    const receive = (message: Uint8Array) => this.#ensurePeer(peer).receive(message)

    try {
      // `next` handles one message, and returns false at the end of the stream.
      while (await incoming.next(exchangeLimits.bitswapMessageBytesMax, receive)) this.#watchWants()
      await channel.close()
    } catch (error) {
      log.debug(`a Bitswap stream from ${peer} failed: ${sentenceOf(error)}`)
      throw error
    }
  }

  #ensurePeer(peer: PeerId): BitswapPeer {
    const bitswapPeer = this.#peers.get(peer) ?? new BitswapPeer(this.#deps, peer)
    this.#peers.set(peer, bitswapPeer)
    return bitswapPeer
  }

  #drop(peer: PeerId, reason: Error): void {
    this.#peers.get(peer)?.drop(reason)
    this.#peers.delete(peer)
  }

  /** While any peer has unmet wants, keeps a timer that answers those whose blocks have arrived. */
  #watchWants(): void {
    if (this.#cancelTimer) return
    const hasUnmetWants = this.#peers.values().some((peer) => peer.hasUnmetWants)
    if (!hasUnmetWants) return

    this.#cancelTimer = this.#deps.clock.timer(meetWantsEveryMs, () => {
      this.#cancelTimer = undefined
      for (const peer of this.#peers.values()) peer.meetWants()
      this.#watchWants()
    })
  }
}
