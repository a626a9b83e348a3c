// Compresses text for browsers. Use it only for responses without secrets, which the compressed length could leak.
import { pipeline, Readable } from 'node:stream'
import { promisify } from 'node:util'
import { createGzip, gzip } from 'node:zlib'
import type { FastifyReply } from 'fastify'
import { acceptsGzip } from './accept.ts'

export const gzipHeaders = { 'content-encoding': 'gzip', vary: 'accept-encoding' }

/** Compresses `pieces` at the pace of the consumer, and passes on their errors. */
export async function* gzipped(pieces: AsyncIterable<string>): AsyncGenerator<Uint8Array> {
  yield* pipeline(Readable.from(pieces), createGzip(), () => {})
}

export async function sendText(reply: FastifyReply, text: string | Uint8Array): Promise<FastifyReply> {
  if (!acceptsGzip(reply.request.headers)) return reply.send(text)
  return reply.headers(gzipHeaders).send(await promisify(gzip)(text))
}
