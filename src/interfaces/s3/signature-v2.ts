// AWS Signature Version 2, with which boto3 presigns URLs by default. It covers neither the body nor most query
// parameters.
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
    // With x-amz-date the time is signed among the `x-amz-` headers, and the line for the date stays empty.
    verify: (secret) => verify(request, amzDate === undefined ? date! : '', secret, signature),
  }
}

export function queryClaimV2(request: S3Request): Claim {
  const keyId = request.query.get('AWSAccessKeyId')
  const signature = request.query.get('Signature')
  const expires = request.query.get('Expires') ?? ''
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
  const { hostBucket, key } = request
  const rawPath = hostBucket === undefined ? request.rawPath : `/${hostBucket}${request.rawPath}`
  const head = signedHead(request, time)
  const query = signedQuery(request)
  const matches = (path: string): boolean => {
    const expected = createHmac('sha1', secret).update(head).update(`${path}${query}`).digest('base64')
    return sameText(expected, signature)
  }

  if (matches(rawPath)) return

  // For a bucket's path, also try it with a trailing slash, which some clients sign but do not send.
  const isBareBucket = key === '' && !rawPath.endsWith('/')
  if (isBareBucket && matches(`${rawPath}/`)) return

  throw wrongSignature()
}

/** The lines that are signed before the path. */
function signedHead({ method, headers }: S3Request, time: string): Buffer {
  const lines = [method, headers.get('content-md5') ?? '', headers.get('content-type') ?? '', time]
  const amzNames = [...headers.keys()].filter((name) => name.startsWith('x-amz-')).sort()
  const amzLines = amzNames.map((name) => `${name}:${headers.get(name)}`)

  return Buffer.from([...lines, ...amzLines, ''].join('\n'), 'latin1')
}

/** The part of the query that is signed after the path, with its question mark. */
function signedQuery({ query }: S3Request): string {
  const names = [...query.keys()].filter((name) => subresources.has(name) || name.startsWith('response-')).sort()
  if (names.length === 0) return ''

  const parameters = names.map((name) => (query.get(name) ? `${name}=${query.get(name)}` : name))
  return `?${parameters.join('&')}`
}
