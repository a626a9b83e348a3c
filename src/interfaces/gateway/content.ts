// Builds the gateway's reply for a path: a file or a range of it, a directory listing, JSON or CBOR data, or raw
// blocks. Only the necessary blocks are read, at the pace of the client.
import { codeOf } from '../../base/errors.ts'
import { contentOf, linksIn } from '../../content/files/read/list.ts'
import { readFile } from '../../content/files/read/read.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
import { tarOf } from '../../content/files/read/tar.ts'
import { zipOf } from '../../content/files/read/zip.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import { type Block, codecs } from '../../core/block.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Ref } from '../../core/ref.ts'
import { isActive, refineType, typeByBytes, typeByName } from '../http/media-type.ts'
import { carBody, carOptionsOf, carRepresentation } from './car.ts'
import { dataFormat, dataReply, otherFormat } from './data.ts'
import { FirstBlocksCache } from './first-blocks.ts'
import { folderPage, type PageEntry } from './folder-page.ts'
import { gatewayLimits } from './limits.ts'
import { listingUrlsOf } from './listing-urls.ts'
import {
  blockReply,
  conditionalReply,
  htmlReply,
  Refused,
  type Reply,
  type Representation,
  type RequestContext,
  ranged,
} from './reply.ts'
import { mediaTypes } from './request.ts'
import { siteReply } from './site.ts'

/** Throws Refused, and passes on errors from resolving the path and reading blocks. */
export async function replyTo(given: RequestContext, ref: Ref): Promise<Reply> {
  const reader = onlyCached(given) ? { ...given, content: localOnlyReader(given) } : given
  const passed: Block[] = []

  try {
    // A CAR must include every block along the path as proof, so it bypasses the path cache.
    const found =
      reader.asked.format === 'car'
        ? await resolvePath(recordingReader(reader.content, passed), ref, { signal: reader.signal })
        : await reader.ways.resolve(reader, ref)
    return await replyWith(reader, found, passed, ref.path.at(-1))
  } catch (error) {
    const { origin, format } = reader.asked
    // A site with its own origin can handle missing paths in its `_redirects` file.
    const isMissing = codeOf(error) === 'PATH_NOT_FOUND' && origin !== undefined && format === undefined
    const instead = isMissing && (await siteReply(reader, ref, fileAt))
    if (instead) return instead
    throw error
  }
}

async function replyWith(
  reader: RequestContext,
  found: Resolved,
  passed: Block[],
  name: string | undefined,
): Promise<Reply> {
  const { asked, content, signal } = reader
  const { format } = asked

  if (format === 'raw') return rawReply(reader, found)
  if (format === 'car') {
    const wanted = carOptionsOf(asked)
    const shown = carRepresentation(asked, found, wanted)
    return streamed(reader, found, shown, () => carBody(content, found, passed, wanted, { signal }))
  }
  if (format === 'tar') return tarReply(reader, found, name ?? String(found.cid))
  if (format === 'zip' && found.type === 'directory') return zipReply(reader, found, name ?? String(found.cid))

  const data = dataFormat(found)
  if (data) return dataReply(reader, found, data)

  if (found.type === 'directory') {
    if (format && !asked.isLenient) throw otherFormat(asked, `${found.cid} is a directory`)
    return await folderReply(reader, found)
  }

  return await fileReply(reader, found, found, name ?? '')
}

function tarReply(reader: RequestContext, found: Resolved, name: string): Reply {
  const { asked, content, signal } = reader
  const filename = asked.filename ?? `${name}.tar`
  const shown: Representation = {
    etag: `W/"${found.cid}.x-tar"`,
    type: mediaTypes.tar,
    filename,
    disposition: 'attachment',
  }

  return streamed(reader, found, shown, () => tarOf(content, found, name, { signal }))
}

