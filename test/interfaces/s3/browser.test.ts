// CORS and POST forms against one real peer.
import assert from 'node:assert/strict'
import { createHmac, randomBytes } from 'node:crypto'
import { request } from 'node:http'
import { after, test } from 'node:test'
import { formBody, formType, policyText } from './forms.ts'
import { Client, replyTo, servedCluster } from './harness.ts'

const machines = await servedCluster([{}])
after(() => machines[Symbol.asyncDispose]())
const [{ peer, client }] = machines
const { address, id, secret } = client.endpoint
const origin = 'https://app.example'
const cors = `<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>
  <AllowedHeader>Content-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>`
await client.send('PUT', '/site')
await client.send('PUT', '/site?cors=', cors)

const unsigned = (method, target, headers, body) => replyTo(request(address + target, { method, headers }).end(body))
const preflight = (target, headers) =>
  unsigned('OPTIONS', target, { origin, 'access-control-request-method': 'PUT', ...headers })
const post = (body, target = '/site', headers = {}) =>
  unsigned('POST', target, { 'content-type': formType, ...headers }, body)
const conditions = [{ bucket: 'site' }, ['starts-with', '$key', 'up/']]

function signedV2(more = [], expiration = undefined) {
  const policy = policyText([...conditions, ...more], expiration)
  return { AWSAccessKeyId: id, policy, signature: createHmac('sha1', secret).update(policy).digest('base64') }
}

test('a rule allows its origins, methods and headers, also to read an error', async () => {
  for (const { headers } of [
    await preflight('/site/a', { 'access-control-request-headers': 'content-type' }),
    await preflight('/a', { host: 'site.localhost' }),
    await client.send('PUT', '/site/a', 'x', { origin }),
    await unsigned('PUT', '/site/a', { origin }),
  ])
    assert.deepEqual(
      [headers['access-control-allow-origin'], headers['access-control-expose-headers']],
      [origin, 'ETag'],
    )
  for (const headers of [
    { origin: `${origin}.test` },
    { 'access-control-request-method': 'DELETE' },
    { 'access-control-request-headers': 'content-type, range' },
  ])
    assert.equal((await preflight('/site/a', headers)).outcome, '403 AccessForbidden')
})

test('without the ID of its key, a preflight opens no folder and takes a private one for a missing one', async (context) => {
  await peer.folders.create('diary', { private: true })
  const key = await peer.keys.create('diary', { folders: ['diary'] })
  assert.equal(await new Client({ address, ...key }).outcome('PUT', '/diary?cors=', cors), '200')
  const { mock } = context.mock.method(peer.served, 'open')
  const refusalOf = async (target) => `${(await preflight(target)).body}`.replace(/<RequestId>\w+/, '')
  const missing = await refusalOf('/missing/a')
  assert.deepEqual([await refusalOf('/diary/a'), mock.callCount()], [missing, 0])
  assert.equal(await refusalOf(`/diary/a?AWSAccessKeyId=${id}`), missing)
  assert.equal((await preflight(`/diary/a?AWSAccessKeyId=${key.id}`)).outcome, '200')
})

test('a form with a version 4 policy stores its file and metadata, also at a virtual host', async () => {
  const scope = '20300101/eu/s3/aws4_request'
  const fields = {
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': `${id}/${scope}`,
    'x-amz-meta-by': 'anna',
    success_action_status: '201',
  }
  const policy = policyText([...conditions, fields])
  const signature = [...scope.split('/'), policy].reduce(
    (key, text) => createHmac('sha256', key).update(text).digest(),
    `AWS4${secret}`,
  )
  const file = randomBytes(300_000)
  const form = formBody(
    { ...fields, key: `up/\${filename}`, policy, 'x-amz-signature': signature.toString('hex') },
    file,
  )
  const reply = await post(form, '/', { host: 'site.localhost' })
  assert.deepEqual([reply.outcome, ...reply.all('Location')], ['201', 'http://site.localhost/up/%C3%A9.jpg'])
  const { body, headers } = await client.send('GET', '/site/up/%C3%A9.jpg')
  assert.deepEqual([body.equals(file), headers['x-amz-meta-by']], [true, 'anna'])
})

test('a form that breaks its policy or is cut off stores nothing', async () => {
  const formWith = (fields) => formBody({ key: 'up/refused', ...signedV2(), ...fields }, 'four')
  const allowing = (fields) => formWith({ ...fields, ...signedV2([fields]) })
  for (const [outcome, body] of [
    ['403 AccessDenied', formWith({ key: 'elsewhere' })],
    ['403 AccessDenied', formWith({ 'x-amz-object-lock-legal-hold': 'ON' })],
    ['403 AccessDenied', formWith(signedV2([], '2020-01-01T00:00:00Z'))],
    ['403 SignatureDoesNotMatch', formWith({ signature: 'wrong' })],
    ['400 EntityTooLarge', formWith(signedV2([['content-length-range', 0, 3]]))],
    ['400 EntityTooSmall', formWith(signedV2([['content-length-range', 5, 9]]))],
    ['400 MaxPostPreDataLengthExceededError', formWith({ 'x-ignore-this': 'x'.repeat(40_000) })],
    ['400 InvalidRequest', formWith({}).subarray(0, -8)],
    ['400 InvalidArgument', formWith({ file: 'another' })],
    ['400 InvalidArgument', allowing({ 'x-amz-copy-source': 'site/a' })],
    ['501 NotImplemented', allowing({ acl: 'public-read' })],
  ])
    assert.equal((await post(body)).outcome, outcome)
  assert.equal(await client.outcome('HEAD', '/site/up/refused'), '404')
  const { outcome, headers } = await post(allowing({ success_action_redirect: `${origin}/done` }))
  assert.deepEqual([outcome, new URL(headers.location).searchParams.get('key')], ['303', 'up/refused'])
})
