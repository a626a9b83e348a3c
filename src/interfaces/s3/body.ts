// The content of a request body or of a copied object, decoded and checked while it streams. Every failed check throws
// before the iteration ends, so a consumer that keeps only complete content keeps only verified content.
import { createHash } from 'node:crypto'
import {
  type Algorithm,
  algorithms,
  base64,
  type Checksum,
  checksumHeader,
  declaredChecksum,
  hasherOf,
} from './checksums.ts'
import { ChunkDecoder } from './chunked.ts'
import { notImplemented, S3Error } from './errors.ts'
import { type S3Request, wholeNumber } from './request.ts'
import type { ChunkSignatures } from './signature-v4.ts'

/** Computes the MD5 and optionally one checksum of a stream. They are set when the iteration has ended. */
export class DigestedContent implements AsyncIterable<Uint8Array> {
  md5: Uint8Array = new Uint8Array()
  checksum: Checksum | undefined
  readonly #pieces: AsyncIterable<Uint8Array>
  readonly #algorithm: Algorithm | undefined
  readonly #verify: (content: DigestedContent) => void

  constructor(
    pieces: AsyncIterable<Uint8Array>,
    algorithm: Algorithm | undefined,
    verify: (content: DigestedContent) => void = () => {},
  ) {
    this.#pieces = pieces
    this.#algorithm = algorithm
    this.#verify = verify
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const algorithm = this.#algorithm
    const md5 = createHash('md5')
    const hasher = algorithm && (await hasherOf(algorithm))

    for await (const piece of this.#pieces) {
      md5.update(piece)
      hasher?.update(piece)
      yield piece
    }

    this.md5 = md5.digest()
    this.checksum = algorithm && hasher && { algorithm, digest: hasher.digest() }
    this.#verify(this)
  }
}

export interface BodyOptions {
  /** The checksum to compute, even if the client sends none. A request with a different algorithm is refused. */
  algorithm?: Algorithm | undefined
  /** The checksum headers do not describe the body. In CompleteMultipartUpload they describe the whole object. */
  ignoresChecksum?: boolean
}

/** The length of the content, if the client says it in advance. */
export function declaredLength({ headers }: S3Request): number | undefined {
  const isChunked = headers.get('x-amz-content-sha256')?.startsWith('STREAMING-')
  const name = isChunked ? 'x-amz-decoded-content-length' : 'content-length'
  return wholeNumber(headers.get(name), name)
}

/** Returns the decoded, verified body, which reads `wire` only when iterated. Throws at once for invalid headers. */
export function openBody(
  request: S3Request,
  signatures: ChunkSignatures | undefined,
  wire: AsyncIterable<Buffer>,
  options: BodyOptions = {},
): DigestedContent {
  const { headers } = request
  const md5 = headers.get('content-md5')
  if (md5 !== undefined && !/^[A-Za-z0-9+/]{22}==$/.test(md5))
    throw new S3Error('InvalidDigest', 'Content-MD5 must be 16 bytes in base64')

  const headerSum = options.ignoresChecksum ? undefined : headerChecksum(request)
  const trailerAlgorithm = trailingAlgorithm(request)
  const algorithm = agreedAlgorithm([headerSum?.algorithm, trailerAlgorithm, options.algorithm])

  const decoder = decoderOf(request, signatures)
  if (trailerAlgorithm && !decoder)
    throw new S3Error('InvalidRequest', 'only a body in the aws-chunked encoding has trailers')

  const pieces = decoder ? decodeChunked(wire, decoder, declaredLength(request)) : verifySha256(wire, request)
  // The callback runs after the last byte, and compares the computed digests with the declared ones.
  return new DigestedContent(pieces, algorithm, (content) => {
    const trailer = trailingChecksum(decoder, trailerAlgorithm)

    if (md5 !== undefined && md5 !== base64(content.md5))
      throw new S3Error('BadDigest', 'the body does not match its Content-MD5')
    for (const value of [headerSum?.value, trailer]) {
      if (value !== undefined && value !== base64(content.checksum!.digest))
        throw new S3Error('BadDigest', `the body does not match its ${algorithm} checksum`)
    }
  })
}