function zipReply(reader: RequestContext, found: Resolved, name: string): Reply {
  const { asked, content, atMs, signal } = reader
  const filename = asked.filename ?? `${name}.zip`
  const shown: Representation = {
    etag: `W/"${found.cid}.zip"`,
    type: mediaTypes.zip,
    filename,
    disposition: 'attachment',
  }

  // The top directory in the archive is named after the downloaded file.
  const top = filename.replace(/\.zip$/i, '')
  return streamed(reader, found, shown, () => zipOf(content, found, { name: top, atMs, signal }))
}

/** Remembers every block that was read, in order. */
function recordingReader(content: BlockReader, passed: Block[]): BlockReader {
  return {
    get: async (cid, options) => {
      const block = await content.get(cid, options)
      passed.push(block)
      return block
    },
  }
}

function onlyCached({ headers }: RequestContext): boolean {
  return /\bonly-if-cached\b/i.test(String(headers['cache-control']))
}

function localOnlyReader({ content, isHere }: RequestContext): BlockReader {
  return {
    get: (cid, options) => {
      if (isHere(cid)) return content.get(cid, options)
      return Promise.reject(
        new Refused(412, `${cid} is not on this machine, and the request allows only cached content (only-if-cached)`),
      )
    },
  }
}

/** A reply whose body is generated while it is sent, so it has no Content-Length and supports no ranges. */
function streamed(
  reader: RequestContext,
  found: Resolved,
  shown: Representation,
  body: () => NonNullable<Reply['body']>,
): Reply {
  return conditionalReply(reader, found, shown, (headers) => ({
    status: 200,
    headers: { ...headers, 'accept-ranges': 'none' },
    body: body(),
  }))
}

function rawReply(reader: RequestContext, found: Resolved): Reply {
  const { cid } = found
  const filename = reader.asked.filename ?? `${cid}.bin`
  const shown: Representation = { etag: `"${cid}.raw"`, type: mediaTypes.raw, filename, disposition: 'attachment' }
  return blockReply(reader, found, shown)
}

/** Serves the file that a `_redirects` rule substitutes for a missing path. */
async function fileAt(reader: RequestContext, ref: Ref): Promise<Reply> {
  const found = await resolvePath(reader.content, ref, { signal: reader.signal })
  return await fileReply(reader, found, found, ref.path.at(-1) ?? '')
}

/** `found` is the target of the path: `file` itself, or the directory that has `file` as its index.html. */
async function fileReply(reader: RequestContext, found: Resolved, file: Resolved, name: string): Promise<Reply> {
  const { signal, asked } = reader
  const node = unixfsOf(file.block)
  if (node.type === 'directory' || node.type === 'shard') throw new Refused(404, `${file.cid} is a directory`)
  if (node.type === 'node')
    throw new Refused(
      406,
      `${file.cid} is structured data, not a file: '?format=raw' gives its block, and '?format=car' the whole DAG`,
    )

  const whole = inlineContentOf(node)
  const firstBlocks = new FirstBlocksCache(reader.content, file.block)
  const type =
    node.type === 'symlink'
      ? 'inode/symlink'
      : await typeOf(reader, file, { whole, firstBlocks }, asked.filename ?? name)
  const wantsOtherFormat = asked.format && !asked.isLenient && type !== mediaTypes[asked.format]
  if (wantsOtherFormat) throw otherFormat(asked, `${file.cid} is a file (${type})`)

  return conditionalReply(reader, found, { etag: `"${found.cid}"`, type }, (headers) => {
    // Content that can run scripts is sandboxed unless it has its own origin. Otherwise it could read other pages.
    const needsSandbox = isActive(type) && !asked.origin
    const replyHeaders = { ...headers, ...(needsSandbox && sandboxPolicy) }

    const reply = ranged(reader.headers, replyHeaders, file.sizeBytes!, (bytes) => {
      if (whole) return whole.subarray(bytes.offset, bytes.offset + bytes.length)
      return readFile(firstBlocks.rest, file.cid, { ...bytes, signal, isPassing: true })
    })
    return { ...reply, isPassing: !whole }
  })
}

