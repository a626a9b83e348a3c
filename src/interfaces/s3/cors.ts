// CORS for browsers. A preflight is not signed, so it is answered from this machine's copy of the rules, and a missing
// bucket, a private bucket (unless the URL names a key for it) and a bucket without a matching rule all get the same
// refusal.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { RateLimiter } from '../../base/token-bucket.ts'
import { decoded } from '../../folders/bucket/formats.ts'
import { documentOf } from '../../folders/bucket/tree.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { type Grant, keyLimits } from '../../peer/access-keys/record.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { FailedLogins } from '../http/failed-logins.ts'
import type { Reply, S3Call } from './call.ts'
import { type CorsRule, corsDocument, corsHeaders, corsRules, corsRulesIn } from './cors-rules.ts'
import { readSettings } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import type { S3Request } from './request.ts'

/** Without the grant of an access key, `served.ifOpen` finds only folders that are not private. */
const noGrant = undefined

/** A folder stays open, so a page needs one opening for each of its buckets. */
const openingRate = { burst: 20, perSecond: 1 / 3 }

export async function getCors(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('read')
  const rules = decoded(corsRules, await bucket.document('cors'))
  if (!rules) throw new S3Error('NoSuchCORSConfiguration', 'the bucket has no CORS rules')
  return { xml: corsDocument(rules) }
}

export async function putCors(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const rules = corsRulesIn(await readSettings(call.body(), 'CORSConfiguration'))
  await bucket.setDocument('cors', corsRules.encode(rules))
  return {}
}

export class Cors {
  readonly #peer: Pick<LocalPeer, 'keys' | 'served'>
  readonly #failedLookups: FailedLogins
  /** By key ID, limits how often unsigned requests can have folders opened. */
  readonly #openings: RateLimiter<string>

  constructor(peer: Pick<LocalPeer, 'keys' | 'served'>, clock: Clock) {
    this.#peer = peer
    this.#failedLookups = new FailedLogins(clock)
    this.#openings = new RateLimiter(clock, openingRate, keyLimits.keysMax)
  }

  async preflight(incoming: IncomingMessage, request: S3Request, signal: AbortSignal): Promise<Reply> {
    const origin = request.headers.get('origin')
    const method = request.headers.get('access-control-request-method')
    const headerList = request.headers.get('access-control-request-headers') ?? ''
    const headers = headerList.toLowerCase().match(/[^\s,]+/g) ?? []
    if (!origin || !method)
      throw new S3Error('InvalidRequest', 'a preflight needs Origin and Access-Control-Request-Method')
    if (headers.length > s3Limits.corsValuesMax)
      throw new S3Error('InvalidRequest', 'the preflight names too many headers')

    const rules = await rulesOf(() => this.#folderOfPreflight(incoming, request, signal))
    const allowed = corsHeaders(rules, { origin, method, headers })
    if (!allowed) throw new S3Error('AccessForbidden', 'no CORS rule allows this request')

    return { headers: { ...allowed, vary: 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers' } }
  }

  /**
   * If a rule allows the request, sets the CORS headers that let a web page read the reply, even if it is an error.
   * `grant`, the rights of the access key, is undefined until the request is authenticated.
   */
  async allow(
    response: ServerResponse,
    request: S3Request,
    grant: Grant | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { served } = this.#peer
    const { bucket, method } = request
    const origin = request.headers.get('origin')
    if (!origin || bucket === '' || response.hasHeader('access-control-allow-origin')) return

    const rules = await rulesOf(async () =>
      grant ? await served.open(grant, bucket, 'read', { signal }) : served.ifOpen(noGrant, bucket),
    )
    const headers = corsHeaders(rules, { origin, method, headers: [] }) ?? {}
    response.setHeaders(new Map(Object.entries(headers)))
  }

  /**
   * Finds the folder whose rules apply. A private folder, or one that is not open here, is found only with the access
   * key ID of a presigned URL, which cannot be guessed.
   */
  async #folderOfPreflight(
    incoming: IncomingMessage,
    { bucket, query }: S3Request,
    signal: AbortSignal,
  ): Promise<OpenFolder | undefined> {
    const { keys, served } = this.#peer
    const publicFolder = served.ifOpen(noGrant, bucket)
    if (publicFolder) return publicFolder

    const id = query.get('X-Amz-Credential')?.split('/')[0] ?? query.get('AWSAccessKeyId')
    if (!id) return undefined

    const grant = await this.#failedLookups.lookUp(incoming, id, () => keys.byId(id))
    if (!grant) {
      this.#failedLookups.fail(incoming)
      return undefined
    }

    const openFolder = served.ifOpen(grant, bucket)
    if (openFolder) return openFolder

    const mayOpen = this.#openings.request(id) === 0
    return mayOpen ? await served.open(grant, bucket, 'read', { signal }) : undefined
  }
}

async function rulesOf(find: () => Promise<OpenFolder | undefined>): Promise<readonly CorsRule[]> {
  try {
    const folder = await find()
    const document = folder && (await documentOf(folder.state.nodes, folder.state.state, 'cors'))
    return decoded(corsRules, document) ?? []
  } catch {
    // Hide the error, which would reveal information about the folder to an unauthenticated client.
    return []
  }
}
