// The protocols of other programs on the API listener: Kubo's RPC and the Pinning Service API. They have their own
// logins and error forms, so their requests bypass Fastify's routes. Each is loaded on its first request.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { systemClock } from '../../base/clock.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Rpc } from '../../peer/kubo/rpc.ts'
import { Backlog } from './backlog.ts'
import type { Protocol } from './foreign-call.ts'
import type { Logins } from './logins.ts'
import { dropBody } from './replies.ts'

const protocols: Record<string, () => Promise<Protocol>> = {
  '/api/v0': async () => (await import('./kubo/serve.ts')).kuboRpc,
  '/pins': async () => (await import('./pinning/serve.ts')).pinningService,
}

/** The root path of the protocol that a URL belongs to, if any. */
export function foreignRootOf(url: string): string | undefined {
  return /^(\/api\/v0|\/pins)(?=$|[/?])/.exec(url)?.[0]
}

export class ForeignProtocols {
  readonly #rpc: Rpc
  readonly #token: string
  readonly #backlog = new Backlog(systemClock)
  #logins: Promise<Logins> | undefined

  constructor(rpc: Rpc, token: string) {
    this.#rpc = rpc
    this.#token = token
  }

  /**
   * Authenticates and answers a request. If its Host or Origin was not accepted, `refusal` gives the reason, and the
   * request fails with ACCESS_DENIED. `url` may contain a secret, so never put it in a log or a response.
   */
  async serve(request: IncomingMessage, response: ServerResponse, url: string, refusal?: string): Promise<void> {
    const gone = new AbortController()
    response.on('close', () => gone.abort(new NodeError('CLIENT_GONE', 'the caller went away')))

    const root = foreignRootOf(url)!
    const protocol = await protocols[root]!()

    try {
      if (refusal) throw new NodeError('ACCESS_DENIED', refusal)
      this.#logins ??= import('./logins.ts').then(({ Logins }) => new Logins(this.#rpc.deps, this.#token))
      const logins = await this.#logins
      const caller = await logins.callerOf(request, response)
      this.#backlog.admit(response)

      const { keyId } = caller
      using _revocation = keyId ? this.#rpc.deps.peer.keys.onRevoked(keyId, () => response.destroy()) : undefined

      // Split at the first `?` only.
      const [path = '', query = ''] = url.slice(root.length).split(/\?(.*)/s)
      const rpc = this.#rpc
      const call = { request, response, path, query: new URLSearchParams(query), rpc }
      await protocol.answer({ ...call, deps: rpc.deps, caller, signal: gone.signal })
    } catch (error) {
      protocol.fail(request, response, error)
    } finally {
      // Discard the rest of the body, or a client that is still sending would never read the answer.
      dropBody(request)
    }
  }
}
