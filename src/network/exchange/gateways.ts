// Requests to trustless gateways, for all fetches together. A gateway that asks for a pause gets it from all of them.
// Protocol: https://specs.ipfs.tech/http-gateways/trustless-gateway/
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { HttpsGet } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'
import type { Throttle } from './throttle.ts'

interface GatewaysDeps {
  https: HttpsGet
  download: Pick<Throttle, 'isLimited' | 'take'>
  clock: Clock
}

interface Receiving {
  signal: AbortSignal
  onBytes?: ((bytes: number) => void) | undefined
}

const accept = 'application/vnd.ipld.raw'
/** The empty block, with which the specification lets clients test a gateway. */
const probeCid = 'bafkqaaa'
/** Statuses that concern one block. A gateway that searches for a block in vain answers with 504. */
const lackingStatuses = new Set([404, 410, 451, 504])
const busyStatuses = new Set([429, 503])

export class Gateways {
  readonly #deps: GatewaysDeps
  readonly #busyUntilMs = new Lru<string, number>(exchangeLimits.providersTriedMax)

  constructor(deps: GatewaysDeps) {
    this.#deps = deps
  }

  /** The first of a provider's base URLs that answers, followed by the untried ones. Throws PEER_BROKEN. */
  async reach(urls: readonly string[], options: Abortable): Promise<string[]> {
    let failure: unknown
    for (const [at, url] of urls.entries()) {
      const probe = (signal: AbortSignal): Promise<unknown> => this.#request(url, probeCid, { signal })
      try {
        await withDeadline(this.#deps.clock, exchangeLimits.gatewayProbeMs, 'connecting', probe, options)
        return urls.slice(at)
      } catch (error) {
        failure = requestFailed(url, error)
      }
    }
    throw failure
  }

  /** A block's unverified bytes, or undefined if the gateway lacks it. Throws PEER_BROKEN after a few attempts. */
  async block(url: string, cid: string, options: Receiving): Promise<Uint8Array | undefined> {
    for (let attempt = 1; ; attempt++) {
      try {
        const { status, bytes } = await this.#request(url, cid, options)
        if (status === 200) return bytes
        if (lackingStatuses.has(status)) return undefined
        throw new Error(`it answers with HTTP status ${status}`)
      } catch (error) {
        if (options.signal.aborted || attempt === exchangeLimits.gatewayAttempts) throw requestFailed(url, error)
      }
    }
  }

  async #request(url: string, cid: string, options: Receiving): Promise<{ status: number; bytes: Uint8Array }> {
    const { https, clock } = this.#deps
    const { signal } = options

    const pauseMs = (this.#busyUntilMs.get(url) ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs()
    if (pauseMs > times.askMs) throw new Error(`it is busy, and asks to be tried again in ${formatTime(pauseMs)}`)
    if (pauseMs > 0) await sleep(clock, pauseMs, signal)

    const { status, retryAfter, body } = await https(`${url}/ipfs/${cid}?format=raw`, { accept, signal })
    if (busyStatuses.has(status)) this.#noteBusy(url, retryAfter)

    // The body of an error does not count as progress.
    const bytes = await this.#read(body, status === 200 ? options : { signal })
    return { status, bytes }
  }

  /** Pauses requests to a gateway for as long as its Retry-After header asks, within bounds. */
  #noteBusy(url: string, retryAfter: string | undefined): void {
    const { firstMs, mostMs } = exchangeLimits.gatewayRetry
    // A missing or non-numeric header counts as 0.
    const askedMs = Number(retryAfter) * 1_000 || 0
    const busyMs = Math.min(Math.max(askedMs, firstMs), mostMs)

    this.#busyUntilMs.set(url, this.#deps.clock.monotonicMs() + busyMs)
  }

  /** Stops just beyond the largest block, so that the fetch rejects the answer like any wrong one. */
  async #read(body: AsyncIterable<Uint8Array>, { signal, onBytes }: Receiving): Promise<Uint8Array> {
    const { download } = this.#deps
    const pieces: Uint8Array[] = []
    let sizeBytes = 0

    for await (const piece of body) {
      if (download.isLimited) await download.take(piece.byteLength, signal)
      onBytes?.(piece.byteLength)

      pieces.push(piece)
      sizeBytes += piece.byteLength
      if (sizeBytes > limits.blockBytesMax) break
    }
    return Buffer.concat(pieces)
  }
}

function requestFailed(url: string, cause: unknown): ExchangeError {
  return new ExchangeError('PEER_BROKEN', `the request to ${url} failed: ${sentenceOf(cause)}`, { cause })
}
