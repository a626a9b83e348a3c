// Builds the gateway's reply for a path: a file or a range of it, a directory listing, JSON or CBOR data, or raw
// blocks. Only the necessary blocks are read, at the pace of the client.
import { codeOf } from '../../base/errors.ts'
import { contentOf, linksIn } from '../../content/files/read/list.ts'
import { readFile } from '../../content/files/read/read.ts'
import { type Resolved, recordingReader, resolvePath } from '../../content/files/read/resolve.ts'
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
  redirectReply,
} from './reply.ts'
import { mediaTypes, urlPathOf } from './request.ts'
import { type Substitute, siteReply } from './site.ts'

/** Throws Refused, and passes on errors from resolving the path and reading blocks. */
export async function replyTo(originalContext: RequestContext, ref: Ref): Promise<Reply> {
  const context = onlyCached(originalContext)
    ? { ...originalContext, content: localOnlyReader(originalContext) }
    : originalContext
  const pathBlocks: Block[] = []

  try {
    // A CAR must include every block along the path as proof, so it bypasses the path cache.
    const target =
      context.asked.format === 'car'
        ? await resolvePath(recordingReader(context.content, pathBlocks), ref, { signal: context.signal })
        : await context.ways.resolve(context, ref)
    await context.denial?.requireTarget(target, { isTree: asksForTree(context.asked), signal: context.signal })

    return await replyWith(context, target, pathBlocks, ref.path.at(-1))
  } catch (error) {
    if (!mayApplyRedirects(context, error)) throw error

    const redirectsReply = await siteReply(context, ref, substituteWith)
    if (redirectsReply) return redirectsReply
    throw error
  }
}

function asksForTree(asked: RequestContext['asked']): boolean {
  if (asked.format === 'car') return carOptionsOf(asked).scope === 'all'
  return asked.format === 'tar' || asked.format === 'zip'
}

/** A site with its own origin can handle missing paths in its `_redirects` file. */
function mayApplyRedirects({ asked }: RequestContext, error: unknown): boolean {
  return codeOf(error) === 'PATH_NOT_FOUND' && asked.origin !== undefined && asked.format === undefined
}

async function replyWith(
  context: RequestContext,
  target: Resolved,
  pathBlocks: Block[],
  name: string | undefined,
): Promise<Reply> {
  const { asked, content, signal } = context
  const { format } = asked

  if (format === 'raw') return rawReply(context, target)
  if (format === 'car') {
    const wanted = carOptionsOf(asked)
    const representation = carRepresentation(asked, target, wanted)
    return streamed(context, target, representation, () => carBody(content, target, pathBlocks, wanted, { signal }))
  }
  if (format === 'tar') return tarReply(context, target, name ?? String(target.cid))
  if (format === 'zip' && target.type === 'directory') return zipReply(context, target, name ?? String(target.cid))

  const data = dataFormat(target)
  if (data) return dataReply(context, target, data)

  if (target.type === 'directory') {
    if (format && !asked.isLenient) throw otherFormat(asked, `${target.cid} is a directory`)
    return await folderReply(context, target)
  }

  return await fileReply(context, target, target, name ?? '')
}

function tarReply(context: RequestContext, target: Resolved, name: string): Reply {
  const { asked, content, signal } = context
  const filename = asked.filename ?? `${name}.tar`
  const representation: Representation = {
    etag: `W/"${target.cid}.x-tar"`,
    type: mediaTypes.tar,
    filename,
    disposition: 'attachment',
  }

  return streamed(context, target, representation, () => tarOf(content, target, name, { signal }))
}

function zipReply(context: RequestContext, target: Resolved, name: string): Reply {
  const { asked, content, atMs, signal } = context
  const filename = asked.filename ?? `${name}.zip`
  const representation: Representation = {
    etag: `W/"${target.cid}.zip"`,
    type: mediaTypes.zip,
    filename,
    disposition: 'attachment',
  }

  // The top directory in the archive is named after the downloaded file.
  const top = filename.replace(/\.zip$/i, '')
  return streamed(context, target, representation, () => zipOf(content, target, { name: top, atMs, signal }))
}

function onlyCached({ headers }: RequestContext): boolean {
  return /\bonly-if-cached\b/i.test(String(headers['cache-control']))
}

