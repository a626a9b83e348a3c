// Writes a reply, or the error that has taken its place, to an HTTP response. A failure after the headers breaks the
// connection, so that a partial body never looks complete.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { drained, writeAndFlush } from '../http/replies.ts'
import { errorReplyFor } from './answer.ts'
import type { Reply } from './reply.ts'

export interface Sending {
  request: IncomingMessage
  response: ServerResponse
  signal: AbortSignal
  /** Called before each part of the body is written. */
  onSending(bytes: number): void
}

/** Sends a reply with backpressure. Headers wait for the first chunk, so an early failure gets an error status. */
export async function sendReply(
  { request, response, signal, onSending }: Sending,
  { status, headers, body, isPassing: reusesBuffers = false }: Reply,
): Promise<void> {
  const wantedBody = request.method === 'HEAD' ? undefined : body
  if (typeof wantedBody !== 'object' || wantedBody instanceof Uint8Array) {
    onSending(Buffer.byteLength(wantedBody ?? ''))
    response.writeHead(status, headers).end(wantedBody)
    return
  }

  const pieces = wantedBody[Symbol.asyncIterator]()
  try {
    let next = await pieces.next()
    response.writeHead(status, headers)

    while (!next.done) {
      onSending(Buffer.byteLength(next.value))
      // A buffer that the body will reuse must have been sent before the next chunk is requested.
      if (reusesBuffers) await writeAndFlush(response, next.value, signal)
      else if (!response.write(next.value)) await drained(response, signal)
      signal.throwIfAborted()
      next = await pieces.next()
    }
    response.end()
  } finally {
    await pieces.return?.()
  }
}

export function sendFailure(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) {
    response.destroy()
    return
  }

  const { status, headers, text } = errorReplyFor(error, request.headers.accept)
  response.writeHead(status, headers).end(request.method === 'HEAD' ? undefined : text)
}
