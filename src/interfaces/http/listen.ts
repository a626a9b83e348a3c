// Helpers that a peer's HTTP servers share: opening a port with a readable error on failure, and comparing tokens in
// constant time.
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, Server } from 'node:http'
import type { FastifyServerOptions } from 'fastify'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { NodeError } from '../../peer/home/errors.ts'

/** Stops Fastify from loading its two schema compilers, about a hundred modules. None of our routes uses them. */
export const noSchemas: NonNullable<FastifyServerOptions['schemaController']> = {
  compilersFactory: { buildValidator: unneeded, buildSerializer: unneeded },
}

function unneeded(): never {
  throw new Error('routes have no schemas: check.ts checks arguments')
}

/** Returns the bound port. Throws API_FAILED, naming the server (`what`) and the `flag` that sets its address. */
export async function listen(
  app: { server: Server; listen(where: { host: string; port: number }): Promise<unknown> },
  { host, port, what, flag }: { host: string; port: number; what: string; flag: Sentence },
): Promise<number> {
  try {
    await app.listen({ host: host.replace(/^\[|\]$/g, ''), port })
  } catch (error) {
    const why = codeOf(error) === 'EADDRINUSE' ? `port ${port} is in use` : sentenceOf(error)
    throw new NodeError(
      'API_FAILED',
      advise`${what} cannot listen on ${host}:${port}: ${why}; choose another with ${flag} HOST:PORT`,
    )
  }

  const address = app.server.address()
  return typeof address === 'object' && address ? address.port : port
}

/** Whether a request has this bearer token. */
export function hasToken({ headers }: Pick<IncomingMessage, 'headers'>, token: string): boolean {
  // Hashing gives both texts the same length, so the comparison does not reveal the token's.
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest()
  return timingSafeEqual(digest(`Bearer ${token}`), digest(headers.authorization ?? ''))
}

/** Compares secrets in a time that depends only on their lengths. */
export function sameText(one: string, other: string): boolean {
  const a = Buffer.from(one)
  const b = Buffer.from(other)
  return a.byteLength === b.byteLength && timingSafeEqual(a, b)
}
