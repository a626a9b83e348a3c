// One authenticated request as its operation sees it, and how the reply is sent. A client that waits for `100 Continue`
// gets it only when the operation begins to read the body.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import type { Grant } from '../../peer/access-keys/record.ts'
import type { ServedFolders, Use } from '../../peer/buckets/folders.ts'
import type { Bucket } from '../../peer/buckets/objects.ts'
import type { Uploads } from '../../peer/buckets/uploads.ts'
import { writeAndFlush } from '../http/replies.ts'
import { element, type Markup, xmlDeclaration } from '../http/xml.ts'
import type { Caller } from './authenticate.ts'
import { type BodyOptions, type DigestedContent, openBody } from './body.ts'
import { fields } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import type { S3Request } from './request.ts'

export interface Reply {
  status?: number
  headers?: Record<string, string | undefined>
  xml?: Markup
  /** The object's bytes. Each chunk is valid only until the next one is requested. */
  content?: AsyncIterable<Uint8Array>
}

export interface CallParts {
  served: ServedFolders
  uploads: Uploads
  clock: Clock
  /** The body as it was sent. */
  wire: AsyncIterable<Buffer>
  /** Absent for a request that another member has relayed. */
  response?: ServerResponse
  request: S3Request
  caller: Caller
  signal: AbortSignal
}

export class S3Call {
  readonly served: ServedFolders
  readonly uploads: Uploads
  readonly clock: Clock
  readonly request: S3Request
  readonly grant: Grant
  readonly region: string | undefined
  readonly signal: AbortSignal
  readonly #parts: CallParts

  constructor(parts: CallParts) {
    this.#parts = parts
    this.served = parts.served
    this.uploads = parts.uploads
    this.clock = parts.clock
    this.request = parts.request
    this.grant = parts.caller.grant
    this.region = parts.caller.region
    this.signal = parts.signal
  }

  bucket(use: Use, name = this.request.bucket): Promise<Bucket> {
    // Only GET and HEAD may be answered without a majority, which a response header then reports. Such a read may be
    // stale, so it must not supply the source of a copy.
    const isRead = use === 'read' && ['GET', 'HEAD'].includes(this.request.method)
    const mark = (consistency: string): void => {
      this.#parts.response?.setHeader('x-potluck-consistency', consistency)
    }

    return this.served.buckets.open(this.grant, name, use, {
      signal: this.signal,
      onMinorityRead: isRead ? mark : undefined,
    })
  }

  body(options?: BodyOptions): DigestedContent {
    return openBody(this.request, this.#parts.caller.signatures, this.#parts.wire, options)
  }

  /**
   * Keeps the connection alive until disposed of. After `keepAliveMs` it sends status 200 and then periodic spaces, so
   * a later failure is reported in the body. S3 clients expect this when copying or completing a multipart upload.
   */
  keepAlive(): Disposable {
    const { response } = this.#parts
    if (!response) return new DisposableStack()

    const tick = (): void => {
      if (response.headersSent) response.write(' ')
      else response.writeHead(200, { 'content-type': 'application/xml' }).write(xmlDeclaration)
      cancel = this.clock.timer(s3Limits.keepAliveMs, tick)
    }
    let cancel = this.clock.timer(s3Limits.keepAliveMs, tick)
    return { [Symbol.dispose]: () => cancel() }
  }
}

export async function* wireOf(incoming: IncomingMessage, response: ServerResponse): AsyncGenerator<Buffer> {
  if (incoming.headers.expect?.toLowerCase() === '100-continue') response.writeContinue()
  try {
    // Keep the connection open if the consumer stops reading early, so that the error can still be sent.
    yield* incoming.iterator({ destroyOnReturn: false })
  } catch {
    throw new S3Error('IncompleteBody', 'the body is cut off')
  }
}

export async function sendReply(response: ServerResponse, reply: Reply, signal: AbortSignal): Promise<void> {
  if (!reply.content) return sendDocument(response, reply)

  // Content-Length comes from the folder's entry, which any member may have written. If the content has a different
  // size, break the connection, or the client would misread later responses.
  response.strictContentLength = true

  // Send the headers only once the first bytes are available. If the content cannot be fetched at all, the client then
  // gets an error response instead of a broken connection.
  for await (const piece of reply.content) {
    if (!response.headersSent) writeHead(response, reply)
    await writeAndFlush(response, piece, signal)
    signal.throwIfAborted()
  }

  if (!response.headersSent) writeHead(response, reply)
  response.end()
}

export function errorReply({ status, headers, code, message }: S3Error, requestId: string): Reply {
  const xml = element('Error', fields({ Code: code, Message: message, RequestId: requestId }))
  return { status, headers: { ...headers, 'x-amz-request-id': requestId }, xml }
}

export function sendError(response: ServerResponse, reply: Reply): void {
  // Once an object's bytes are being sent, the only way to report an error is to break the connection. A reply that
  // `keepAlive` has begun can still carry the error in its body, and is the only kind with chunked encoding.
  if (response.headersSent && !response.chunkedEncoding) response.destroy()
  else sendDocument(response, reply)
}

function sendDocument(response: ServerResponse, reply: Reply): void {
  if (response.headersSent) {
    response.end(reply.xml?.xml)
    return
  }

  const body = reply.xml && Buffer.from(xmlDeclaration + reply.xml.xml)
  const hasLength = reply.status !== 204 && reply.status !== 304
  const length = hasLength ? String(body?.byteLength ?? 0) : undefined
  const headers = { 'content-length': length, 'content-type': body && 'application/xml', ...reply.headers }

  writeHead(response, { ...reply, headers })
  response.end(body)
}

function writeHead(response: ServerResponse, { status = 200, headers = {} }: Reply): void {
  // Put Content-Length last. Node decodes a Content-Disposition that follows it as UTF-8, which corrupts its bytes.
  const { 'content-length': length, ...others } = headers
  const all = Object.entries({ ...others, 'content-length': length })
  response.writeHead(status, Object.fromEntries(all.filter(([, value]) => value !== undefined)))
}
