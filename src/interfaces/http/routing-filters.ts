// The filters of the Delegated Routing V1 HTTP API, which select addresses by transport and peers by transfer protocol.
// Pure.
// Rules: https://specs.ipfs.tech/ipips/ipip-0484/
import { httpLimits } from './limits.ts'

export interface PeerRecord {
  Schema: 'peer'
  ID: string
  Addrs: string[]
  /** Transfer protocols; empty when they are not known. */
  Protocols: string[]
}

export interface Filters {
  addresses: string[]
  protocols: string[]
}

const protocolCharactersMax = 63

/** Undefined if the query has too many filters, or a filter name is too long. */
export function filtersOf(query: Record<string, unknown>): Filters | undefined {
  const addresses = listOf(query['filter-addrs'])
  const protocols = listOf(query['filter-protocols'])
  return addresses && protocols && { addresses, protocols }
}

function listOf(value: unknown): string[] | undefined {
  const values = Array.isArray(value) ? value : [value ?? '']
  const texts = values.flatMap((text) => String(text).split(','))
  const names = texts.map((text) => text.trim().toLowerCase()).filter((text) => text !== '')

  if (names.length > httpLimits.routingFiltersMax) return undefined
  if (names.some((name) => name.length > protocolCharactersMax)) return undefined
  return names
}

/** The record with only the matching addresses; undefined if the filters exclude the peer. */
export function filtered(record: PeerRecord, { addresses, protocols }: Filters): PeerRecord | undefined {
  if (protocols.length > 0 && !speaksOne(record.Protocols, protocols)) return undefined
  if (addresses.length === 0) return record
  if (record.Addrs.length === 0) return addresses.includes('unknown') ? record : undefined

  const kept = record.Addrs.filter((address) => passes(address, addresses))
  return kept.length > 0 ? { ...record, Addrs: kept } : undefined
}

function speaksOne(spoken: string[], wanted: string[]): boolean {
  if (spoken.length === 0) return wanted.includes('unknown')
  return spoken.some((protocol) => wanted.includes(protocol.toLowerCase()))
}

// If there is no positive filter, an address passes unless a negative filter matches it.
function passes(address: string, filters: string[]): boolean {
  const names = new Set(address.toLowerCase().split('/'))
  const refused = filters.filter((name) => name.startsWith('!')).map((name) => name.slice(1))
  const wanted = filters.filter((name) => !name.startsWith('!') && name !== 'unknown')

  if (refused.some((name) => names.has(name))) return false
  if (wanted.length === 0) return !isOnlyUnknown(filters)
  return wanted.some((name) => names.has(name))
}

// A filter of only `unknown` excludes every peer whose addresses are known.
function isOnlyUnknown(filters: string[]): boolean {
  return filters.every((name) => name === 'unknown')
}
