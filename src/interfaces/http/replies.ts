// Helpers for HTTP responses: backpressure, client disconnects and unread request bodies.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { messageFor } from '../../api/reword.ts'
import { CodedError, sentenceOf } from '../../base/errors.ts'
import { describeError, NodeError } from '../../peer/home/errors.ts'

/** Writes `piece` and resolves when its buffer can be reused: the OS has accepted it, or the connection has closed. */
export function writeAndFlush(
  response: ServerResponse,
  piece: Uint8Array | string,
  signal: AbortSignal,
): Promise<void> {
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

/** Resolves when the response's write buffer has drained, or the signal aborts. */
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

/** Returns a controller that aborts with CLIENT_GONE if the connection closes before the whole response is sent. */
export function abortOnDisconnect(response: ServerResponse, sentence: string): AbortController {
  const gone = new AbortController()
  response.once('close', () => {
    if (!response.writableFinished) gone.abort(new NodeError('CLIENT_GONE', sentence))
  })
  return gone
}

/**
 * Discards the rest of a request's body. First removes the `readable` listener that an abandoned iterator leaves
 * behind, because it would keep the stream paused.
 */
export function dropBody(request: IncomingMessage): IncomingMessage {
  return request.removeAllListeners('readable').resume()
}

/** Describes an error with routes and options, for programs. Commands and the page show its `commandMessage`. */
export function describeForApi(error: unknown): ReturnType<typeof describeError> {
  const described = describeError(error)
  const message = error instanceof CodedError ? messageFor('http', error) : described.message
  return message === described.message ? described : { ...described, message, commandMessage: described.message }
}

/** An error handler that answers in the API's format. */
export function sendError(error: unknown, _request: FastifyRequest, reply: FastifyReply): void {
  const { http, ...shownError } = describeForApi(asRequestError(error))
  void reply.status(http).send({ error: shownError })
}

/** Converts Fastify's own client errors, such as malformed JSON, to REQUEST_INVALID. Other errors are unchanged. */
export function asRequestError(error: unknown): unknown {
  const status = (error as { statusCode?: number }).statusCode
  return status !== undefined && status < 500 ? new NodeError('REQUEST_INVALID', sentenceOf(error)) : error
}
