// The parsers and signatures of the S3 server, against published vectors and seeded fuzzing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import {
  attributesOf,
  encodeAttributes,
  etagOf,
  headersToStore,
  mtimeOf,
  partsOf,
} from '../../../src/interfaces/s3/attributes.ts'
import { claimOf } from '../../../src/interfaces/s3/authenticate.ts'
import { openBody } from '../../../src/interfaces/s3/body.ts'
import { combineCrcs, hasherOf } from '../../../src/interfaces/s3/checksums.ts'
import { ChunkDecoder } from '../../../src/interfaces/s3/chunked.ts'
import { listedParts } from '../../../src/interfaces/s3/completion.ts'
import { copiedRange } from '../../../src/interfaces/s3/conditions.ts'
import { readDocument } from '../../../src/interfaces/s3/documents.ts'
import { S3Error, s3ErrorOf } from '../../../src/interfaces/s3/errors.ts'
import { encodePath, parseRequest } from '../../../src/interfaces/s3/request.ts'
import { operationOf } from '../../../src/interfaces/s3/routes.ts'
import { ChunkSignatures, Signer } from '../../../src/interfaces/s3/signature-v4.ts'
import { signedHeaders } from '../../../src/lab/bench/s3-client.ts'

const seeded = { seed: 3, numRuns: 300 }
const requestOf = (method, url, headers) => parseRequest(method, url, Object.entries(headers).flat())
const codeIs = (code) => (error) => error.code === code

/** Undefined if it was refused with an error of the protocol. Any other error fails the test. */
async function unlessRefused(work) {
  try {
    return await work()
  } catch (error) {
    if (!(error instanceof S3Error) || error.status === 500) throw error
  }
}

/** A text with a few characters replaced, inserted or removed. */
const mutated = (text, alphabet = fc.constantFrom(...'/,;:=%&? \r\n<>-0aZ', '')) =>
  fc
    .array(fc.tuple(fc.nat(text.length), fc.nat(2), alphabet), { minLength: 1, maxLength: 3 })
    .map((edits) => edits.reduce((now, [at, cut, put]) => now.slice(0, at) + put + now.slice(at + cut), text))

// The examples of the Amazon S3 API Reference, "Authenticating Requests (AWS Signature Version 4)".
const secret = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'
const [date, scope] = ['20130524T000000Z', '20130524/us-east-1/s3/aws4_request']
const presigned =
  `/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F${encodeURIComponent(scope)}` +
  `&X-Amz-Date=${date}&X-Amz-Expires=86400&X-Amz-SignedHeaders=host` +
  '&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404'
const host = { host: 'examplebucket.s3.amazonaws.com' }
const chunkedExample = [
  '10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2',
  'a'.repeat(65_536),
  '400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7',
  'a'.repeat(1_024),
  '0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992',
  'x-amz-checksum-crc32c:sOO8/Q==',
  'x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435',
]

async function decodeExample(lines) {
  const seed = '106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e'
  const request = requestOf('PUT', '/bucket/key', {
    'x-amz-content-sha256': 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER',
    'x-amz-trailer': 'x-amz-checksum-crc32c',
  })
  const wire = [Buffer.from(`${lines.join('\r\n')}\r\n\r\n`)]
  const body = openBody(request, new ChunkSignatures(new Signer(secret, date, scope), seed), wire)
  return Buffer.concat(await Array.fromAsync(body)).toString()
}

test('a presigned URL is valid for its lifetime, and for no other request', () => {
  const claim = claimOf(requestOf('GET', presigned, host))
  const signedMs = Date.UTC(2013, 4, 24)
  claim.verify(secret)
  claim.checkTime(signedMs + 86_400_000)
  assert.throws(() => claim.checkTime(signedMs + 86_400_001), codeIs('AccessDenied'))
  assert.throws(() => claim.checkTime(signedMs - 3_600_000), codeIs('AccessDenied'))
  assert.throws(() => claimOf(requestOf('PUT', presigned, host)).verify(secret), codeIs('SignatureDoesNotMatch'))
  const copying = requestOf('GET', presigned, { ...host, 'x-amz-copy-source': 'other/key' })
  assert.throws(() => claimOf(copying), codeIs('AccessDenied'))
})

