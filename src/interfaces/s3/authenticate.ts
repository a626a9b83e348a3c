// Finds the access key of a request and checks its signature. Anonymous requests are always refused.
import type { IncomingMessage } from 'node:http'
import * as commands from '../../advice/commands.ts'
import type { Clock } from '../../base/clock.ts'
import type { AccessKeys } from '../../peer/access-keys/access-keys.ts'
import type { Grant } from '../../peer/access-keys/record.ts'
import type { FailedLogins } from '../http/failed-logins.ts'
import { S3Error } from './errors.ts'
import type { S3Request } from './request.ts'
import { headerClaimV2, queryClaimV2 } from './signature-v2.ts'
import { algorithmV4, type ChunkSignatures, type Claim, headerClaim, queryClaim } from './signature-v4.ts'

export interface Caller {
  grant: Grant
  region: string | undefined
  signatures: ChunkSignatures | undefined
}

/** What a request claims: its key ID and signature, which `authenticate` then verifies. */
export function claimOf(request: S3Request): Claim {
  const authorization = request.sentHeaders.get('authorization')
  const isV4 = request.query.has('X-Amz-Algorithm')
  const isV2 = request.query.has('AWSAccessKeyId')
  if ([authorization !== undefined, isV4, isV2].filter(Boolean).length > 1)
    throw new S3Error('InvalidArgument', 'a request can be signed in only one way')

  if (isV4) return queryClaim(request)
  if (isV2) return queryClaimV2(request)

  if (!authorization)
    throw new S3Error('AccessDenied', `requests must be signed with a key from '${commands.keyCreate()}'`)
  if (authorization.startsWith(`${algorithmV4} `)) return headerClaim(request, authorization)
  if (authorization.startsWith('AWS ')) return headerClaimV2(request, authorization)
  throw new S3Error('InvalidArgument', 'the type of authorization is not supported')
}

export async function authenticate(
  { keys, logins, clock }: { keys: Pick<AccessKeys, 'byId'>; logins: FailedLogins; clock: Clock },
  incoming: IncomingMessage,
  claim: Claim,
): Promise<Caller> {
  claim.checkTime(clock.nowMs())

  const grant = await logins.lookUp(incoming, claim.keyId, () => keys.byId(claim.keyId))
  try {
    if (!grant)
      throw new S3Error(
        'InvalidAccessKeyId',
        `the access key is unknown or does not work here; see '${commands.keyLs()}'`,
      )

    return { grant, region: claim.region, signatures: claim.verify(grant.secret) }
  } catch (error) {
    const waitSeconds = logins.fail(incoming)
    if (waitSeconds === 0) throw error
    throw new S3Error('SlowDown', 'too many failed logins', { 'retry-after': String(waitSeconds) })
  }
}
