// The routes of the Delegated Routing V1 HTTP API, which a hub serves to its network and a peer to local programs. They
// look up providers, peer addresses and IPNS records; lists are sent as JSON or NDJSON. An empty result has status 200
// (IPIP-513). Only IPNS records can be PUT, because they are signed. The specification has no signature for provider
// announcements, so providers use the DHT instead.
// Protocol: https://specs.ipfs.tech/routing/http-routing-v1/

import { createHash } from 'node:crypto'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { parseIpnsName } from '../../core/ipns-name.ts'
import { limits } from '../../core/limits.ts'
import type { Provider } from '../../core/peer.ts'
import { readPeerId } from '../../core/peer-id.ts'
import type { RoutedPeer, RoutingIndex } from '../../core/routing-index.ts'
import { times } from '../../core/times.ts'
import { accepts } from './accept.ts'
import { httpTimes } from './limits.ts'
import { drained } from './replies.ts'
import { type Filters, filtered, filtersOf, type PeerRecord } from './routing-filters.ts'

export interface RoutingDeps {
  /** Without `publishIpns`, the API is read-only. */
  index: Pick<RoutingIndex, 'providers' | 'peer' | 'ipns'> & Partial<Pick<RoutingIndex, 'publishIpns'>>
  clock: Clock
}

export interface RoutingOptions {
  /** Whether lookups also query hubs. True only when serving local programs. */
  hubs: boolean
}

const json = 'application/json'
const ndjson = 'application/x-ndjson'
const ipnsRecord = 'application/vnd.ipfs.ipns-record'
const bitswap = 'transport-bitswap'
const filtersTooLarge = 'a filter is too long, or there are too many'
/** The latest time that a `Date` can hold. */
const dateMaxMs = 8.64e15

/** Adds the paths below `/routing/v1` to a server. */
export function routeRouting(app: FastifyInstance, deps: RoutingDeps, { hubs }: RoutingOptions): void {
  const { index } = deps
  app.addContentTypeParser(ipnsRecord, { parseAs: 'buffer', bodyLimit: limits.ipnsRecordBytesMax }, (_, body, done) =>
    done(null, body),
  )

  app.get<{ Params: { cid: string } }>('/routing/v1/providers/:cid', async (request, reply) => {
    const cid = cidOf(request.params.cid)
    if (!cid) return refuse(reply, 422, 'this is not a CID')
    const filters = filtersOf(request.query as Record<string, unknown>)
    if (!filters) return refuse(reply, 422, filtersTooLarge)

    await sendRecords(deps, { request, reply, list: 'Providers', filters }, async function* (signal) {
      for await (const provider of index.providers(cid, { hubs, signal })) yield providerRecord(provider)
    })
    return reply
  })

  app.get<{ Params: { peer: string } }>('/routing/v1/peers/:peer', async (request, reply) => {
    const peer = readPeerId(request.params.peer)
    if (!peer) return refuse(reply, 422, 'this is not a PeerId')
    const filters = filtersOf(request.query as Record<string, unknown>)
    if (!filters) return refuse(reply, 422, filtersTooLarge)

    await sendRecords(deps, { request, reply, list: 'Peers', filters }, async function* (signal) {
      const found = await index.peer(peer, { signal })
      if (found) yield peerRecord(found)
    })
    return reply
  })

  app.get<{ Params: { name: string } }>('/routing/v1/ipns/:name', (request, reply) => getIpns(deps, request, reply))
  app.put<{ Params: { name: string } }>('/routing/v1/ipns/:name', (request, reply) => putIpns(deps, request, reply))
}

interface RecordsRequest {
  request: FastifyRequest
  reply: FastifyReply
  list: 'Providers' | 'Peers'
  filters: Filters
}

// Sends the records as JSON or NDJSON. It waits for the first record before it sets the headers, because an empty
// result gets a shorter cache lifetime.
async function sendRecords(
  { clock }: RoutingDeps,
  { request, reply, list, filters }: RecordsRequest,
  find: (signal: AbortSignal) => AsyncGenerator<PeerRecord>,
): Promise<void> {
  const gone = new AbortController()
  reply.raw.on('close', () => gone.abort(new Error('the caller went away')))
  const records = distinctFiltered(find(gone.signal), filters)
  const first = await records.next()

  const isStream = accepts(request.headers.accept, ndjson)
  const freshMs = first.done ? httpTimes.routingEmptyFreshMs : httpTimes.routingFreshMs
  reply.header('content-type', isStream ? ndjson : json)
  setCacheHeaders(reply, clock, freshMs, httpTimes.routingStaleMs)

  if (!isStream) {
    const all = first.done ? [] : [first.value, ...(await Array.fromAsync(records))]
    await reply.send(Buffer.from(JSON.stringify({ [list]: all })))
    return
  }

  await streamRecords(reply, first, records, gone.signal)
}

/** Sends `first` and then the `rest` as NDJSON, each as soon as it is found. */
async function streamRecords(
  reply: FastifyReply,
  first: IteratorResult<PeerRecord>,
  rest: AsyncGenerator<PeerRecord>,
  signal: AbortSignal,
): Promise<void> {
  const { raw } = reply
  reply.hijack()
  raw.writeHead(200, reply.getHeaders() as Record<string, string>)

  try {
    let next = first
    while (!next.done && !signal.aborted) {
      if (!raw.write(`${JSON.stringify(next.value)}\n`)) await drained(raw, signal)
      next = await rest.next()
    }
    raw.end()
  } catch {
    // The status has already been sent. Break the connection, so that a partial result does not look complete.
    raw.destroy()
  }
}