test('a URL that boto3 presigned with version 2 covers its method, key, time and x-amz parameters', () => {
  const url =
    '/bucket/a%20b%2B%C3%A9?response-content-type=text%2Fplain&AWSAccessKeyId=KEY&Signature=5v4R6BKiS3PQ4Lzls3CQqKVT3zY%3D&Expires=1798258105'
  const verify = (method, target) => claimOf(requestOf(method, target, host)).verify(secret)
  verify('GET', url)
  for (const [method, target] of [
    ['PUT', url],
    ['GET', url.replace('/a', '/b')],
    ['GET', url.replace('Expires=', 'Expires=1')],
    ['GET', `${url}&x-amz-copy-source=other/key`],
    ['GET', `${url}&versionId=1`],
  ])
    assert.throws(() => verify(method, target), codeIs('SignatureDoesNotMatch'))
})

test('signed chunks and trailers are decoded, and none can be changed or left out', async () => {
  assert.equal(await decodeExample(chunkedExample), 'a'.repeat(66_560))
  for (const [lines, code] of [
    [chunkedExample.with(3, 'b'.repeat(1_024)), 'SignatureDoesNotMatch'],
    [chunkedExample.toSpliced(2, 2), 'SignatureDoesNotMatch'],
    [chunkedExample.with(5, 'x-amz-checksum-crc32c:AAAAAA=='), 'SignatureDoesNotMatch'],
    [chunkedExample.slice(0, 6), 'SignatureDoesNotMatch'],
    [chunkedExample.slice(0, 5), 'MalformedTrailerError'],
    [chunkedExample.slice(0, 4), 'IncompleteBody'],
  ])
    await assert.rejects(decodeExample(lines), codeIs(code))
})

test('chunks decode the same however the network splits them, and a prefix is never complete', async () => {
  const chunks = fc.array(fc.uint8Array({ minLength: 1, maxLength: 40 }), { maxLength: 5 })
  await fc.assert(
    fc.property(chunks, fc.integer({ min: 1, max: 50 }), fc.nat(), (data, step, cut) => {
      const framed = data.flatMap((one) => [`${one.length.toString(16)}\r\n`, one, '\r\n'])
      const wire = Buffer.concat([...framed, '0\r\n'].map((one) => Buffer.from(one)))
      const [whole, partial, pieces] = [new ChunkDecoder(undefined), new ChunkDecoder(undefined), []]
      for (let at = 0; at < wire.length; at += step) pieces.push(...whole.push(wire.subarray(at, at + step)))
      whole.end()
      assert.deepEqual(Buffer.concat(pieces), Buffer.concat(data))
      partial.push(wire.subarray(0, cut % wire.length))
      assert.throws(() => partial.end(), codeIs('IncompleteBody'))
    }),
    seeded,
  )
  assert.throws(() => new ChunkDecoder(undefined).push(Buffer.alloc(600, '0')), codeIs('IncompleteBody'))
})

test('a damaged chunked body is refused or yields the original bytes', async () => {
  const request = requestOf('PUT', '/bucket/key', {
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-trailer': 'x-amz-checksum-crc32',
  })
  const read = async (wire) =>
    `${Buffer.concat(await Array.fromAsync(openBody(request, undefined, [Buffer.from(wire)])))}`
  const wire = '4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n'
  assert.equal(await read(wire), '123456789')
  await fc.assert(
    fc.property(mutated(wire), async (damaged) => {
      assert.equal((await unlessRefused(() => read(damaged))) ?? '123456789', '123456789')
    }),
    seeded,
  )
})

test('a damaged URL or Authorization header is refused or means the same request', async () => {
  const endpoint = { address: 'http://localhost', id: 'KEY', secret }
  const target = '/bucket/a%20b?versionId=1'
  const headers = signedHeaders(endpoint, 'GET', target, { 'x-amz-date': date })
  const meaning = (url, given) => {
    const request = requestOf('GET', url, given)
    claimOf(request).verify(secret)
    return [operationOf(request), request.bucket, request.key, [...request.query]]
  }
  const cases = fc.oneof(
    mutated(presigned).map((url) => [url, host, meaning(presigned, host)]),
    mutated(target).map((url) => [url, headers, meaning(target, headers)]),
    mutated(headers.authorization).map((one) => [target, { ...headers, authorization: one }, meaning(target, headers)]),
  )
  await fc.assert(
    fc.property(cases, async ([url, given, expected]) => {
      assert.deepEqual((await unlessRefused(() => meaning(url, given))) ?? expected, expected)
    }),
    { ...seeded, numRuns: 1_000 },
  )
})

