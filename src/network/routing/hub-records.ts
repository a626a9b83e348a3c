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
  return records.slice(0, limits.hubRecordsMax)
}

/** Yields the records of a newline-delimited response as they arrive. Throws HUB_FAILED. */
export async function* recordLines(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
  const decoder = new TextDecoder()
  let unfinishedLine = ''

  for await (const piece of pieces) {
    const lines = (unfinishedLine + decoder.decode(piece, { stream: true })).split('\n')
    unfinishedLine = lines.pop() ?? ''
    for (const line of lines) if (line.trim() !== '') yield parseLine(line)
    if (unfinishedLine.length > routingLimits.hubRecordCharactersMax) throw garbage('it sends an unterminated record')
  }

  if (unfinishedLine.trim() !== '') yield parseLine(unfinishedLine)
}

/** The peer that a record names, without its invalid addresses; undefined if the record has no valid PeerId. */
export function peerOfRecord(record: unknown, isAddress: IsAddress): PeerInfo | undefined {
  const { ID: id, Addrs: addresses } = (record ?? {}) as Record<string, unknown>
  const peer = typeof id === 'string' ? readPeerId(id) : undefined
  if (!peer) return undefined

  const texts = Array.isArray(addresses) ? addresses.slice(0, limits.addressesPerPeerMax) : []
  const valid = new Set<string>()
  for (const text of texts) {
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
  if (line.length > routingLimits.hubRecordCharactersMax) throw garbage('it sends a record that is too long')
  return parse(line)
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