const sandboxPolicy = { 'content-security-policy': 'sandbox allow-scripts allow-forms allow-popups' }

/** The content of a file or symlink if it fits in its root block, and thus needs no further reads. */
function inlineContentOf(
  node: Extract<ReturnType<typeof unixfsOf>, { type: 'file' | 'symlink' }>,
): Uint8Array | undefined {
  if (node.type === 'symlink') return node.target
  return node.links.length === 0 ? node.data : undefined
}

/**
 * Detects the media type from the name, or else from the file's first bytes. A range request that starts later in the
 * file does not fetch those bytes: unless they are stored here, the type is `application/octet-stream`.
 */
async function typeOf(
  reader: RequestContext,
  { cid, sizeBytes = 0 }: Resolved,
  { whole, firstBlocks }: { whole: Uint8Array | undefined; firstBlocks: FirstBlocksCache },
  name: string,
): Promise<string> {
  const { headers, signal } = reader
  const named = typeByName(name)
  if (named) return named

  const isComplete = sizeBytes <= gatewayLimits.mediaTypeBytes
  const detect = (beginning: Uint8Array): string => refineType(typeByBytes(beginning, isComplete), name)
  if (whole) return detect(whole.subarray(0, gatewayLimits.mediaTypeBytes))

  const isFromStart = headers.range === undefined || /^bytes=0-/.test(String(headers.range))
  const beginning: Uint8Array[] = []
  try {
    const range = { offset: 0, length: gatewayLimits.mediaTypeBytes, signal }
    const content = isFromStart ? firstBlocks : localOnlyReader({ ...reader, content: firstBlocks })
    for await (const bytes of readFile(content, cid, range)) beginning.push(bytes)
  } catch (error) {
    if (!(error instanceof Refused) || isFromStart) throw error
    return 'application/octet-stream'
  }

  return detect(Buffer.concat(beginning))
}

async function folderReply(reader: RequestContext, found: Resolved): Promise<Reply> {
  const { asked } = reader
  if (!asked.path.endsWith('/')) {
    const search = asked.query.size > 0 ? `?${asked.query}` : ''
    const path = asked.path.slice(asked.origin?.path.length ?? 0)
    // Collapse leading slashes, because a browser would read `//x` in the redirect as the host `x`.
    return { status: 301, headers: { location: `${path.replace(/^\/+/, '/')}/${search}` } }
  }

  const index = await indexOf(reader, found)
  if (index) return await fileReply(reader, found, index, 'index.html')

  const page = () => folderPage({ ...listingUrlsOf(asked), entries: entriesOf(reader, found.block) })
  return htmlReply(reader, found, `"DirIndex-3_CID-${found.cid}"`, page)
}

async function indexOf({ content, signal }: RequestContext, { cid }: Resolved): Promise<Resolved | undefined> {
  try {
    const index = await resolvePath(content, { root: cid, path: ['index.html'] }, { signal })
    return index.type === 'file' ? index : undefined
  } catch (error) {
    if (codeOf(error) === 'PATH_NOT_FOUND') return undefined
    throw error
  }
}

/**
 * Lists a directory without fetching a block per entry. An entry whose block is not local gets the size that the
 * directory's block states for it.
 */
export async function* entriesOf(
  { content, isHere, signal }: Pick<RequestContext, 'content' | 'isHere' | 'signal'>,
  folder: Block,
): AsyncGenerator<PageEntry> {
  for await (const { name, cid, tsize } of linksIn(content, folder, { signal })) {
    const isKnown = cid.code !== codecs.raw && isHere(cid)
    const known = isKnown ? contentOf(unixfsOf(await content.get(cid, { signal }))) : undefined
    const isFolder = known?.type === 'directory'
    const sizeBytes = isFolder ? undefined : (known?.sizeBytes ?? tsize)

    yield { name, cid: cid.toString(), isFolder, sizeBytes }
  }
}