test('any key survives the URL', async () => {
  const anyCharacter = fc.nat(0x2000).map((code) => String.fromCodePoint(code))
  const keys = fc.array(fc.oneof(fc.constantFrom(...'/.+% ?😀'), anyCharacter)).map((all) => all.join(''))
  await fc.assert(
    fc.property(keys, (key) => requestOf('GET', `/bucket/${encodePath(key)}`, {}).key === key),
    seeded,
  )
})

test('damaged part lists and copy ranges are refused or valid', async () => {
  const part = (number) => `<Part><PartNumber>${number}</PartNumber><ETag>"a"</ETag></Part>`
  await fc.assert(
    fc.property(mutated(`<C>${part(1)}${part(20)}</C>`), mutated('bytes=10-20'), async (xml, header) => {
      const parts = await unlessRefused(async () => listedParts(await readDocument([Buffer.from(xml)], 'C')))
      assert.ok(!parts?.[1] || parts[0].number < parts[1].number)
      const range = await unlessRefused(() => copiedRange(header, 100))
      assert.ok(!range || (range.offset >= 0 && range.length > 0 && range.offset + range.length <= 100))
    }),
    seeded,
  )
})

async function digestOf(algorithm, bytes) {
  const hasher = await hasherOf(algorithm)
  hasher.update(bytes)
  return Buffer.from(hasher.digest())
}

test('the CRCs have their check values, and those of parts combine into that of the whole', async () => {
  // From the Catalogue of Parametrised CRC Algorithms.
  for (const [algorithm, check] of Object.entries({
    CRC32: 'cbf43926',
    CRC32C: 'e3069283',
    CRC64NVME: 'ae8b14860a799888',
  })) {
    const [one, other] = [await hasherOf(algorithm), await hasherOf(algorithm)]
    for (const digit of '123456789') for (const hasher of [one, other]) hasher.update(Buffer.from(digit))
    assert.equal(Buffer.from(one.digest()).toString('hex'), check)
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 4 }), async (parts) => {
        const digested = parts.map(async (part) => ({
          digest: await digestOf(algorithm, part),
          sizeBytes: part.length,
        }))
        assert.deepEqual(
          combineCrcs(algorithm, await Promise.all(digested)),
          await digestOf(algorithm, Buffer.concat(parts)),
        )
      }),
      { ...seeded, numRuns: 30 },
    )
  }
})

const file = { cid: CID.parse('bafkqaaa'), mtimeMs: 1_500 }

test('attributes always fit their limit, and junk in their place reads like a file from a disk', async () => {
  const headers = headersToStore(new Map([['content-type', 'x'.repeat(3_560)]]))
  const runs = Array.from({ length: 10_000 }, (_, at) => ({ sizeBytes: at, count: 1 }))
  const multipart = {
    uploadId: 'f'.repeat(32),
    count: 10_000,
    isComposite: true,
    runs,
    digests: new Uint8Array(320_000),
  }
  const checksum = { algorithm: 'SHA256', digest: new Uint8Array(32) }
  const largest = encodeAttributes({ md5: new Uint8Array(16), headers, checksum, multipart })
  assert.ok(largest.length <= 4_096)
  assert.equal(etagOf(attributesOf({ ...file, extension: largest })), `"${'0'.repeat(32)}-10000"`)
  const fromDisk = attributesOf({ ...file, extension: undefined })
  assert.match(etagOf(fromDisk), /^"[0-9a-f]{32}-1"$/)
  assert.equal(mtimeOf(fromDisk.headers), 1_500)
  for (const header of [
    { name: 'set-cookie', value: 'a' },
    { name: 'expires', value: 'a\r\nb: c' },
  ])
    assert.deepEqual(
      attributesOf({ ...file, extension: encodeAttributes({ ...fromDisk, headers: [header] }) }),
      fromDisk,
    )
  const valid = encodeAttributes({
    ...fromDisk,
    checksum,
    multipart: { ...multipart, count: 2, runs: runs.slice(0, 2), digests: undefined },
  })
  await fc.assert(
    fc.property(fc.nat(valid.length - 1), fc.nat(255), (at, byte) => {
      const attributes = attributesOf({ ...file, extension: Uint8Array.from(valid).with(at, byte) })
      assert.match(etagOf(attributes), /^"[0-9a-f]{32}(-\d+)?"$/)
      assert.equal(partsOf(attributes, 1)?.reduce((sum, { length }) => sum + length, 0) ?? 1, 1)
    }),
    seeded,
  )
})

test('an unexpected failure of the peer is answered with 503', () => {
  assert.equal(s3ErrorOf(new Error('this peer stops')).status, 503)
})
