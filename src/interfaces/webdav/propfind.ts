// PROPFIND. The response is streamed while the directory is read, so a large listing is never held in memory.

import { Breaks } from '../../base/breaks.ts'
import { isMarkerIn } from '../../folders/objects/markers.ts'
import { childrenOf, element, type XmlElement, xmlDeclaration } from '../http/xml.ts'
import { type DavCall, dav, xmlType } from './call.ts'
import { requireConditions } from './conditions.ts'
import { davLimits } from './limits.ts'
import type { Path } from './paths.ts'
import { type Described, isQuota, type Query, responseTo } from './properties.ts'
import { Refusal } from './refusal.ts'
import { type Entry, entriesIn, placeOf, requireEntry } from './resources.ts'

export async function propfind(call: DavCall): Promise<void> {
  const query = queryOf(await call.xml('propfind'))
  const wantsQuota = query.kind !== 'propname' && query.names.some(isQuota)

  const resources = call.path.length === 0 ? inRoot(call, wantsQuota) : inFolder(call, wantsQuota)
  await sendResponses(call, query, resources)
}

/** Answers as if the path were an empty file. Used for `finderMarkers` in server.ts. */
export async function propfindEmptyFile(call: DavCall): Promise<void> {
  const query = queryOf(await call.xml('propfind'))
  await sendResponses(call, query, [{ path: call.path, isCollection: false }])
}

function queryOf(root: XmlElement | undefined): Query {
  const child = (name: string): XmlElement | undefined => childrenOf(root, name, dav)[0]

  if (!root || child('allprop')) return { kind: 'allprop', names: childrenOf(child('include')) }
  if (child('propname')) return { kind: 'propname' }
  if (child('prop')) return { kind: 'prop', names: childrenOf(child('prop')) }
  throw new Refusal(400, 'a propfind needs prop, allprop or propname')
}

async function sendResponses(call: DavCall, query: Query, all: AsyncIterable<Described> | Described[]): Promise<void> {
  const { response, signal } = call
  const breaks = new Breaks(call.services.clock)

  let text = `${xmlDeclaration}<D:multistatus xmlns:D="${dav}">`
  for await (const resource of all) {
    text += `${responseTo(query, resource).xml}\n`
    if (text.length < davLimits.listingChunkCharacters) continue

    if (!response.headersSent) response.writeHead(207, { 'content-type': xmlType })
    await call.write(text)
    await breaks.due({ signal })
    text = ''
  }

  text += '</D:multistatus>'
  if (!response.headersSent)
    response.writeHead(207, { 'content-type': xmlType, 'content-length': Buffer.byteLength(text) })
  response.end(text)
}

function listsEntries(call: DavCall, isCollection: boolean): boolean {
  // Default to 1, although RFC 4918 suggests infinity, which this server refuses. Clients that send no Depth only check
  // that a directory exists, or list it.
  const depth = call.header('depth') === undefined ? '1' : call.depth('0', '1', 'infinity')
  if (isCollection && depth === 'infinity')
    throw new Refusal(403, 'the Depth must be 0 or 1', { condition: element('D:propfind-finite-depth') })

  return isCollection && depth === '1'
}

async function* inRoot(call: DavCall, wantsQuota: boolean): AsyncGenerator<Described> {
  const { served, space } = call.services
  const names = listsEntries(call, true) ? await served.names(call.grant, { signal: call.signal }) : []

  const disk = wantsQuota ? await served.diskSpace() : undefined
  const quota = disk && {
    availableBytes: await space.availableBytes(undefined),
    usedBytes: disk.totalBytes - disk.freeBytes,
  }

  yield { path: [], isCollection: true, quota }
  for (const name of names) yield { path: [name], isCollection: true }
}

async function* inFolder(call: DavCall, wantsQuota: boolean): AsyncGenerator<Described> {
  const { locks, properties, space } = call.services
  const resource = await call.locate('read')
  const ownEntry = requireEntry(resource)
  const isListed = listsEntries(call, ownEntry.item.type === 'folder')
  await requireConditions(call, resource)

  const availableBytes = wantsQuota ? await space.availableBytes(resource.folder) : undefined
  const hasStoredProperties = properties.hasAny(placeOf(resource))
  const describe = (below: Path, entry: Entry): Described => {
    const place = [...placeOf(resource), ...below]
    const isCollection = entry.item.type === 'folder'
    const hasQuota = isCollection && availableBytes !== undefined
    return {
      path: [...call.path, ...below],
      isCollection,
      entry,
      activeLocks: locks.covering(place).map((lock) => locks.describe(lock)),
      dead: hasStoredProperties ? properties.get(place) : [],
      quota: hasQuota ? { availableBytes, usedBytes: entry.below?.bytes ?? 0 } : undefined,
    }
  }

  yield describe([], ownEntry)
  if (!isListed) return

  for await (const child of entriesIn(resource.folder, ownEntry.below)) {
    // Hide symbolic links, and the marker objects with which S3 represents directories.
    const isHidden = child.item.type === 'link' || isMarkerIn(resource.names, child)
    if (!isHidden) yield describe([child.name], child)
  }
}
