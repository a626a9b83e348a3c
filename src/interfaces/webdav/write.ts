// PUT, MKCOL and DELETE. An upload enters the folder only after all of it has been stored and checked.
import { createHash } from 'node:crypto'
import type { Put } from '../../folders/map/put.ts'
import type { Item } from '../../folders/types.ts'
import type { Ingested } from '../../peer/buckets/folders.ts'
import type { DavCall } from './call.ts'
import { requireConditions, requireUnlocked } from './conditions.ts'
import { Refusal } from './refusal.ts'
import {
  directoryItem,
  parseTime,
  placeOf,
  type Resource,
  remove,
  requireBelowTop,
  requireCreatable,
  requireEntry,
} from './resources.ts'
import { requireRoom } from './space.ts'

const allow = 'OPTIONS, GET, HEAD, PROPFIND, PROPPATCH, COPY, MOVE, DELETE, LOCK, UNLOCK'

export async function put(call: DavCall): Promise<void> {
  const { served, space } = call.services
  requirePlainBody(call)
  const mtimeMs = requestedMtimeMs(call)

  const resourceAtStart = await call.locate('write')
  await requireWritable(call, resourceAtStart)
  const availableBytes = await space.availableBytes(resourceAtStart.folder)
  const announcedBytes = Number(call.header('content-length') ?? call.header('x-expected-entity-length') ?? 0)
  requireRoom(announcedBytes, availableBytes)

  await using content = await served.ingestObject(resourceAtStart.folder, checkedBody(call, availableBytes), {
    signal: call.signal,
  })
  const isNew = await call.change(async (resource) => {
    // Check again, because conditions and locks may have changed during the upload.
    await requireWritable(call, resource)
    if (resource.folder.options.id !== resourceAtStart.folder.options.id)
      throw new Refusal(409, 'another folder took this name during the upload; the file was not saved')

    await store(call, resource, { item: fileItem(call, resource, content, mtimeMs), block: content.block })
    return !resource.entry
  })

  const timeHeaders = mtimeMs !== undefined && { 'x-oc-mtime': 'accepted' }
  call.end(isNew ? 201 : 204, { etag: `"${content.cid}"`, ...timeHeaders })
}

function requirePlainBody(call: DavCall): void {
  if (call.header('content-range') || call.header('oc-chunked'))
    throw new Refusal(400, 'a PUT must send the whole file')
  if ((call.header('content-encoding') ?? 'identity') !== 'identity')
    throw new Refusal(415, 'a PUT with a Content-Encoding is not supported')
}

/** The modification time that the client asks for in X-OC-Mtime, a header from ownCloud. */
function requestedMtimeMs(call: DavCall): number | undefined {
  const text = call.header('x-oc-mtime')
  if (text === undefined) return undefined

  const mtimeMs = parseTime(text)
  if (mtimeMs === undefined) throw new Refusal(400, 'X-OC-Mtime must be seconds since 1970')
  return mtimeMs
}

/** A file that is replaced keeps its permissions. */
export function fileItem(call: DavCall, { entry }: Resource, content: Ingested, mtimeMs?: number): Item {
  const { cid, sizeBytes, dagBytes } = content
  const mode = entry?.item.type === 'file' ? entry.item.mode : 0o644
  return { type: 'file', cid, sizeBytes, dagBytes, mode, mtimeMs: mtimeMs ?? Math.round(call.services.clock.nowMs()) }
}

export async function store(call: DavCall, resource: Resource, put: Pick<Put, 'item' | 'block'>): Promise<void> {
  // Start a new resource without properties. A file deleted outside WebDAV may have left some at this path.
  if (!resource.entry) await call.services.properties.remove(placeOf(resource))
  await resource.folder.state.put([{ names: resource.names, ...put }], { signal: call.signal })
}

async function requireWritable(call: DavCall, resource: Resource): Promise<void> {
  if (resource.entry?.item.type === 'folder') throw new Refusal(405, 'this is a directory', { headers: { allow } })
  requireCreatable(resource)
  const arriving = { names: resource.names, replaces: resource.entry !== undefined }
  await resource.folder.uploadCheck.require(arriving, { signal: call.signal })
  await requireConditions(call, resource)
  requireUnlocked(call, resource, resource.entry ? 'content' : 'name')
}

/** Throws at the end unless the body has the size and checksum that its headers announce. */
async function* checkedBody(call: DavCall, availableBytes: number): AsyncGenerator<Uint8Array> {
  const checksum = checksumOf(call)
  const hash = checksum && createHash(checksum.algorithm)
  let sizeBytes = 0

  for await (const bytes of call.body()) {
    sizeBytes += bytes.length
    requireRoom(sizeBytes, availableBytes)
    hash?.update(bytes)
    yield bytes
  }

  // Finder uses chunked encoding, and declares the size in this header instead of Content-Length.
  if (Number(call.header('x-expected-entity-length') ?? sizeBytes) !== sizeBytes)
    throw new Refusal(400, 'the body does not have the size in X-Expected-Entity-Length')
  if (checksum && !hash?.digest().equals(checksum.digest))
    throw new Refusal(400, 'the body does not match its checksum')
}

function checksumOf(call: DavCall): { algorithm: string; digest: Buffer } | undefined {
  const md5 = call.header('content-md5')
  if (md5) return { algorithm: 'md5', digest: Buffer.from(md5, 'base64') }

  const [, algorithm, hex = ''] = /^(md5|sha1|sha256):(\S*)/i.exec(call.header('oc-checksum') ?? '') ?? []
  return algorithm ? { algorithm, digest: Buffer.from(hex, 'hex') } : undefined
}

export async function mkcol(call: DavCall): Promise<void> {
  for await (const _ of call.body()) throw new Refusal(415, 'MKCOL takes no body')

  const existsRefusal = new Refusal(405, 'the file or directory exists already', { headers: { allow } })
  if (call.path.length === 0) throw existsRefusal

  await call.change(async (resource) => {
    if (resource.entry) throw existsRefusal
    requireCreatable(resource)
    await resource.folder.uploadCheck.require({ names: resource.names, isFolder: true }, { signal: call.signal })
    await requireConditions(call, resource)
    requireUnlocked(call, resource, 'name')

    await store(call, resource, { item: directoryItem })
  })
  call.end(201)
}

export async function erase(call: DavCall): Promise<void> {
  const { locks, properties } = call.services
  await call.locateToRemove()

  await call.change(async (resource) => {
    requireBelowTop(resource)
    const isDirectory = requireEntry(resource).item.type === 'folder'
    // This throws for any other depth.
    if (isDirectory) call.depth('infinity')
    await requireConditions(call, resource)
    requireUnlocked(call, resource, 'name')

    await remove(resource, call.signal)
    locks.releaseBelow(placeOf(resource), { andOwn: true })
    await properties.remove(placeOf(resource))
  })
  call.end(204)
}
