// AWS Signature Version 2, with which boto3 presigns URLs by default. It covers neither the body nor most query parameters.
import { createHmac } from 'node:crypto'
import { sameText } from '../http/listen.ts'
import { S3Error } from './errors.ts'
import { type S3Request, splitOnce } from './request.ts'
import { type Claim, requireRecent, wrongSignature } from './signature-v4.ts'

/** The only query parameters that this version signs, besides the `response-` overrides. */
const subresources = new Set(
  `accelerate acl analytics cors delete inventory legal-hold lifecycle location logging metrics notification object-lock partNumber policy
  replication requestPayment restore retention select select-type tagging torrent uploadId uploads versionId versioning versions
  website`.split(/\s+/),
)

export function headerClaimV2(request: S3Request, authorization: string): Claim {
  const [keyId, signature] = splitOnce(authorization.slice('AWS '.length), ':')
  if (!keyId || !signature) throw new S3Error('InvalidArgument', 'the Authorization header must be AWS KEY:SIGNATURE')
  const amzDate = request.headers.get('x-amz-date')
  const date = request.headers.get('date')
  const signedMs = Date.parse(amzDate ?? date ?? '')
  if (Number.isNaN(signedMs)) throw new S3Error('AccessDenied', 'a valid Date or x-amz-date is required')
  return {
    keyId,
    region: undefined,
    checkTime: (nowMs) => requireRecent(signedMs, nowMs),
    verify: (secret) => verify(request, amzDate === undefined ? date! : '', secret, signature),
  }
}

export function queryClaimV2(request: S3Request): Claim {
  const [keyId, signature, expires = ''] = ['AWSAccessKeyId', 'Signature', 'Expires'].map((name) =>
    request.query.get(name),
  )
  if (!keyId || !signature || !/^\d{1,12}$/.test(expires))
    throw new S3Error('AccessDenied', 'a presigned URL needs AWSAccessKeyId, Signature and Expires')
  return {
    keyId,
    region: undefined,
    checkTime(nowMs) {
      if (nowMs > Number(expires) * 1000) throw new S3Error('AccessDenied', 'Request has expired')
    },
    verify: (secret) => verify(request, expires, secret, signature),
  }
}

function verify(request: S3Request, time: string, secret: string, signature: string): undefined {
  const { method, hostBucket, key, headers, query } = request
  const rawPath = hostBucket === undefined ? request.rawPath : `/${hostBucket}${request.rawPath}`
  const amzNames = [...headers.keys()].filter((name) => name.startsWith('x-amz-')).sort()
  const lines = [method, headers.get('content-md5') ?? '', headers.get('content-type') ?? '', time]
  const head = Buffer.from(
    [...lines, ...amzNames.map((name) => `${name}:${headers.get(name)}`), ''].join('\n'),
    'latin1',
  )
  const parameters = [...query.keys()]
    .filter((name) => subresources.has(name) || name.startsWith('response-'))
    .sort()
    .map((name) => (query.get(name) ? `${name}=${query.get(name)}` : name))
  const suffix = parameters.length > 0 ? `?${parameters.join('&')}` : ''
  const matches = (path: string): boolean =>
    sameText(createHmac('sha1', secret).update(head).update(`${path}${suffix}`).digest('base64'), signature)
  // For a bucket's path, also try it with a trailing slash, which some clients sign but do not send.
  if (!matches(rawPath) && !(key === '' && !rawPath.endsWith('/') && matches(`${rawPath}/`))) throw wrongSignature()
}
