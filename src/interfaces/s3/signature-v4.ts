// AWS Signature Version 4, in the Authorization header or in a presigned URL, and the chain of signatures of a chunked
// body.
import { createHmac, hash } from 'node:crypto'
import { Lru } from '../../base/lru.ts'
import { sameText } from '../http/listen.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { encodeComponent, encodePath, type S3Request, splitOnce } from './request.ts'

/** A request's access key ID and its signature, not yet verified. Unrelated to the claim of a cluster member. */
export interface Claim {
  readonly keyId: string
  readonly region: string | undefined
  /** Throws if the request is not valid at this time. */
  checkTime(nowMs: number): void
  /** Throws SignatureDoesNotMatch. For a version 4 request, returns the verifier for the chunks of its body. */
  verify(secret: string): ChunkSignatures | undefined
}

export const algorithmV4 = 'AWS4-HMAC-SHA256'
/** Captures the key ID, the scope, its day and its region. */
export const credentialPattern = /^([^/]+)\/((\d{8})\/([^/]{0,64})\/s3\/aws4_request)$/
const emptyHash = hash('sha256', '')

interface Fields {
  credential: string | undefined
  signedHeaders: string | undefined
  signature: string | undefined
  date: string | undefined
  /** How long a presigned URL is valid; undefined for a signature in a header. */
  lifetimeMs: number | undefined
}

export function headerClaim(request: S3Request, authorization: string): Claim {
  const pairs = authorization.slice(algorithmV4.length).split(',')
  const fields = new Map(pairs.map((pair) => splitOnce(pair.trim(), '=')))
  if (!request.sentHeaders.has('x-amz-content-sha256'))
    throw new S3Error('InvalidRequest', 'the header x-amz-content-sha256 is required')

  const dateMs = Date.parse(request.sentHeaders.get('date') ?? '')
  return claimOf(request, 'AuthorizationHeaderMalformed', {
    credential: fields.get('Credential'),
    signedHeaders: fields.get('SignedHeaders'),
    signature: fields.get('Signature'),
    date: request.sentHeaders.get('x-amz-date') ?? (dateMs ? basicDate(dateMs) : undefined),
    lifetimeMs: undefined,
  })
}

export function queryClaim(request: S3Request): Claim {
  const { query } = request
  const seconds = query.get('X-Amz-Expires') ?? ''
  const code = 'AuthorizationQueryParametersError'

  if (query.get('X-Amz-Algorithm') !== algorithmV4) throw new S3Error(code, `X-Amz-Algorithm must be ${algorithmV4}`)
  if (!/^\d{1,7}$/.test(seconds) || Number(seconds) * 1000 > s3Limits.presignedMsMax)
    throw new S3Error(code, 'X-Amz-Expires must be a number of seconds, and at most a week')

  return claimOf(request, code, {
    credential: query.get('X-Amz-Credential'),
    signedHeaders: query.get('X-Amz-SignedHeaders'),
    signature: query.get('X-Amz-Signature'),
    date: query.get('X-Amz-Date'),
    lifetimeMs: Number(seconds) * 1000,
  })
}

function claimOf(
  request: S3Request,
  malformedCode: 'AuthorizationHeaderMalformed' | 'AuthorizationQueryParametersError',
  { credential = '', signedHeaders, signature, date = '', lifetimeMs }: Fields,
): Claim {
  const [, keyId, scope, day, region] = credentialPattern.exec(credential) ?? []
  const isComplete = keyId && scope && signedHeaders && signature
  if (!isComplete)
    throw new S3Error(malformedCode, 'a credential for s3, the signed headers and a signature are required')

  const signedMs = parseBasicDate(date)
  if (Number.isNaN(signedMs)) throw new S3Error('AccessDenied', 'a valid Date or x-amz-date is required')
  if (day !== date.slice(0, 8)) throw new S3Error(malformedCode, 'the credential is for another day than the request')

  const signedNames = signedHeaders.split(';')
  requireSigned(request, signedNames)

  return {
    keyId,
    region,
    checkTime(nowMs) {
      if (lifetimeMs === undefined) return requireRecent(signedMs, nowMs)
      if (nowMs > signedMs + lifetimeMs) throw new S3Error('AccessDenied', 'Request has expired')
      if (nowMs < signedMs - s3Limits.clockSkewMs) throw new S3Error('AccessDenied', 'the request is not valid yet')
    },
    verify(secret) {
      const signer = new Signer(secret, date, scope)
      const matches = (path: string): boolean => sameText(signer.signRequest(request, path, signedNames), signature)

      // Clients differ in whether they sign the path as sent or in its canonical encoding. Both name the same key.
      const isValid = matches(request.rawPath) || matches(encodePath(decodeURIComponent(request.rawPath)))
      if (!isValid) throw wrongSignature()
      return new ChunkSignatures(signer, signature)
    },
  }
}

