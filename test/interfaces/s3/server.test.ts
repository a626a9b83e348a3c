// One real peer behind the S3 server: rights, bad input, odd keys and conditions.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { after, test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { lineLog } from '../../../src/base/log.ts'
import { encodePath } from '../../../src/interfaces/s3/request.ts'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { Client, replyTo, servedCluster } from './harness.ts'

const logged = []
const machines = await servedCluster([{}], { log: lineLog('debug', (line) => logged.push(line)) })
after(() => machines[Symbol.asyncDispose]())
const [{ peer, client }] = machines
for (const bucket of ['main', 'other', 'keys']) assert.equal(await client.outcome('PUT', `/${bucket}`), '200')
const textOf = async (target) => `${(await client.send('GET', target)).body}`

test('a body that fails a check or is cut off leaves the object as it was', async () => {
  await client.send('PUT', '/main/kept', 'before')
  for (const [headers, outcome] of [
    [{ 'content-md5': hash('md5', 'other', 'base64') }, '400 BadDigest'],
    [{ 'content-md5': 'short' }, '400 InvalidDigest'],
    [{ 'x-amz-checksum-crc64nvme': 'AAAAAAAAAAA=' }, '400 BadDigest'],
    [{ 'x-amz-content-sha256': hash('sha256', 'other') }, '400 XAmzContentSHA256Mismatch'],
    [{ 'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' }, '400 IncompleteBody'],
    [{ 'x-amz-date': '20200101T000000Z' }, '403 RequestTimeTooSkewed'],
    [{ 'x-amz-meta-long': 'x'.repeat(2_048) }, '400 MetadataTooLarge'],
  ])
    assert.equal(await client.outcome('PUT', '/main/kept', 'after', headers), outcome)
  const cut = client.open('PUT', '/main/kept', { 'content-length': '100', expect: '100-continue' })
  await once(cut, 'continue')
  cut.on('error', () => {}).socket.end('half')
  await new Promise((resolve) => cut.on('close', resolve))
  assert.equal(await textOf('/main/kept'), 'before')
  assert.equal((await client.send('GET', '/main?prefix=kept&versions=')).all('VersionId').length, 1)
})

test('the body is requested only from a client that may write it', async () => {
  const wrong = new Client({ ...client.endpoint, secret: 'wrong' })
  for (const [sender, target, outcome] of [
    [wrong, '/main/key', '403 SignatureDoesNotMatch'],
    [client, '/missing/key', '404 NoSuchBucket'],
  ]) {
    const sending = sender.open('PUT', target, { 'content-length': '5', expect: '100-continue' })
    let isContinued = false
    sending.on('continue', () => (isContinued = true))
    assert.deepEqual([(await replyTo(sending)).outcome, isContinued], [outcome, false])
    sending.destroy()
  }
})

test('a key reaches only its folders, also as the source of a copy', async () => {
  await client.send('PUT', '/other/secret', 'secret')
  const withKey = async (name, options) =>
    new Client({ ...client.endpoint, ...(await peer.keys.create(name, options)) })
  const [limited, reader] = [
    await withKey('limited', { folders: ['main'] }),
    await withKey('reader', { readOnly: true }),
  ]
  assert.deepEqual((await limited.send('GET', '/')).all('Name'), ['main'])
  assert.equal(await limited.outcome('PUT', '/main/allowed', 'x'), '200')
  assert.equal(await reader.outcome('GET', '/other/secret'), '200')
  for (const [sender, ...request] of [
    [limited, 'GET', '/other/secret'],
    [limited, 'PUT', '/main/copy', '', { 'x-amz-copy-source': 'other/secret' }],
    [limited, 'PUT', '/third'],
    [client, 'PUT', '/main/copy', '', {}, { 'x-amz-copy-source': 'other/secret' }],
    [reader, 'PUT', '/main/allowed', 'y'],
    [reader, 'DELETE', '/main/allowed'],
    [reader, 'POST', '/main/allowed?uploads='],
    [reader, 'POST', '/main?delete=', '<Delete><Object><Key>allowed</Key></Object></Delete>'],
    [reader, 'DELETE', '/main'],
  ])
    assert.equal(await sender.outcome(...request), '403 AccessDenied', request.join(' '))
  assert.equal((await fetch(`${client.endpoint.address}/other/secret`)).status, 403)
})

test('no bucket is created with a word that a name has, or begins with', async () => {
  for (const name of ['news', 'team/list']) await peer.names.set(name, 'text')

  for (const bucket of ['/news', '/team']) {
    assert.equal(await client.outcome('PUT', bucket), '409 BucketAlreadyExists')
    assert.equal(await client.outcome('GET', bucket), '404 NoSuchBucket')
  }
})

test('removing a key breaks off its upload', async () => {
  const { id, secret } = await peer.keys.create('brief')
  const headers = { 'content-length': '6', expect: '100-continue' }
  const sending = new Client({ ...client.endpoint, id, secret }).open('PUT', '/main/late', {}, headers)
  await once(sending, 'continue')
  sending.write('abc')
  await Promise.all([once(sending, 'error'), peer.keys.remove('brief')])
  assert.equal(await client.outcome('GET', '/main/late'), '404 NoSuchKey')
})

test('failed logins are limited, and nothing about them is logged', async () => {
  const clock = { ...systemClock, monotonicMs: () => 0 }
  const log = lineLog('debug', (line) => logged.push(line))
  await using server = await openS3(peer, { address: '127.0.0.1:0', clock, log })
  const wrong = new Client({ ...client.endpoint, address: server.address, secret: 'wrong' })
  for (let count = 0; count < 20; count++) assert.equal(await wrong.outcome('GET', '/'), '403 SignatureDoesNotMatch')
  assert.equal(await wrong.outcome('GET', '/'), '503 SlowDown')
  assert.deepEqual(logged, [])
})

