// A supplier that speaks only HTTPS. Each block is one request, and the fetch verifies it like any other.

import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../core/peer.ts'
import { ExchangeError } from './errors.ts'
import type { Gateways } from './gateways.ts'
import { exchangeLimits } from './limits.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'

export class GatewaySupplier implements Supplier {
  readonly peer: PeerId
  readonly #gateways: Gateways
  readonly #events: SupplierEvents
  /** The provider's base URLs that have not failed. The first is in use. */
  readonly #urls: string[]
  readonly #queue: CID[] = []
  readonly #stop = new AbortController()
  #workerCount = 0

  constructor(gateways: Gateways, { peer, urls }: { peer: PeerId; urls: string[] }, events: SupplierEvents) {
    this.peer = peer
    this.#gateways = gateways
    this.#urls = [...urls]
    this.#events = events
  }

  ask(cids: CID[]): void {
    this.#queue.push(...cids)
    // Each worker increments the count before its first `await`, which ends this loop.
    while (this.#hasWork && this.#workerCount < exchangeLimits.gatewayRequestsMax) void this.#runWorker()
  }

  close(): void {
    this.#stop.abort(new ExchangeError('CLOSED', 'the fetch is over'))
  }

  get #hasWork(): boolean {
    return this.#queue.length > 0 && !this.#stop.signal.aborted
  }

  async #runWorker(): Promise<void> {
    this.#workerCount++
    // Each worker has its own signal, because Node.js warns of many listeners on one.
    const signal = AbortSignal.any([this.#stop.signal])

    const { onBytes, onPause } = this.#events

    while (this.#hasWork) {
      const cid = this.#queue.shift()!
      const url = this.#urls[0]!
      try {
        const bytes = await this.#gateways.block(url, `${cid}`, { signal, onBytes, onPause })
        await this.#events.onAnswer(cid, bytes)
      } catch (error) {
        this.#queue.unshift(cid)
        this.#onFailure(url, error)
      }
    }
    this.#workerCount--
  }

  #onFailure(url: string, error: unknown): void {
    if (this.#urls[0] === url) this.#urls.shift()
    if (this.#urls.length > 0 || this.#stop.signal.aborted) return

    this.close()
    this.#events.onNoise?.()
    this.#events.onGone(error)
  }
}
