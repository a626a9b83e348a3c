// The protocols of other programs: Kubo's RPC and the Pinning Service API. They have their own
// logins and error forms, so their requests bypass Fastify's routes. Each is loaded on its first request.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { systemClock } from '../../base/clock.ts'
import { lazy } from '../../base/lazy.ts'
import type { Sentence } from '../../base/suggestions.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Caller } from '../../peer/kubo/deps.ts'
import type { Rpc } from '../../peer/kubo/rpc.ts'
import { Backlog } from './backlog.ts'
import type { Protocol } from './foreign-call.ts'
import { abortOnDisconnect, dropBody } from './replies.ts'

const protocols: Record<string, () => Promise<Protocol>> = {
  '/api/v0': lazy(async () => (await import('./kubo/serve.ts')).kuboRpc),
  '/pins': lazy(async () => (await import('./pinning/serve.ts')).pinningService),
}

/** The root path of the protocol that a URL belongs to, if any. */
export function foreignRootOf(url: string): string | undefined {
  return /^(\/api\/v0|\/pins)(?=$|[/?])/.exec(url)?.[0]
}

/** Finds out who has sent a request, or throws why it is refused. */
export type Authenticate = (request: IncomingMessage, response: ServerResponse) => Promise<Caller>

export class ForeignProtocols {
  readonly #rpc: Rpc
  readonly #authenticate: Authenticate
  readonly #sendsContinue: boolean
  readonly #backlog = new Backlog(systemClock)

  /** `sendsContinue`: the listener leaves the answer to `Expect: 100-continue` to its handler. */
  constructor(rpc: Rpc, authenticate: Authenticate, { sendsContinue = false } = {}) {
    this.#rpc = rpc
    this.#authenticate = authenticate
    this.#sendsContinue = sendsContinue
  }

  /**
   * Authenticates and answers a request. If its Host or Origin was not accepted, `refusal` gives the reason, and the
   * request fails with ACCESS_DENIED. `url` may contain a secret, so never put it in a log or a response.
   */
  async serve(request: IncomingMessage, response: ServerResponse, url: string, refusal?: Sentence): Promise<void> {
    const gone = abortOnDisconnect(response, 'the caller went away')

    const root = foreignRootOf(url)!
    const protocol = await protocols[root]!()

    try {
      if (refusal) throw new NodeError('ACCESS_DENIED', refusal)
      const caller = await this.#authenticate(request, response)
      this.#backlog.admit(response)
      if (this.#sendsContinue && request.headers.expect?.toLowerCase() === '100-continue') response.writeContinue()

      const keyId = caller.isAnybody ? undefined : caller.keyId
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
