// Parses the pin objects and listing filters of the Pinning Service API. Pure. Throws REQUEST_INVALID.
import { parseRef } from '../../../core/ref.ts'
import { isObject } from '../../../peer/http-client/check.ts'
import { contentKey, type RequestedPin, requestStates, type ServiceRequest } from '../../../peer/kubo/request-record.ts'
import { invalid } from '../foreign-call.ts'

/** The limits of the specification. */
const specLimits = { nameCharacters: 255, origins: 20, metaEntries: 1_000, cids: 10, results: 1_000 }

export interface Filter {
  matches(request: ServiceRequest, content: string): boolean
  states: readonly string[]
  limit: number
}

export function pinIn(json: string): RequestedPin {
  const { cid, name, origins, meta } = objectIn(json, 'the body')

  const pin: RequestedPin = { cid: checkedCid(cid) }
  if (name != null) pin.name = checkedName(name)
  if (meta != null) pin.meta = checkedMeta(meta)
  if (origins != null) pin.origins = checkedOrigins(origins)
  return pin
}

export function filterIn(query: URLSearchParams): Filter {
  const contents = contentKeysIn(query)
  const states = statesIn(query)
  const limit = limitIn(query)
  const beforeMs = timeIn(query, 'before') ?? Number.POSITIVE_INFINITY
  const afterMs = timeIn(query, 'after') ?? Number.NEGATIVE_INFINITY
  const meta = checkedMeta(objectIn(query.get('meta') ?? '{}', 'meta'))
  const metaEntries = Object.entries(meta)
  const hasName = nameMatcher(query.get('name'), query.get('match') ?? 'exact')

  const matches = ({ pin, createdMs }: ServiceRequest, content: string): boolean => {
    const isInPeriod = createdMs < beforeMs && createdMs > afterMs
    const hasContent = contents.length === 0 || contents.includes(content)
    if (!isInPeriod || !hasContent) return false

    return hasName(pin.name ?? '') && metaEntries.every(([key, value]) => pin.meta?.[key] === value)
  }

  return { matches, states, limit }
}

function listIn(query: URLSearchParams, key: string): string[] {
  return query.getAll(key).flatMap((value) => value.split(','))
}

function contentKeysIn(query: URLSearchParams): string[] {
  const cids = listIn(query, 'cid')
  if (cids.length > specLimits.cids) throw invalid(`cid can list at most ${specLimits.cids} CIDs`)
  return cids.map((cid) => contentKey(checkedCid(cid)))
}

function statesIn(query: URLSearchParams): string[] {
  if (!query.has('status')) return ['pinned']

  const states = listIn(query, 'status')
  const areKnown = states.every((state) => requestStates.some((known) => known === state))
  if (!areKnown) throw invalid(`status must be among ${requestStates.join(', ')}`)
  return states
}

function limitIn(query: URLSearchParams): number {
  const text = query.get('limit') ?? '10'
  const limit = Number(text)
  const isValid = /^\d{1,4}$/.test(text) && limit >= 1 && limit <= specLimits.results
  if (!isValid) throw invalid(`limit must be from 1 to ${specLimits.results}`)
  return limit
}

function nameMatcher(wanted: string | null, match: string): (name: string) => boolean {
  if (!/^i?(exact|partial)$/.test(match)) throw invalid('match must be exact, iexact, partial or ipartial')
  if (wanted === null) return () => true

  const fold = (text: string): string => (match.startsWith('i') ? text.toLowerCase() : text)
  const folded = fold(checkedName(wanted))
  return (name) => (match.endsWith('exact') ? fold(name) === folded : fold(name).includes(folded))
}

function timeIn(query: URLSearchParams, key: string): number | undefined {
  const text = query.get(key)
  if (text === null) return undefined

  const isWellFormed = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i.test(text)
  const timeMs = isWellFormed ? Date.parse(text) : Number.NaN
  if (Number.isNaN(timeMs)) throw invalid(`${key} must be a time such as 2026-01-31T12:00:00Z`)
  return timeMs
}

function objectIn(json: string, what: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(json)
    if (isObject(value)) return value
  } catch {
    // Use the error below, because the parser's message would quote the input.
  }
  throw invalid(`${what} must be a JSON object`)
}

function checkedCid(cid: unknown): string {
  try {
    if (typeof cid === 'string' && !cid.includes('/') && parseRef(cid)) return cid
  } catch {
    // Reported below.
  }
  throw invalid('cid must be a CID without a path')
}

function checkedName(name: unknown): string {
  if (typeof name === 'string' && [...name].length <= specLimits.nameCharacters) return name
  throw invalid(`name must be text of at most ${specLimits.nameCharacters} characters`)
}

function checkedOrigins(origins: unknown): string[] {
  const isAddress = (origin: unknown): boolean => typeof origin === 'string' && origin.startsWith('/')
  if (!Array.isArray(origins) || origins.length > specLimits.origins || !origins.every(isAddress))
    throw invalid(`origins must be a list of at most ${specLimits.origins} multiaddrs`)

  return [...new Set<string>(origins)]
}

function checkedMeta(meta: unknown): Record<string, string> {
  const values = isObject(meta) ? Object.values(meta) : undefined
  if (values && values.length <= specLimits.metaEntries && values.every((value) => typeof value === 'string'))
    return meta as Record<string, string>
  throw invalid(`meta must be an object with at most ${specLimits.metaEntries} text values`)
}
