// Requests to trustless gateways, for all fetches together. A gateway that asks for a pause gets it from all of them.
// Requests wait for the end of a short pause. During a longer one they fail, so that other providers are asked.
// Protocol: https://specs.ipfs.tech/http-gateways/trustless-gateway/

import { type Abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { HttpsGet } from '../../core/ports.ts'
import { retryAfterMs } from '../../core/retry-after.ts'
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

interface Pausing {
  /** Called with the rest of a pause that the gateway has asked for. */
  onPause?: ((pauseMs: number) => void) | undefined
}

interface Receiving extends Pausing {
  signal: AbortSignal
  onBytes?: ((bytes: number) => void) | undefined
}

interface Answer {
  status: number
  bytes: Uint8Array
  /** A server error with a pause, after which the same request may succeed. */
  isTemporary: boolean
}

const accept = 'application/vnd.ipld.raw'
/** The empty block, with which the specification lets clients test a gateway. */
const probeCid = 'bafkqaaa'
/** Statuses that mean "try again later", even without Retry-After. */
const busyStatuses = new Set([429, 503])
/** Statuses that concern one block. A gateway that searches for a block in vain answers with 504. */
const lackingStatuses = new Set([403, 404, 410, 451, 504])
/** Some gateways report a missing block with status 500, and a text that starts in one of these ways. */
const lackingTexts = [
  'ipld: could not find node',
  'peer does not have',
  'getting pieces containing cid',
  'failed to load root node',
]

export class Gateways {
  readonly #deps: GatewaysDeps
  readonly #busyUntilMs = new Lru<string, number>(exchangeLimits.providersTriedMax)

  constructor(deps: GatewaysDeps) {
    this.#deps = deps
  }

  /** The first of a provider's base URLs that answers, followed by the untried ones. Throws PEER_BROKEN. */
  async reach(urls: readonly string[], options: Abortable & Pausing): Promise<string[]> {
    const { onPause } = options
    let failure: unknown
    for (const [at, url] of urls.entries()) {
      const probe = (signal: AbortSignal): Promise<unknown> => this.#request(url, probeCid, { signal, onPause })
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
        const { status, bytes, isTemporary } = await this.#request(url, cid, options)
        if (status === 200) return bytes
        if (!isTemporary && saysLacking(status, bytes)) return undefined
        throw new Error(`it answers with HTTP status ${status}`)
      } catch (error) {
        if (options.signal.aborted || attempt === exchangeLimits.gatewayAttempts) throw requestFailed(url, error)
      }
    }
  }

  async #request(url: string, cid: string, options: Receiving): Promise<Answer> {
    const { https, clock } = this.#deps
    const { signal } = options

    const pauseMs = (this.#busyUntilMs.get(url) ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs()
    if (pauseMs > 0) options.onPause?.(pauseMs)
    if (pauseMs > times.askMs) throw new Error(`it is busy, and asks to be tried again in ${formatTime(pauseMs)}`)
    if (pauseMs > 0) await sleep(clock, pauseMs, signal)

    const { status, retryAfter, body } = await https(`${url}/ipfs/${cid}?format=raw`, { accept, signal })
    const askedMs = status === 200 ? undefined : retryAfterMs(retryAfter, clock.nowMs())
    if (askedMs !== undefined || busyStatuses.has(status))
      this.#pause(url, askedMs ?? exchangeLimits.gatewayPauseMs, options)

    // The body of an error does not count as progress.
    const bytes = await this.#read(body, status === 200 ? options : { signal })
    return { status, bytes, isTemporary: status >= 500 && askedMs !== undefined }
  }

  #pause(url: string, pauseMs: number, { onPause }: Pausing): void {
    this.#busyUntilMs.set(url, this.#deps.clock.monotonicMs() + pauseMs)
    onPause?.(pauseMs)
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

function saysLacking(status: number, body: Uint8Array): boolean {
  if (status !== 500) return lackingStatuses.has(status)

  const start = Buffer.from(body.subarray(0, 100)).toString()
  return lackingTexts.some((text) => start.startsWith(text))
}

function requestFailed(url: string, cause: unknown): ExchangeError {
  return new ExchangeError('PEER_BROKEN', `the request to ${url} failed: ${sentenceOf(cause)}`, { cause })
}
