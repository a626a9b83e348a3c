// The stream to one "helper": another fetcher to which the peer that has the content, the "seeder", has referred this
// one. The helper's blocks are verified here, so that the seeder is not blamed for a helper's corrupt blocks.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Block, type LentMemory } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import { BlocksSupplier } from '../blocks-client.ts'
import { ExchangeError } from '../errors.ts'
import type { SupplierEvents } from '../supplier.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

interface HelperEvents<R> extends Required<Pick<SupplierEvents, 'lend' | 'onBytes' | 'onGone'>> {
  onBlock(request: R, block: Block): Promise<void> | void
  onMissing(request: R): void
}

export class ReferredStream<R extends { cid: CID }> {
  readonly peer: PeerId
  /** The unanswered requests, in order. */
  readonly owed: R[] = []
  readonly #events: HelperEvents<R>
  readonly #stop = new AbortController()
  #stream: BlocksSupplier | undefined
  readonly #unsent: { cid: CID; sizeBytes: number }[] = []
  /** The sizes of the requests that were sent and are not answered, in order, and their sum. */
  readonly #inFlight = { sizes: [] as number[], bytes: 0 }
  /** What the helper has delivered in about the last `queueMs`. Asking for much more would clog a weak uplink. */
  #recentBytes = 0
  #missesInRow = 0
  #silentMs = 0
  #sinceWaitingSignMs = Number.POSITIVE_INFINITY

  constructor(peer: PeerId, open: (peer: PeerId, options: Abortable) => Promise<Channel>, events: HelperEvents<R>) {
    this.peer = peer
    this.#events = events
    const { signal } = this.#stop
    open(peer, { signal }).then(
      (channel) => this.#onOpen(channel),
      (error: unknown) => {
        if (!signal.aborted) events.onGone(error)
      },
    )
  }

  /** Whether the helper has just said that it waits for a block itself. */
  get isWaiting(): boolean {
    return this.#sinceWaitingSignMs <= 1.5 * crowdTimes.signEveryMs
  }

  /** Call this every `checkMs`. Reports a silent helper as gone. */
  check(): void {
    // Decay the count, so that it covers about the last `queueMs`.
    this.#recentBytes *= 1 - crowdTimes.checkMs / crowdTimes.queueMs
    this.#sinceWaitingSignMs += crowdTimes.checkMs
    this.#silentMs = this.owed.length > 0 ? this.#silentMs + crowdTimes.checkMs : 0
    if (this.#silentMs > crowdTimes.silentMs) this.#events.onGone(new ExchangeError('PEER_BROKEN', 'it sends nothing'))
  }

  /** Queues a request until `send` is called. */
  add(request: R, sizeBytes: number): void {
    this.owed.push(request)
    this.#unsent.push({ cid: request.cid, sizeBytes })
  }

  send(): void {
    if (!this.#stream) return

    const cids: CID[] = []
    while (this.#unsent.length > 0 && this.#inFlight.bytes < crowdLimits.firstRequestBytes + this.#recentBytes) {
      const { cid, sizeBytes } = this.#unsent.shift()!
      this.#inFlight.sizes.push(sizeBytes)
      this.#inFlight.bytes += sizeBytes
      cids.push(cid)
    }
    this.#stream.ask(cids)
  }

  close(): void {
    if (this.#stream) this.#stream.close()
    else this.#stop.abort(new ExchangeError('CLOSED', 'the helper is not needed any more'))
  }

  #onOpen(channel: Channel): void {
    if (this.#stop.signal.aborted) {
      channel.abort(this.#stop.signal.reason)
      return
    }

    this.#stream = new BlocksSupplier(channel, {
      ...this.#events,
      onAnswer: (cid, bytes, memory) => this.#onAnswer(cid, bytes, memory),
      onBytes: (bytes) => {
        this.#silentMs = 0
        this.#events.onBytes(bytes)
      },
      onWaiting: () => {
        this.#sinceWaitingSignMs = 0
      },
    })
    this.send()
  }

  /** An error ends the stream, and leaves the request in `owed`. */
  async #onAnswer(cid: CID, bytes: Uint8Array | undefined, memory: LentMemory | undefined): Promise<void> {
    this.#missesInRow = bytes ? 0 : this.#missesInRow + 1
    if (this.#missesInRow > crowdLimits.missesMax) throw new ExchangeError('PEER_BROKEN', 'it lacks the blocks')

    const block = bytes && Block.verify(cid, bytes, memory)
    const request = this.owed.shift()!
    this.#inFlight.bytes -= this.#inFlight.sizes.shift()!
    this.#recentBytes += bytes?.byteLength ?? 0
    this.send()

    if (block) await this.#events.onBlock(request, block)
    else this.#events.onMissing(request)
  }
}
