// The properties that the server computes, and the `response` element of a multi-status answer. RFC 4918 calls these
// properties *live*, and those that clients store *dead*.
import { STATUS_CODES } from 'node:http'
import { type Content, element, type Markup, serialize, type XmlName } from '../http/xml.ts'
import { dav } from './call.ts'
import type { DeadProperty } from './dead-properties.ts'
import { mediaTypeOf } from './get.ts'
import { lockKind } from './locks.ts'
import { hrefOf, type Path } from './paths.ts'
import { type Entry, etagOf, modifiedOf } from './resources.ts'

export const windowsNamespace = 'urn:schemas-microsoft-com:'

/** What is known of one resource of a PROPFIND. */
export interface Described {
  readonly path: Path
  readonly isCollection: boolean
  /** Undefined for the root and the folders in its listing, because listing the root does not open them. */
  readonly entry?: Entry
  readonly activeLocks?: readonly Markup[]
  readonly dead?: readonly DeadProperty[]
  readonly quota?: { availableBytes: number; usedBytes: number } | undefined
}

export type Query = { kind: 'propname' } | { kind: 'allprop' | 'prop'; names: readonly XmlName[] }

const supportedLock = [true, false].map((isExclusive) => element('D:lockentry', lockKind(isExclusive)))

/** The computed properties, by name in the DAV: namespace. Each returns undefined for a resource that lacks it. */
const liveProperties = new Map<string, (resource: Described) => Content>([
  ['resourcetype', ({ isCollection }) => (isCollection ? element('D:collection') : '')],
  ['displayname', ({ path }) => path.at(-1) ?? ''],
  ['getcontentlength', contentLengthOf],
  ['getcontenttype', ({ path, isCollection }) => (isCollection ? undefined : mediaTypeOf(path.at(-1)!))],
  ['getetag', ({ entry }) => entry && etagOf(entry)],
  ['getlastmodified', ({ entry }) => entry && modifiedOf(entry).toUTCString()],
  // Use the modification time: folders store no creation time, and Windows shows nonsense if it gets none.
  ['creationdate', ({ entry }) => entry && modifiedOf(entry).toISOString().replace('.000', '')],
  ['supportedlock', ({ path }) => (path.length > 0 ? supportedLock : '')],
  ['lockdiscovery', ({ activeLocks = [] }) => activeLocks],
  ['quota-available-bytes', ({ quota }) => quota?.availableBytes],
  ['quota-used-bytes', ({ quota }) => quota?.usedBytes],
])

function contentLengthOf({ entry, isCollection }: Described): number | undefined {
  if (entry?.item.type === 'file') return entry.item.sizeBytes
  return isCollection ? undefined : 0
}

/** Quota properties are given only when asked for by name (RFC 4331). */
export function isQuota({ namespace, name }: XmlName): boolean {
  return namespace === dav && name.startsWith('quota-')
}

export function isProtected({ namespace, name }: XmlName): boolean {
  return namespace === dav && liveProperties.has(name) && name !== 'displayname'
}

/** Windows and rclone set a file's modification time through these properties. */
export function isModificationTime({ namespace, name }: XmlName): boolean {
  if (namespace === dav) return name === 'lastmodified'
  return namespace === windowsNamespace && name === 'Win32LastModifiedTime'
}

export function isSameName(a: XmlName, b: XmlName): boolean {
  return a.name === b.name && a.namespace === b.namespace
}

const usualNames = Array.from(liveProperties.keys(), (name) => ({ namespace: dav, name })).filter(
  (name) => !isQuota(name),
)

export function responseTo(query: Query, resource: Described): Markup {
  const askedNames = query.kind === 'propname' ? [] : query.names
  const impliedNames = query.kind === 'prop' ? [] : allNamesOf(resource)
  const found: Markup[] = []
  const missing: Markup[] = []

  // A property is reported as missing only if it was asked for by name.
  for (const name of impliedNames) {
    if (hasName(askedNames, name)) continue
    const value = propertyOf(resource, name)
    if (value) found.push(query.kind === 'propname' ? emptyElement(name) : value)
  }

  for (const name of askedNames) {
    const value = propertyOf(resource, name)
    if (value) found.push(value)
    else missing.push(emptyElement(name))
  }

  return element('D:response', [
    element('D:href', hrefOf(resource.path, resource.isCollection)),
    (found.length > 0 || missing.length === 0) && propstat(200, found),
    missing.length > 0 && propstat(404, missing),
  ])
}

/** The names that `allprop` and `propname` cover. A stored property replaces a computed one of the same name. */
function allNamesOf({ dead = [] }: Described): XmlName[] {
  return [...usualNames.filter((name) => !hasName(dead, name)), ...dead]
}

function hasName(names: readonly XmlName[], name: XmlName): boolean {
  return names.some((other) => isSameName(other, name))
}

function propertyOf(resource: Described, { namespace, name }: XmlName): Markup | undefined {
  const dead = resource.dead?.find((property) => isSameName(property, { namespace, name }))
  if (dead) return dead

  if (resource.entry && isModificationTime({ namespace, name }))
    return serialize({ namespace, name, attributes: [], children: [modifiedOf(resource.entry).toUTCString()] })

  const value = namespace === dav ? liveProperties.get(name)?.(resource) : undefined
  return value === undefined ? undefined : element(`D:${name}`, value)
}

export function emptyElement({ namespace, name }: XmlName): Markup {
  return serialize({ namespace, name, attributes: [], children: [] })
}

export function propstat(status: number, properties: readonly Markup[]): Markup {
  return element('D:propstat', [
    element('D:prop', properties),
    element('D:status', `HTTP/1.1 ${status} ${STATUS_CODES[status]}`),
    status === 403 && element('D:error', element('D:cannot-modify-protected-property')),
  ])
}