/** The header, the trailer and the caller may each name an algorithm. They must all name the same. */
function agreedAlgorithm(candidates: readonly (Algorithm | undefined)[]): Algorithm | undefined {
  const [first, second] = new Set(candidates.filter(Boolean))
  if (second) throw new S3Error('InvalidRequest', `the request mixes the checksums ${first} and ${second}`)
  return first
}

/** Ends the decoding, and returns the checksum that follows the body. Only the announced trailer may be present. */
function trailingChecksum(decoder: ChunkDecoder | undefined, announced: Algorithm | undefined): string | undefined {
  const trailers = decoder?.end()
  const checksum = announced && trailers?.get(checksumHeader(announced))

  const trailerCount = trailers?.size ?? 0
  const isAsAnnounced = announced ? trailerCount === 1 && Boolean(checksum) : trailerCount === 0
  if (!isAsAnnounced)
    throw new S3Error('MalformedTrailerError', 'the trailers are not those that x-amz-trailer announces')
  return checksum
}

function headerChecksum({ headers, sentHeaders }: S3Request): ReturnType<typeof declaredChecksum> {
  const declared = declaredChecksum(sentHeaders) ?? declaredChecksum(headers)
  // Ignore the CRC32 of an empty body if it comes from the URL. The JavaScript SDK puts that value into every upload
  // URL that it presigns, whatever the content will be.
  const isPlaceholder = declared?.value === 'AAAAAA==' && !sentHeaders.has(checksumHeader(declared.algorithm))
  return isPlaceholder ? undefined : declared
}

function trailingAlgorithm({ headers }: S3Request): Algorithm | undefined {
  const name = headers.get('x-amz-trailer')?.toLowerCase()
  const algorithm = algorithms.find((candidate) => checksumHeader(candidate) === name)
  if (name !== undefined && !algorithm) throw notImplemented(`the trailer '${name}'`)
  return algorithm
}

function decoderOf({ headers }: S3Request, signatures: ChunkSignatures | undefined): ChunkDecoder | undefined {
  const payload = headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD'
  if (payload === 'UNSIGNED-PAYLOAD' || /^[0-9a-f]{64}$/i.test(payload)) return undefined
  if (payload === 'STREAMING-UNSIGNED-PAYLOAD-TRAILER') return new ChunkDecoder(undefined)
  if (signatures && /^STREAMING-AWS4-HMAC-SHA256-PAYLOAD(-TRAILER)?$/.test(payload)) return new ChunkDecoder(signatures)
  throw new S3Error('InvalidArgument', 'x-amz-content-sha256 is neither a SHA-256 hash nor a supported encoding')
}

async function* decodeChunked(
  wire: AsyncIterable<Buffer>,
  decoder: ChunkDecoder,
  expectedBytes: number | undefined,
): AsyncGenerator<Uint8Array> {
  const wrongLength = (): S3Error => new S3Error('IncompleteBody', 'the body does not have its declared length')

  let sizeBytes = 0
  for await (const piece of wire) {
    for (const data of decoder.push(piece)) {
      sizeBytes += data.byteLength
      if (expectedBytes !== undefined && sizeBytes > expectedBytes) throw wrongLength()
      yield data
    }
  }

  if (expectedBytes !== undefined && sizeBytes !== expectedBytes) throw wrongLength()
}

async function* verifySha256(wire: AsyncIterable<Buffer>, { headers }: S3Request): AsyncGenerator<Uint8Array> {
  const expected = headers.get('x-amz-content-sha256')?.toLowerCase()
  const hash = expected?.length === 64 ? createHash('sha256') : undefined

  for await (const piece of wire) {
    hash?.update(piece)
    yield piece
  }

  if (hash && hash.digest('hex') !== expected)
    throw new S3Error('XAmzContentSHA256Mismatch', 'the body does not match its x-amz-content-sha256')
}
