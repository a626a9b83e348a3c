// Authenticates requests to Kubo's RPC, the Pinning Service API and the remote API. Accepts the API token, if one is
// given, and access keys that are not limited to folders. The folders of a key that publishes add to what it may do.
import type { IncomingMessage, ServerResponse } from 'node:http'
import * as commands from '../../advice/commands.ts'
import { codeOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { type Grant, idOf } from '../../peer/access-keys/record.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Caller, RpcDeps } from '../../peer/kubo/deps.ts'
import { FailedLogins } from './failed-logins.ts'
import { hasToken } from './listen.ts'

export class Logins {
  readonly #deps: RpcDeps
  readonly #token: string | undefined
  readonly #failedLogins: FailedLogins

  constructor(deps: RpcDeps, token: string | undefined) {
    this.#deps = deps
    this.#token = token
    this.#failedLogins = new FailedLogins(deps.clock)
  }

  /** Throws TOKEN_INVALID, LOGINS_LIMITED and ACCESS_DENIED. */
  async callerOf(request: IncomingMessage, response: ServerResponse): Promise<Caller> {
    const secret = secretIn(request.headers.authorization ?? '')
    if (!secret)
      throw new NodeError(
        'TOKEN_INVALID',
        advise`send the secret of an access key as a bearer token; '${commands.keyCreate()}' makes one`,
      )

    if (this.#token && hasToken({ headers: { authorization: `Bearer ${secret}` } }, this.#token))
      return { keyId: undefined, isReadOnly: false }

    const grant = await this.#failedLogins.lookUp(request, idOf(secret), () => this.#grantOf(secret))
    if (!grant) throw this.#refusal(request, response)

    const publishes = grant.deploy !== undefined || grant.mayPublish
    if (grant.folders && !publishes)
      throw new NodeError('ACCESS_DENIED', 'this API does not accept keys that are limited to folders')

    return {
      keyId: grant.id,
      isReadOnly: grant.isReadOnly,
      isApi: grant.isApi === true,
      mayPublish: grant.mayPublish === true,
      deploy: grant.deploy,
      // A key without a list has all plain folders, so no record needs to be read for it.
      reachesFolder: async (name, options) =>
        !grant.folders || (await this.#deps.peer.served.coversPlain(grant, name.normalize('NFC'), options)),
    }
  }

  async #grantOf(secret: string): Promise<Grant | undefined> {
    try {
      return await this.#deps.peer.keys.bySecret(secret)
    } catch (error) {
      // A hub of a private network has no access keys, so treat the secret as wrong.
      if (codeOf(error) === 'NO_MEMBER') return undefined
      throw error
    }
  }

  #refusal(request: IncomingMessage, response: ServerResponse): NodeError {
    const why = 'the token is wrong, or its access key does not work on this machine'
    const waitSeconds = this.#failedLogins.fail(request)
    if (waitSeconds === 0) return new NodeError('TOKEN_INVALID', why)

    response.setHeader('retry-after', waitSeconds)
    return new NodeError('LOGINS_LIMITED', `too many failed logins: ${why}; try again in ${waitSeconds} s`)
  }
}

/** A bearer token, or the password of Basic authentication with any user name. */
function secretIn(authorization: string): string | undefined {
  const [, scheme, value = ''] = /^(bearer|basic) +(\S+)$/i.exec(authorization) ?? []
  if (scheme?.toLowerCase() !== 'basic') return value

  const pair = Buffer.from(value, 'base64').toString()
  return pair.slice(pair.indexOf(':') + 1)
}
