// Virtual-hosted and path-style requests: which bucket they name, and their signatures.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { Addressing } from '../../../src/interfaces/s3/addressing.ts'
import { claimOf } from '../../../src/interfaces/s3/authenticate.ts'
import { parseRequest } from '../../../src/interfaces/s3/request.ts'
import { signedHeaders } from '../../../src/lab/bench/s3-client.ts'
import { domainName } from '../../../src/peer/home/config-parsers.ts'

const addressingOf = (domain = '') => new Addressing(() => ({ 's3.domain': domain, name: 'Attic' }))
const parse = (addressing, url, headers) =>
  parseRequest('PUT', url, Object.entries(headers).flat(), (host) => addressing.bucketOf(host))

async function targetOf(addressing, host, url = '/photos/cat.jpg') {
  const request = parse(addressing, url, { host })
  await addressing.requireUnambiguous(request, async () => ['photos', 'site'])
  return `${request.bucket} ${request.key}`
}

test('hosts below localhost and the configured domain name a bucket', async () => {
  const addressing = addressingOf('s3.example.org')
  for (const host of ['site.localhost:9000', 'site.LOCALHOST.:1', 'site.s3.localhost', 'site.s3.example.org'])
    assert.equal(await targetOf(addressing, host), 'site photos/cat.jpg', host)
  assert.equal(await targetOf(addressing, 'my.site.s3.example.org', '/'), 'my.site ')
  assert.equal(await targetOf(addressing, 'missing.localhost', '//a%20b'), 'missing /a b')
  for (const host of ['.localhost', 'photos/x.localhost', 'photos%2Fx.localhost', 'a.localhost,site.localhost'])
    await assert.rejects(targetOf(addressing, host), { code: 'InvalidBucketName' })
})

test('other hosts are path-style', async () => {
  const hosts = [
    '',
    'localhost:1',
    '127.0.0.1:1',
    '[::1]:1',
    'box.lan',
    's3.localhost',
    'attic.localhost',
    'a.attic.lan',
  ]
  for (const host of [...hosts, 'site.example.org', 'photos.attic.lan', 's3.example.org', 'xs3.example.org'])
    for (const domain of ['', 's3.example.org'])
      assert.equal(await targetOf(addressingOf(domain), host), 'photos cat.jpg', host)
  for (const host of ['site.localhost', 'site.attic.lan'])
    assert.equal(await targetOf(addressingOf(host), host), 'photos cat.jpg')
})

test('a bucket before a name of this machine is refused unless the setting decides', async () => {
  const addressing = addressingOf()
  await targetOf(addressing, 'box.example.org:9000')
  for (const host of ['site.attic', 'site.attic.lan:9000', 'site.127.0.0.1', 'site.box.example.org'])
    await assert.rejects(targetOf(addressing, host), { code: 'InvalidRequest', message: /config s3\.domain/ })
})

test('signatures of both versions cover the bucket in the host', () => {
  const verify = (headers) => claimOf(parse(addressingOf(), '/photos/cat.jpg', headers)).verify('secret')
  const date = 'Tue, 27 Mar 2007 19:36:42 +0000'
  const v2 = createHmac('sha1', 'secret').update(`PUT\n\n\n${date}\n/site/photos/cat.jpg`).digest('base64')
  for (const headers of [
    signedHeaders({ address: 'http://site.localhost:1', id: 'id', secret: 'secret' }, 'PUT', '/photos/cat.jpg'),
    { host: 'site.localhost:1', date, authorization: `AWS id:${v2}` },
  ]) {
    verify(headers)
    for (const host of ['other.localhost:1', 'localhost:1'])
      assert.throws(() => verify({ ...headers, host }), { code: 'SignatureDoesNotMatch' })
  }
})

test('the setting is a host name', () => {
  assert.deepEqual(['S3.Example.org.', 'bücher.lan', ''].map(domainName), ['s3.example.org', 'xn--bcher-kva.lan', ''])
  for (const value of ['http://s3.lan', 's3.lan:9000', '*.s3.lan', '.lan', '10.0.0.1', 'a b', 3])
    assert.throws(() => domainName(value), /a host name/)
})
