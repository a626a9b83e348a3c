// Parses a hub's response: records of the Delegated Routing V1 HTTP API, as JSON or newline-delimited JSON. The hub is
// untrusted, so parsing takes bounded time and memory, and returns only well-formed peers.
// Format: https://specs.ipfs.tech/routing/http-routing-v1/

import { httpsUrlOf } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { readPeerId } from '../../core/peer-id.ts'
import { RoutingError } from './errors.ts'
import { routingLimits } from './limits.ts'

/** True for a multiaddr that this peer could dial. */
export type IsAddress = (text: string) => boolean

/** The records of a JSON response, not yet validated. Throws HUB_FAILED. */
export function recordsOf(text: string, list: 'Providers' | 'Peers'): unknown[] {
  const document = parse(text)
  const records = (document as Record<string, unknown> | null)?.[list]

  // Some servers say null for an empty list.
  if (records === null || (records === undefined && isEmptyObject(document))) return []
  if (!Array.isArray(records)) throw garbage(`it sends JSON without a list of ${list}`)
  return records
}

/**
 * Yields the records of a newline-delimited response as they arrive. For a line that is no record, it yields the error
 * that describes it, and goes on.
 */
export async function* recordLines(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
  const decoder = new TextDecoder()
  let unfinishedLine = ''

  for await (const piece of pieces) {
    const lines = (unfinishedLine + decoder.decode(piece, { stream: true })).split('\n')
    // Of a line that is too long, keep only enough to recognize it as such.
    unfinishedLine = lines.pop()!.slice(0, routingLimits.hubRecordCharactersMax + 1)
    for (const line of lines) if (line.trim() !== '') yield parseLine(line)
  }

  if (unfinishedLine.trim() !== '') yield parseLine(unfinishedLine)
}

/**
 * Yields the peers that records name, and skips records that are unreadable or repeated. Throws HUB_FAILED if there are
 * only records that no router would send.
 */
export async function* peersOf(
  records: AsyncIterable<unknown> | Iterable<unknown>,
  isAddress: IsAddress,
): AsyncGenerator<PeerInfo> {
  const seen = new Set<string>()
  let examinedCount = 0
  const isAddressWithinLimit: IsAddress = (text) => examinedCount++ < routingLimits.hubItemsMax && isAddress(text)
  let problem: RoutingError | undefined
  let isRouter = false

  for await (const record of records) {
    const info = peerOfRecord(record, isAddressWithinLimit)
    // The specification lets routers add schemas, which clients must ignore.
    if (info || hasSchema(record)) isRouter = true
    else problem ??= record instanceof RoutingError ? record : garbage('none of its records names a peer')

    const key = JSON.stringify(info)
    if (info && !seen.has(key)) {
      seen.add(key)
      yield info
    }

    examinedCount++
    if (seen.size === limits.hubRecordsMax || examinedCount >= routingLimits.hubItemsMax) break
  }

  if (problem && !isRouter) throw problem
}

function hasSchema(record: unknown): boolean {
  return typeof (record as { Schema?: unknown } | null)?.Schema === 'string'
}

/** The peer that a record names, without its invalid addresses; undefined if the record has no valid PeerId. */
function peerOfRecord(record: unknown, isAddress: IsAddress): PeerInfo | undefined {
  const { ID: id, Addrs: addresses } = (record ?? {}) as Record<string, unknown>
  const peer = typeof id === 'string' ? readPeerId(id) : undefined
  if (!peer) return undefined

  const texts = new Set(Array.isArray(addresses) ? addresses : [])
  const valid = new Set<string>()
  for (const text of texts) {
    if (valid.size === limits.addressesPerPeerMax) break
    if (typeof text !== 'string') continue

    const bare = bareFor(peer, text, isAddress)
    if (bare !== undefined) valid.add(bare)
  }

  return { peer, addresses: [...valid] }
}

// Removes the `/p2p/…` suffix, and rejects the address if the suffix names a different peer.
function bareFor(peer: PeerId, text: string, isAddress: IsAddress): string | undefined {
  if (text.length > limits.addressCharactersMax) return undefined
  if (!isAddress(text) && !httpsUrlOf(text)) return undefined

  const [, bare = text, namedPeer] = /^(.*)\/p2p\/([^/]+)$/.exec(text) ?? []
  const namesOther = namedPeer !== undefined && readPeerId(namedPeer) !== peer
  return namesOther ? undefined : bare
}

function parseLine(line: string): unknown {
  if (line.length > routingLimits.hubRecordCharactersMax) return garbage('it sends a record that is too long')

  try {
    return parse(line)
  } catch (error) {
    return error
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw garbage('what it sends is not JSON', error)
  }
}

function isEmptyObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.keys(value).length === 0
}

/** The error for a response that does not follow the protocol. */
export function garbage(why: string, cause?: unknown): RoutingError {
  return new RoutingError('HUB_FAILED', `does not answer as a hub does: ${why}; is the URL right?`, { cause })
}
