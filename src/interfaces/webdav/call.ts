// One authenticated request: its path and body, the resources that it names, and the writing of its answer. The first
// name of a path is the folder, so `path.slice(1)` is the path within it.

import { once } from 'node:events'
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { requireOutsideRules } from '../../folders/ignore/protection.ts'
import type { Grant } from '../../peer/access-keys/record.ts'
import type { ServedFolders, Use } from '../../peer/buckets/folders.ts'
import { type Content, childrenOf, element, readXml, type XmlElement, xmlDeclaration } from '../http/xml.ts'
import type { DeadProperties } from './dead-properties.ts'
import { type ConditionList, parseIf } from './if-header.ts'
import { davLimits } from './limits.ts'
import type { DavLocks } from './locks.ts'
import { isOnServer, type Path, parsePath } from './paths.ts'
import { Refusal } from './refusal.ts'
import { type Resource, resourceIn } from './resources.ts'
import type { Space } from './space.ts'

export interface Services {
  readonly served: ServedFolders
  readonly locks: DavLocks
  readonly properties: DeadProperties
  readonly space: Space
  readonly clock: Clock
}

export const dav = 'DAV:'
export const xmlType = 'application/xml; charset=utf-8'

export class DavCall {
  readonly services: Services
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly grant: Grant
  readonly signal: AbortSignal
  readonly path: Path
  /** The condition lists of the If header. */
  readonly lists: readonly ConditionList[]

  constructor(parts: Pick<DavCall, 'services' | 'request' | 'response' | 'grant' | 'signal'>) {
    this.services = parts.services
    this.request = parts.request
    this.response = parts.response
    this.grant = parts.grant
    this.signal = parts.signal
    this.path = parsePath(parts.request.url ?? '')
    const header = this.header('if')
    this.lists = header ? parseIf(header) : []
  }

  header(name: string): string | undefined {
    return this.request.headers[name]?.toString()
  }

  /** Throws 400 unless the Depth header has one of these values. The default is `infinity`. */
  depth<T extends '0' | '1' | 'infinity'>(...allowed: T[]): T {
    const given = this.header('depth')?.toLowerCase() ?? 'infinity'
    const depth = allowed.find((value) => value === given)
    if (!depth) throw new Refusal(400, `the Depth of this request must be ${allowed.join(' or ')}`)
    return depth
  }

  /** The path of a URL in a header; undefined if it is on another server. */
  pathOf(url: string): Path | undefined {
    return isOnServer(url, [this.header('host'), this.header('x-forwarded-host')]) ? parsePath(url) : undefined
  }

  /** Throws as `ServedFolders.open` does, and FOLDER_INCOMPLETE. */
  async locate(use: Use, path: Path = this.path): Promise<Resource> {
    const folder = await this.services.served.open(this.grant, folderOf(path), use, { signal: this.signal })
    if (folder.isPrivate) this.response.setHeader('cache-control', 'no-store')

    // A write must not touch the ignore rules. A read needs a file at this path, or else the folder's whole list.
    if (use === 'write') requireOutsideRules(path.slice(1))
    else await folder.completeness.require(this.signal, path.slice(1))

    return await resourceIn(folder, path.slice(1))
  }

  /**
   * Locates what a request deletes or moves. Unless that is a file, the folder's list must be whole: during a first
   * scan, the request would otherwise miss a part of a directory.
   */
  async locateToRemove(): Promise<Resource> {
    const { folder, names } = await this.locate('write')
    await folder.completeness.require(this.signal, names)

    return await resourceIn(folder, names)
  }

  /** Runs `work` while no other request changes the folder, so that its checks still hold when it writes. */
  change<T>(work: (resource: Resource) => Promise<T>, path: Path = this.path): Promise<T> {
    return this.services.served.change(this.grant, folderOf(path), { signal: this.signal }, async (folder) => {
      requireOutsideRules(path.slice(1))
      return await work(await resourceIn(folder, path.slice(1)))
    })
  }

  /**
   * The request body. Iterating throws if the body is cut off. If the caller stops early, the connection stays open for
   * the response.
   */
  body(): AsyncIterable<Uint8Array> {
    if (this.header('expect')) this.response.writeContinue()
    return this.request.iterator({ destroyOnReturn: false })
  }

  /** Parses the XML body, whose root element must be `DAV:name`. Undefined if the body is empty. */
  async xml(name: string): Promise<XmlElement | undefined> {
    const root = await readXml(this.body(), davLimits.xml)
    if (!root) return undefined

    if (root.name !== name || root.namespace !== dav) throw new Refusal(400, `the body must be a DAV:${name} element`)
    if (hasLongNamespace(root))
      throw new Refusal(413, `a namespace has more than ${davLimits.namespaceCharactersMax} characters`)
    return root
  }

  /** Writes to the response, and waits if its buffer is full. */
  async write(chunk: Uint8Array | string): Promise<void> {
    if (!this.response.write(chunk)) await once(this.response, 'drain', { signal: this.signal })
  }

  end(status: number, headers: OutgoingHttpHeaders = {}): void {
    const hasLength = status !== 204 && status !== 304
    this.response.writeHead(status, { ...(hasLength && { 'content-length': 0 }), ...headers }).end()
  }
}

export function sendXml(response: ServerResponse, status: number, root: string, content: Content): void {
  const body = xmlDeclaration + element(root, content, { 'xmlns:D': dav }).xml
  response.writeHead(status, { 'content-type': xmlType, 'content-length': Buffer.byteLength(body) }).end(body)
}

function folderOf([name]: Path): string {
  if (name === undefined) throw new Refusal(403, 'the list of folders cannot be changed')
  return name
}

function hasLongNamespace(parent: XmlElement): boolean {
  const isLong = [parent, ...parent.attributes].some(
    ({ namespace }) => namespace.length > davLimits.namespaceCharactersMax,
  )
  return isLong || childrenOf(parent).some(hasLongNamespace)
}