/**
 * Throws unless `host` and the `x-amz-` headers, except the payload hash, are signed. Otherwise anyone with a presigned
 * upload URL could add `x-amz-copy-source` and read other objects.
 */
function requireSigned({ sentHeaders }: S3Request, signedNames: readonly string[]): void {
  for (const name of ['host', ...sentHeaders.keys()]) {
    const mustBeSigned = name === 'host' || (name.startsWith('x-amz-') && name !== 'x-amz-content-sha256')
    if (mustBeSigned && !signedNames.includes(name))
      throw new S3Error('AccessDenied', `the header ${name} must be signed`)
  }
}

export function requireRecent(signedMs: number, nowMs: number): void {
  if (Math.abs(nowMs - signedMs) > s3Limits.clockSkewMs)
    throw new S3Error('RequestTimeTooSkewed', 'the clocks of the client and the server differ by more than 15 minutes')
}

/** `20130524T000000Z` */
export const basicDate = (atMs: number): string => new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, '')

/** The inverse of `basicDate`. NaN if the text is not such a date. */
function parseBasicDate(text: string): number {
  if (!/^\d{8}T\d{6}Z$/.test(text)) return Number.NaN
  // Insert the separators: `20130524T000000Z` becomes `2013-05-24T00:00:00Z`.
  return Date.parse(text.replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:'))
}

/** A cache of derived signing keys. Each takes four HMACs to derive, and stays the same for a day. */
const signingKeys = new Lru<string, Buffer>(256)

function deriveKey(secret: string, scope: string): Buffer {
  let key: Buffer = Buffer.from(`AWS4${secret}`)
  for (const part of scope.split('/')) key = createHmac('sha256', key).update(part).digest()
  return key
}

export class Signer {
  readonly #key: Buffer
  readonly #dateAndScope: string

  constructor(secret: string, date: string, scope: string) {
    const name = `${scope}\n${secret}`
    this.#key = signingKeys.get(name) ?? deriveKey(secret, scope)
    signingKeys.set(name, this.#key)
    this.#dateAndScope = `${date}\n${scope}`
  }

  /** `kind` is empty for a request, '-PAYLOAD' for a chunk of its body, and '-TRAILER' for its trailers. */
  sign(kind: string, text: string): string {
    return this.signText(`${algorithmV4}${kind}\n${this.#dateAndScope}\n${text}`)
  }

  signText(text: string): string {
    return createHmac('sha256', this.#key).update(text).digest('hex')
  }

  signRequest(request: S3Request, path: string, signedNames: readonly string[]): string {
    const canonical = canonicalRequest(request, path, signedNames)
    return this.sign('', hash('sha256', Buffer.from(canonical, 'latin1')))
  }
}

/** The text that AWS specifies as the input of a request's signature. */
function canonicalRequest(
  { method, query, headers, sentHeaders }: S3Request,
  path: string,
  signedNames: readonly string[],
): string {
  const parameters = [...query]
    .filter(([name]) => name !== 'X-Amz-Signature')
    .map(([name, value]) => ({ name: encodeComponent(name), value: encodeComponent(value) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const queryLine = parameters.map(({ name, value }) => `${name}=${value}`).join('&')

  const headerLines = signedNames.map((name) => {
    const value = sentHeaders.get(name) ?? ''
    return `${name}:${value.replace(/[ \t]+/g, ' ')}`
  })

  const payloadHash = headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD'
  return [method, path, queryLine, ...headerLines, '', signedNames.join(';'), payloadHash].join('\n')
}

/** Each signature covers the one before it, so chunks cannot be dropped or reordered. */
export class ChunkSignatures {
  readonly #signer: Signer
  #previous: string

  constructor(signer: Signer, seed: string) {
    this.#signer = signer
    this.#previous = seed
  }

  verifyChunk(sha256: string, signature: string): void {
    this.#verify('-PAYLOAD', `${emptyHash}\n${sha256}`, signature)
  }

  verifyTrailers(lines: string, signature: string): void {
    this.#verify('-TRAILER', hash('sha256', lines), signature)
  }

  #verify(kind: string, text: string, signature: string): void {
    if (!sameText(this.#signer.sign(kind, `${this.#previous}\n${text}`), signature)) throw wrongSignature()
    this.#previous = signature
  }
}

export const wrongSignature = (): S3Error =>
  new S3Error('SignatureDoesNotMatch', 'the signature does not match; check the secret of the access key')