/** Filters the records and removes duplicates, yielding at most `limits.hubRecordsMax` peers. */
async function* distinctFiltered(records: AsyncGenerator<PeerRecord>, filters: Filters): AsyncGenerator<PeerRecord> {
  const addressCounts = new Map<string, number>()

  for await (const record of records) {
    // Several sources may report one peer. Repeat it only if the earlier record had no addresses and this one does.
    const earlierCount = addressCounts.get(record.ID)
    const addsAddresses = earlierCount === 0 && record.Addrs.length > 0
    if (earlierCount !== undefined && !addsAddresses) continue

    const filteredRecord = filtered(record, filters)
    if (!filteredRecord) continue

    addressCounts.set(record.ID, filteredRecord.Addrs.length)
    yield filteredRecord
    if (addressCounts.size === limits.hubRecordsMax) return
  }
}

async function getIpns(
  { index, clock }: RoutingDeps,
  request: FastifyRequest<{ Params: { name: string } }>,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const name = nameOf(request.params.name)
  if (!name) return refuse(reply, 400, 'this is not an IPNS name of an Ed25519 key')
  if (!accepts(request.headers.accept, ipnsRecord)) return refuse(reply, 406, `ask again with 'Accept: ${ipnsRecord}'`)

  const record = await index.ipns(name)
  if (!record) {
    setCacheHeaders(reply, clock, httpTimes.routingEmptyFreshMs, httpTimes.routingEmptyFreshMs)
    return reply.type('text/plain; charset=utf-8').send('no record of this name was found')
  }

  const untilMs = Number(record.validUntilNs / 1_000_000n)
  const leftMs = Math.max(0, untilMs - clock.nowMs())
  setCacheHeaders(reply, clock, Math.min(record.ttlMs || times.ipnsFreshMs, leftMs), leftMs)
  reply.header('etag', `"${createHash('sha256').update(record.bytes).digest('base64url')}"`)
  // A record's expiry can be beyond the range of `Date`.
  if (untilMs <= dateMaxMs) reply.header('expires', new Date(untilMs).toUTCString())

  return reply.type(ipnsRecord).send(Buffer.from(record.bytes))
}

async function putIpns(
  { index }: RoutingDeps,
  request: FastifyRequest<{ Params: { name: string } }>,
  reply: FastifyReply,
): Promise<FastifyReply> {
  if (!index.publishIpns) return refuse(reply, 501, 'this server accepts no IPNS records')

  const name = nameOf(request.params.name)
  if (!name) return refuse(reply, 400, 'this is not an IPNS name of an Ed25519 key')
  if (!(request.body instanceof Uint8Array))
    return refuse(reply, 406, `send the IPNS record with 'Content-Type: ${ipnsRecord}'`)

  try {
    await index.publishIpns(name, request.body)
    return reply.send()
  } catch (error) {
    if (codeOf(error) === 'IPNS_INVALID' || codeOf(error) === 'IPNS_EXPIRED')
      return refuse(reply, 400, sentenceOf(error))
    throw error
  }
}

/** Replies with a REQUEST_INVALID error. */
export function refuse(reply: FastifyReply, status: number, message: string): FastifyReply {
  return reply.status(status).send({ error: { code: 'REQUEST_INVALID', message } })
}

function setCacheHeaders(reply: FastifyReply, clock: Clock, freshMs: number, staleMs: number): void {
  const fresh = Math.floor(freshMs / 1000)
  const stale = Math.floor(staleMs / 1000)
  // Shared caches must not store responses to authenticated requests.
  const visibility = reply.request.headers.authorization === undefined ? 'public' : 'private'
  reply.headers({
    'cache-control': `${visibility}, max-age=${fresh}, stale-while-revalidate=${stale}, stale-if-error=${stale}`,
    'last-modified': new Date(clock.nowMs()).toUTCString(),
    vary: 'Accept',
  })
}

// Bitswap support is known for cluster members, and for peers that replied that they have the block.
function providerRecord({ peer, addresses, via }: Provider): PeerRecord {
  const isKnown = via === 'own' || via === 'ring' || via === 'peers'
  return { Schema: 'peer', ID: peer, Addrs: addresses, Protocols: isKnown ? [bitswap] : [] }
}

function peerRecord({ peer, addresses, protocols }: RoutedPeer): PeerRecord {
  const speaksBitswap = protocols.some((protocol) => protocol.startsWith('/ipfs/bitswap/'))
  return { Schema: 'peer', ID: peer, Addrs: addresses, Protocols: speaksBitswap ? [bitswap] : [] }
}

function cidOf(text: string): CID | undefined {
  if (text.length > limits.cidCharactersMax) return undefined
  try {
    return CID.parse(text)
  } catch {
    return undefined
  }
}

function nameOf(text: string) {
  try {
    return parseIpnsName(text)
  } catch {
    return undefined
  }
}
