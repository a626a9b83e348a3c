// What all answers over HTTP need: what the reader wants, and waiting until it takes more.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { sentenceOf } from '../../base/errors.ts'
import { NodeError } from '../../peer/home/errors.ts'

export function accepts(request: FastifyRequest, type: string): boolean {
  return (request.headers.accept ?? '').split(',').some((part) => part.split(';', 1)[0]?.trim().toLowerCase() === type)
}

/** Resolves when nobody looks at the piece any more: the system has taken it, or the connection is gone. */
export function taken(response: ServerResponse, piece: Uint8Array | string, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve()
    const abort = () => response.destroy()
    const done = () => {
      signal.removeEventListener('abort', abort)
      response.off('close', done)
      resolve()
    }
    response.once('close', done)
    signal.addEventListener('abort', abort, { once: true })
    response.write(piece, done)
  })
}

/** Resolves when the reader takes more, or the signal aborts. */
export function drained(raw: FastifyReply['raw'], signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      raw.off('drain', done)
      signal.removeEventListener('abort', done)
      resolve()
    }
    if (signal.aborted) return done()
    raw.once('drain', done)
    signal.addEventListener('abort', done, { once: true })
  })
}

/** Aborts with CLIENT_GONE and this sentence if the connection closes before the whole answer is sent. */
export function abortOnDisconnect(response: ServerResponse, sentence: string): AbortController {
  const gone = new AbortController()
  response.once('close', () => {
    if (!response.writableFinished) gone.abort(new NodeError('CLIENT_GONE', sentence))
  })
  return gone
}

/** Drops the rest of a request's body. An abandoned iterator still listens for `readable`, which would keep the stream paused. */
export function dropBody(request: IncomingMessage): IncomingMessage {
  return request.removeAllListeners('readable').resume()
}

/** Fastify's own refusals, such as of a body that is not JSON, as errors with a code. */
export function asRequestError(error: unknown): unknown {
  const status = (error as { statusCode?: number }).statusCode
  return status !== undefined && status < 500 ? new NodeError('REQUEST_INVALID', sentenceOf(error)) : error
}
