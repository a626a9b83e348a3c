// A stateless HTTP client that asks one hub for the providers of a CID (Delegated Routing V1). The answer is untrusted:
// its size, number of records and duration are bounded, and any failure becomes an error that names the hub.
// Protocol: https://specs.ipfs.tech/routing/http-routing-v1/

import type { CID } from 'multiformats/cid'
import * as inviteAdvice from '../../advice/invites.ts'
import { type Abortable, linkedController } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { BaseError } from '../../base/errors.ts'
import type { HttpAnswer, HttpGet } from '../../base/outgoing.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { retryAfterMs } from '../../core/retry-after.ts'
import { RoutingError } from './errors.ts'
import { HubBusy, hubFailure } from './hub-failures.ts'
import { garbage, type IsAddress, peersOf, recordLines, recordsOf } from './hub-records.ts'
import { routingLimits, routingTimes } from './limits.ts'

export interface HubClientDeps {
  fetch: HttpGet
  isAddress: IsAddress
  /** The bearer token that a hub of a private network requires. */
  token: () => string | undefined
  clock: Clock
}

/** `timeoutMs` is `hubMs` by default. */
type Asking = Abortable & { timeoutMs?: number }

const json = 'application/json'
const ndjson = 'application/x-ndjson'
/**
 * Asks for peers that potluck can dial and fetch from, and for those whose addresses or protocols the hub does not
 * know.
 */
const filters =
  'filter-addrs=unknown,tcp,dnsaddr,https,tls&filter-protocols=unknown,transport-bitswap,transport-ipfs-gateway-http'

/** Yields up to `limits.hubRecordsMax` providers as they arrive. Throws HUB_FAILED or the signal's reason. */
export function hubProviders(deps: HubClientDeps, hub: string, cid: CID, options?: Asking) {
  return ask(deps, hub, `providers/${cid.toV1()}?${filters}`, 'Providers', options)
}

/** Yields the hub's records of a peer. Throws HUB_FAILED or the signal's reason. */
export function hubPeers(deps: HubClientDeps, hub: string, peer: PeerId, options?: Asking) {
  return ask(deps, hub, `peers/${peer}`, 'Peers', options)
}

async function* ask(
  deps: HubClientDeps,
  hub: string,
  path: string,
  list: 'Providers' | 'Peers',
  { signal, timeoutMs = routingTimes.hubMs }: Asking = {},
): AsyncGenerator<PeerInfo> {
  const { controller, detach } = linkedController(signal)
  const timeout = new BaseError('TIMED_OUT', 'it took too long')
  const cancel = deps.clock.timer(timeoutMs, () => controller.abort(timeout))

  try {
    const headers: Record<string, string> = { accept: `${ndjson}, ${json};q=0.9` }
    const token = deps.token()
    if (token !== undefined) headers.authorization = `Bearer ${token}`

    const response = await deps.fetch(`${hub}/routing/v1/${path}`, { headers, signal: controller.signal })
    yield* peersIn(response, list, deps)
  } catch (error) {
    signal?.throwIfAborted()
    throw hubFailure(hub, controller.signal.aborted ? timeout : error)
  } finally {
    cancel()
    detach()
    // Discards the rest of the response.
    controller.abort(timeout)
  }
}

async function* peersIn(response: HttpAnswer, list: 'Providers' | 'Peers', { isAddress, clock }: HubClientDeps) {
  if (response.status === 404) return
  if (response.status !== 200) throw refusal(response, clock.nowMs())

  const contentType = response.headers.get('content-type') ?? 'nothing'
  const type = contentType.split(';', 1)[0]!.trim().toLowerCase()
  if (type !== json && type !== ndjson) throw garbage(`it sends ${type.slice(0, 80)}`)

  const body = bounded(response.body ?? [])
  const records = type === ndjson ? recordLines(body) : recordsOf(await textOf(body), list)
  yield* peersOf(records, isAddress)
}

async function* bounded(body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let size = 0
  for await (const piece of body) {
    size += piece.byteLength
    if (size > routingLimits.hubAnswerBytesMax) throw garbage('its answer is too long')
    yield piece
  }
}

async function textOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  return Buffer.concat(await Array.fromAsync(pieces)).toString()
}

function refusal(answer: HttpAnswer, nowMs: number): RoutingError {
  const { status, headers } = answer
  const pauseMs = retryAfterMs(headers.get('retry-after'), nowMs)
  if (status === 429)
    return new HubBusy('is limiting the rate of requests; try again later', pauseMs ?? routingTimes.hubRestMs)

  // Without Retry-After, a 503 usually comes from a proxy whose server is down.
  if (pauseMs === undefined) return failureOf(answer)
  return new HubBusy(status >= 500 ? 'is busy; try again later' : failureOf(answer).message, pauseMs)
}

function failureOf({ status, headers }: HttpAnswer): RoutingError {
  if (status === 401 || status === 403)
    return hubFailed(
      advise`refuses this peer: the hub belongs to another cluster, or the cluster secret was replaced and ${inviteAdvice.neededByHub}`,
    )

  if (status >= 300 && status < 400) {
    const location = headers.get('location')?.slice(0, 120)
    const where = location ? ` to ${location}` : ''
    return hubFailed(`has moved${where}: set that as its URL if you trust it`)
  }

  if (status >= 500) return hubFailed(`reports a server error (status ${status})`)
  return garbage(`it answers with status ${status}`)
}

function hubFailed(sentence: Sentence): RoutingError {
  return new RoutingError('HUB_FAILED', sentence, { retryable: true })
}
