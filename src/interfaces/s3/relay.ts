// Relays a request about a multipart upload to its *host*, the member that stores it. The host checks the signature
// again and answers the request as its own.
//
// A stream carries one request:
// - The relaying member sends a frame with the request's head, frames with its body, and an empty frame for the end.
// - The host sends empty frames as heartbeats while it works, so that a long completion does not look like a frozen
//   member. Then it sends a frame with the reply.
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { abandoned, handledElsewhere } from '../../base/failures.ts'
import { ByteReader, frameOf, inParts } from '../../base/frames.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { count, list, maybe, message, row, type TypeOf, text, tuple } from '../../core/shapes.ts'
import { silentHost } from '../../peer/buckets/upload-hosts.ts'
import type { Reply, S3Call } from './call.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { parseRequest, type S3Request } from './request.ts'
import { copySource } from './write.ts'

const { frameBytesMax, heartbeatMs, silenceMs } = s3Limits.relay
const anyText = text('text', frameBytesMax)
const headers = list('list of headers', tuple('header', anyText, anyText), frameBytesMax)
const bounds = {
  bytesMax: frameBytesMax,
  refuse: (what: string) => new S3Error('InternalError', `a relayed request or reply has ${what}`),
}
const head = row('request', { method: anyText, url: anyText, headers, hostBucket: maybe(anyText) })
const heads = message(head, bounds)
const replies = message(row('reply', { status: count('status', 599), headers, xml: maybe(anyText) }), bounds)

interface Sent {
  url: string
  wire: AsyncIterable<Buffer>
}

/** The host's reply. Undefined if this member should answer the request itself. */
export async function relayToHost(call: S3Call, { url, wire }: Sent): Promise<Reply | undefined> {
  const { request, served, clock, signal } = call
  const host = await hostFor(call)
  if (!host) return undefined

  const { method, sentHeaders, hostBucket } = request
  const mayTakeLong = method === 'POST' || request.headers.has('x-amz-copy-source')
  const connect = (signal: AbortSignal): Promise<Channel> => served.uploadHosts.connect(host, { signal })

  try {
    using scope = new DisposableStack()
    const channel = await withDeadline(clock, silenceMs, 'connecting', connect, { signal })
    scope.defer(() => channel.abort(new Error('the request is over')))
    if (mayTakeLong) scope.use(call.keepAlive())

    // Not awaited: the host may refuse the request before it has the body.
    sendRequest(channel, { method, url, headers: [...sentHeaders], hostBucket }, wire).catch((error: Error) =>
      channel.abort(error),
    )
    return await receiveReply(channel, call)
  } catch (error) {
    throw silentHost(error)
  }
}

async function hostFor(call: S3Call): Promise<PeerId | undefined> {
  const { request, served, uploads, signal } = call
  const id = request.query.get('uploadId')
  if (id === undefined) return undefined

  const { folder } = await call.bucket(request.method === 'GET' ? 'read' : 'write')
  if (uploads.find(folder, request.key, id)) return undefined

  const host = await served.uploadHosts.hostOf(folder, id, { signal })
  if (!host || !request.headers.has('x-amz-copy-source')) return host

  // The host must be allowed to read the source of a copy, because even the name of a private object is a secret.
  const source = await copySource(call)
  if (served.uploadHosts.mayRead(source.bucket.folder.options.id, host)) return host
  throw new S3Error('AccessDenied', 'the member that stores this upload may not read the source')
}

async function sendRequest(channel: Channel, request: TypeOf<typeof head>, wire: Sent['wire']): Promise<void> {
  await channel.write([frameOf([heads.encode(request)])])

  for await (const piece of wire) {
    for (const part of inParts([piece], () => frameBytesMax)) await channel.write([frameOf(part)])
  }

  await channel.write([frameOf([])])
}

async function receiveReply(channel: Channel, { clock, signal }: S3Call): Promise<Reply> {
  const read = (signal: AbortSignal): ReturnType<Channel['read']> => channel.read({ signal })
  const reader = new ByteReader(() => withDeadline(clock, silenceMs, 'waiting for a reply', read, { signal }))

  // Skip the heartbeats.
  let frame = await nextFrame(reader)
  while (frame.byteLength === 0) frame = await nextFrame(reader)

  const { status, headers, xml } = replies.decode(frame)
  const reply: Reply = { status, headers: Object.fromEntries(headers) }
  if (xml !== undefined) reply.xml = { xml }
  return reply
}

/** Serves the host's end of a stream. `answer` must turn failures into replies. */
export async function answerRelayed(
  channel: Channel,
  clock: Clock,
  answer: (request: S3Request, wire: Sent['wire']) => Promise<Reply>,
): Promise<void> {
  const reader = new ByteReader((options) => channel.read(options))
  const { method, url, headers, hostBucket } = heads.decode(await nextFrame(reader))
  const request = parseRequest(method, url, headers.flat(), () => hostBucket)

  const stopHeartbeats = startHeartbeats(channel, clock)
  const reply = await answer(request, bodyOf(reader)).finally(stopHeartbeats)
  await channel.write([frameOf([encodeReply(reply)])])

  while (await channel.read().catch(abandoned)) {
    // Wait for the other member to drop the stream once it has the reply. Dropping it here could lose the reply.
  }
}

/** Sends an empty frame every `heartbeatMs`, until the returned function is called. */
function startHeartbeats(channel: Channel, clock: Clock): () => void {
  let cancelTimer = clock.timer(heartbeatMs, beat)

  function beat(): void {
    channel.write([frameOf([])]).catch(handledElsewhere)
    cancelTimer = clock.timer(heartbeatMs, beat)
  }

  return () => cancelTimer()
}

function encodeReply({ status = 200, headers = {}, xml }: Reply): Uint8Array {
  const given = Object.entries(headers).filter((header): header is [string, string] => header[1] !== undefined)
  return replies.encode({ status, headers: given, xml: xml?.xml })
}

async function* bodyOf(reader: ByteReader): AsyncGenerator<Buffer> {
  for (;;) {
    const frame = await nextFrame(reader)
    if (frame.byteLength === 0) return
    yield Buffer.from(frame.buffer, frame.byteOffset, frame.byteLength)
  }
}

async function nextFrame(reader: ByteReader): Promise<Uint8Array> {
  const frame = await reader.frame(frameBytesMax)
  if (!frame) throw new S3Error('IncompleteBody', 'the other member has closed the stream')
  return frame
}