test('what is not implemented is refused and changes nothing', async () => {
  await client.send('PUT', '/main/plain', 'plain')
  for (const request of [
    ['DELETE', '/other?policy='],
    ['PUT', '/main?website=', '<WebsiteConfiguration/>'],
    ['PUT', '/main/plain?acl=', '<AccessControlPolicy/>'],
    ['POST', '/main/plain?restore='],
    ['PUT', '/main/plain', 'x', { 'x-amz-acl': 'public-read' }],
    ['PUT', '/main/plain', 'x', { 'x-amz-server-side-encryption': 'AES256' }],
    ['PUT', '/main/plain', 'x', { 'x-amz-write-offset-bytes': '5' }],
    ['PUT', '/main/plain', 'x', { 'content-range': 'bytes 0-0/5' }],
    ['PUT', '/main/plain?x-amz-acl=public-read', 'x'],
  ])
    assert.equal(await client.outcome(...request), '501 NotImplemented', request.join(' '))
  assert.equal(await textOf('/main/plain'), 'plain')
})

test('odd keys are stored faithfully, listed in byte order and stay text', async () => {
  const keys = ['\x01', '../x', '/', '<b>&', 'a', 'a/', 'a//b', 'a/b', 'e\u0301', '\u00e9', '\uffee', '😀']
  await Promise.all(keys.map((key) => client.send('PUT', `/keys/${encodePath(key)}`, key)))
  for (const key of keys) assert.equal(await textOf(`/keys/${encodePath(key)}`), key)
  assert.deepEqual((await client.send('GET', '/keys?encoding-type=url')).all('Key').map(decodeURIComponent), keys)
  assert.deepEqual((await client.send('GET', '/keys')).all('Key'), keys.with(0, '&#x1;').with(3, '&lt;b&gt;&amp;'))
  assert.equal(await client.outcome('PUT', `/keys/${'x'.repeat(1_025)}`, ''), '400 KeyTooLongError')
  assert.equal(await client.outcome('GET', '/keys/a?response-expires=a%0D%0Ab%3Ac'), '400 InvalidArgument')
  assert.equal(await client.outcome('DELETE', '/keys'), '409 BucketNotEmpty')
})

test('headers come back byte for byte', async () => {
  const value = Buffer.from('attachment; filename="é😀"').toString('latin1')
  const sending = client.open('PUT', '/main/named', { 'content-disposition': value, 'x-amz-meta-name': value })
  // Node's client corrupts this header if it knows the length of the body.
  sending.write(Buffer.from('x'))
  assert.equal((await replyTo(sending.end())).outcome, '200')
  for (const method of ['GET', 'HEAD']) {
    const { headers } = await client.send(method, '/main/named')
    assert.deepEqual([headers['content-disposition'], headers['x-amz-meta-name']], [value, value])
  }
})

test('XML past its size or depth is refused', async () => {
  for (const body of [`<Delete>${'<a>'.repeat(20)}`, `<Delete>${' '.repeat(5_000_000)}</Delete>`])
    assert.equal(
      await client.outcome('POST', '/main?delete=', body, {}, { connection: 'keep-alive' }),
      '400 MaxMessageLengthExceeded',
    )
  assert.equal(await client.outcome('POST', '/main?delete=', '<Delete>'), '400 MalformedXML')
})

test('one of several conditional writes wins, and only the current version can be deleted', async () => {
  const race = async (headers) => {
    const replies = await Promise.all(
      [1, 2, 3].map(() => client.send('PUT', '/main/lock', crypto.randomUUID(), headers)),
    )
    const outcomes = replies.map(({ outcome }) => outcome)
    assert.deepEqual(outcomes.toSorted(), ['200', '412 PreconditionFailed', '412 PreconditionFailed'])
    return replies[outcomes.indexOf('200')].headers
  }
  const first = await race({ 'if-none-match': '*' })
  const second = await race({ 'if-match': first.etag })
  const [earlier, current] = [first, second].map((headers) => `/main/lock?versionId=${headers['x-amz-version-id']}`)
  assert.equal(await client.outcome('DELETE', '/main/lock', '', { 'if-match': first.etag }), '412 PreconditionFailed')
  assert.equal(await client.outcome('DELETE', earlier), '501 NotImplemented')
  assert.equal(await client.outcome('DELETE', current), '204')
  assert.equal(await client.outcome('GET', '/main/lock'), '404 NoSuchKey')
  assert.equal((await client.send('GET', earlier)).headers.etag, first.etag)
})

test('a virtual-hosted request reaches the bucket in its host', async () => {
  const host = { host: 'other.localhost' }
  await client.send('PUT', '/main/cat', 'original')
  assert.equal(await client.outcome('PUT', '/main/cat', 'thumbnail', host), '200')
  assert.deepEqual([await textOf('/main/cat'), await textOf('/other/main/cat')], ['original', 'thumbnail'])
  assert.deepEqual((await client.send('GET', '/?prefix=main', undefined, host)).all('Key'), ['main/cat'])
  assert.equal(await client.outcome('PUT', '/main/cat', 'x', { host: 'missing.localhost' }), '404 NoSuchBucket')
  assert.equal(await client.outcome('PUT', '/main/cat', 'x', { host: 'other.127.0.0.1' }), '400 InvalidRequest')
  assert.equal(await client.outcome('DELETE', '/main/cat', undefined, host), '204')
})