function localOnlyReader({ content, isHere }: RequestContext): BlockReader {
  return {
    readAhead: content.readAhead,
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
  context: RequestContext,
  target: Resolved,
  representation: Representation,
  body: () => NonNullable<Reply['body']>,
): Reply {
  return conditionalReply(context, target, representation, (headers) => ({
    status: 200,
    headers: { ...headers, 'accept-ranges': 'none' },
    body: body(),
  }))
}

function rawReply(context: RequestContext, target: Resolved): Reply {
  const { cid } = target
  const filename = context.asked.filename ?? `${cid}.bin`
  const representation: Representation = {
    etag: `"${cid}.raw"`,
    type: mediaTypes.raw,
    filename,
    disposition: 'attachment',
  }
  return blockReply(context, target, representation)
}

/** Serves what a `_redirects` rule substitutes for a missing path. An error page must not become a redirect. */
async function substituteWith(context: RequestContext, { target, name, isError }: Substitute): Promise<Reply> {
  if (!isError) return await replyWith(context, target, [], name)

  const index = target.type === 'directory' ? await indexOf(context, target) : undefined
  // As in Kubo, an error page needs no extension to be HTML.
  return await fileReply(context, target, index ?? target, !index && typeByName(name) ? name : 'index.html')
}

/** `target` is what the path leads to: `file` itself, or the directory that has `file` as its index.html. */
async function fileReply(context: RequestContext, target: Resolved, file: Resolved, name: string): Promise<Reply> {
  const { asked } = context
  const node = unixfsOf(file.block)
  if (node.type === 'directory' || node.type === 'shard') throw new Refused(404, `${file.cid} is a directory`)
  if (node.type === 'node')
    throw new Refused(
      406,
      `${file.cid} is structured data, not a file: '?format=raw' gives its block, and '?format=car' the whole DAG`,
    )

  const inlineContent = inlineContentOf(node)
  const firstBlocks = new FirstBlocksCache(context.content, file.block)
  let type = 'inode/symlink'
  if (node.type !== 'symlink')
    type = await typeOf(context, file, { whole: inlineContent, firstBlocks }, asked.filename ?? name)

  const wantsOtherFormat = asked.format && !asked.isLenient && type !== mediaTypes[asked.format]
  if (wantsOtherFormat) throw otherFormat(asked, `${file.cid} is a file (${type})`)

  return fileContentReply(context, target, { file, type, inlineContent, firstBlocks })
}

interface OpenedFile {
  file: Resolved
  /** The media type. */
  type: string
  /** The whole content, if it is in the root block. */
  inlineContent: Uint8Array | undefined
  /** Has the blocks that were read to detect the media type. */
  firstBlocks: FirstBlocksCache
}

/** Replies with the file's bytes or the requested range of them, unless the client has them already. */
function fileContentReply(context: RequestContext, target: Resolved, opened: OpenedFile): Reply {
  const { signal, asked } = context
  const { file, type, inlineContent, firstBlocks } = opened

  return conditionalReply(context, target, { etag: `"${target.cid}"`, type }, (headers) => {
    // Content that can run scripts is sandboxed unless it has its own origin. Otherwise it could read other pages.
    const needsSandbox = isActive(type) && !asked.origin
    const replyHeaders = { ...headers, ...(needsSandbox && sandboxPolicy) }

    const reply = ranged(context.headers, replyHeaders, file.sizeBytes!, (bytes) => {
      if (inlineContent) return inlineContent.subarray(bytes.offset, bytes.offset + bytes.length)
      // `isPassing` lets the reader reuse its buffers, so the reply must say so too.
      return readFile(firstBlocks.rest, file.cid, { ...bytes, signal, isPassing: true })
    })
    return { ...reply, isPassing: !inlineContent }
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
  context: RequestContext,
  { cid, sizeBytes = 0 }: Resolved,
  { whole, firstBlocks }: { whole: Uint8Array | undefined; firstBlocks: FirstBlocksCache },
  name: string,
): Promise<string> {
  const { headers, signal } = context
  const typeFromName = typeByName(name)
  if (typeFromName) return typeFromName

  const isComplete = sizeBytes <= gatewayLimits.mediaTypeBytes
  const detect = (beginning: Uint8Array): string => refineType(typeByBytes(beginning, isComplete), name)
  if (whole) return detect(whole.subarray(0, gatewayLimits.mediaTypeBytes))

  const isFromStart = headers.range === undefined || /^bytes=0-/.test(String(headers.range))
  const beginning: Uint8Array[] = []
  try {
    const range = { offset: 0, length: gatewayLimits.mediaTypeBytes, signal }
    const content = isFromStart ? firstBlocks : localOnlyReader({ ...context, content: firstBlocks })
    for await (const bytes of readFile(content, cid, range)) beginning.push(bytes)
  } catch (error) {
    const isNotHere = error instanceof Refused && error.status === 412
    if (!isNotHere || isFromStart) throw error
    return 'application/octet-stream'
  }

  return detect(Buffer.concat(beginning))
}

async function folderReply(context: RequestContext, target: Resolved): Promise<Reply> {
  const { asked } = context
  if (!asked.path.endsWith('/')) {
    const search = asked.query.size > 0 ? `?${asked.query}` : ''
    return redirectReply(context, 301, `${urlPathOf(asked)}/${search}`)
  }

  const index = await indexOf(context, target)
  if (index) return await fileReply(context, target, index, 'index.html')

  const page = () => folderPage({ ...listingUrlsOf(asked), entries: entriesOf(context, target.block) })
  return htmlReply(context, target, `"DirIndex-4_CID-${target.cid}"`, page)
}

async function indexOf({ content, denial, signal }: RequestContext, { cid }: Resolved): Promise<Resolved | undefined> {
  try {
    const index = await resolvePath(content, { root: cid, path: ['index.html'] }, { signal })
    denial?.requireEntry('index.html')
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
    const canInspect = cid.code !== codecs.raw && isHere(cid)
    const details = canInspect ? contentOf(unixfsOf(await content.get(cid, { signal }))) : undefined
    const isFolder = details?.type === 'directory'
    const sizeBytes = isFolder ? undefined : (details?.sizeBytes ?? tsize)

    yield { name, cid: cid.toString(), isFolder, sizeBytes }
  }
}
