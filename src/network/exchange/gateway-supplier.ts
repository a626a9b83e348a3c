// A supplier that speaks only HTTPS. Each block is one request for `application/vnd.ipld.raw`, and the fetch verifies it
// like any other. Protocol: https://specs.ipfs.tech/http-gateways/trustless-gateway/
import type { CID } from 'multiformats/cid'
import { type Clock, sleep } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { HttpsGet } from '../../core/ports.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'
import type { Throttle } from './throttle.ts'

interface GatewayDeps {
  https: HttpsGet
  download: Pick<Throttle, 'isLimited' | 'take'>
  clock: Clock
}

const accept = 'application/vnd.ipld.raw'
/** Statuses that concern one block. A gateway that searches for a block in vain answers with 504. */
const lackingStatuses = new Set([403, 404, 410, 451, 504])
const busyStatuses = new Set([429, 502, 503])

export class GatewaySupplier implements Supplier {
  readonly peer: PeerId
  readonly #deps: GatewayDeps
  readonly #events: SupplierEvents
  /** The provider's base URLs that have not failed. The first is in use. */
  readonly #urls: string[]
  readonly #queue: CID[] = []
  readonly #stop = new AbortController()
  #running = 0

  constructor(deps: GatewayDeps, { peer, urls }: { peer: PeerId; urls: string[] }, events: SupplierEvents) {
    this.peer = peer
    this.#deps = deps
    this.#urls = [...urls]
    this.#events = events
  }

  ask(cids: CID[]): void {
    this.#queue.push(...cids)
    while (this.#hasWork && this.#running < exchangeLimits.gatewayRequestsMax) void this.#work()
  }

  close(): void {
    this.#stop.abort(new ExchangeError('CLOSED', 'the fetch is over'))
  }

  get #hasWork(): boolean {
    return this.#queue.length > 0 && !this.#stop.signal.aborted
  }

  async #work(): Promise<void> {
    this.#running++
    // A signal for each lane, because Node.js warns of many listeners on one.
    const signal = AbortSignal.any([this.#stop.signal])

    while (this.#hasWork) {
      const cid = this.#queue.shift()!
      const url = this.#urls[0]!
      try {
        await this.#events.onAnswer(cid, await this.#get(`${url}/ipfs/${cid}?format=raw`, signal))
      } catch (error) {
        this.#queue.unshift(cid)
        this.#onFailure(url, error)
      }
    }
    this.#running--
  }

  #onFailure(url: string, error: unknown): void {
    if (this.#urls[0] === url) this.#urls.shift()
    if (this.#urls.length > 0 || this.#stop.signal.aborted) return

    this.close()
    this.#events.onGone(error)
  }

  /** Undefined if the provider lacks the block. The fetch drops a supplier that stays busy for too long. */
  async #get(url: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    for (;;) {
      const { status, retryAfter, body } = await this.#deps.https(url, { accept, signal })
      const bytes = await this.#read(body, { isBlock: status === 200, signal })

      if (status === 200) return bytes
      if (lackingStatuses.has(status)) return undefined
      if (!busyStatuses.has(status)) throw new ExchangeError('PEER_BROKEN', `it answers with HTTP status ${status}`)

      const { firstMs, mostMs } = exchangeLimits.gatewayRetry
      const askedMs = Number(retryAfter) * 1_000 || 0
      await sleep(this.#deps.clock, Math.min(Math.max(askedMs, firstMs), mostMs), signal)
    }
  }

  async #read(
    body: AsyncIterable<Uint8Array>,
    { isBlock, signal }: { isBlock: boolean; signal: AbortSignal },
  ): Promise<Uint8Array> {
    const { download } = this.#deps
    const pieces: Uint8Array[] = []
    let sizeBytes = 0

    for await (const piece of body) {
      sizeBytes += piece.byteLength
      if (sizeBytes > limits.blockBytesMax)
        throw new ExchangeError('PEER_BROKEN', 'its answer is larger than any block')

      if (download.isLimited) await download.take(piece.byteLength, signal)
      if (isBlock) this.#events.onBytes?.(piece.byteLength)
      pieces.push(piece)
    }
    return Buffer.concat(pieces)
  }
}
