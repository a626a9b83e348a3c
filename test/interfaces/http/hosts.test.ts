// Which Host and Origin reach the API, what a reverse proxy publishes, and the settings for it and for links.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../../src/base/clock.ts'
import { openGateway } from '../../../src/interfaces/gateway/server.ts'
import { entranceOf } from '../../../src/interfaces/http/hosts.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { Sessions } from '../../../src/interfaces/http/sessions.ts'
import { clusterOf } from '../../twins/cluster.ts'
import { reservedPort } from '../../twins/ports.ts'

const settings = { 'page.origins': ['https://nas.test', 'http://nas.test:8080'], 'links.url': 'https://files.test' }

const scope = new AsyncDisposableStack()
after(() => scope.disposeAsync())
const [{ peer }] = scope.use(await clusterOf([{ copies: 1, ...settings }]))
const { reading, routing, links, rpc, thumbnails } = peer
const common = { host: '127.0.0.1', port: 0, token: 'token' }
const page = { links: peer.page, sessions: new Sessions(new Uint8Array(32), systemClock) }
const server = scope.use(await openApiServer(peer, { ...common, version: '1', page, rpc, hosts: () => peer.settings }))
const deps = { reading, routing, links, thumbnails, clock: systemClock }
const gateway = scope.use(await openGateway(deps, { ...common, network: 'private' }))
peer.page.address = server.address
peer.opening.servedAt(gateway.address)
server.serveLinks(gateway.answerLink)
await scope.use(peer.opening.home).start(gateway.listenAtHome, '')

/** `fetch` cannot set Host. */
async function send(host, path, { method = 'GET', body, ...headers } = {}) {
  const [answer] = await once(
    request(server.address + path, { method, headers: { host, ...headers } }).end(body),
    'response',
  )
  return { status: answer.statusCode, headers: answer.headers, text: await text(answer) }
}
const token = { authorization: 'Bearer token' }

test('Host and Origin decide what a request is for', () => {
  const forwarded = { 'x-forwarded-for': '192.0.2.1' }
  for (const [kind, host, origin, more] of [
    ['local', '127.0.0.1:9000', 'http://127.0.0.1:9000'],
    ['refused', '127.0.0.1:9000', 'http://127.0.0.1:5101'],
    ['refused', '127.0.0.1:5101', 'https://nas.test'],
    ['refused', '127.0.0.1:5101', undefined, forwarded],
    ['proxy', 'nas.test', 'https://nas.test', forwarded],
    ['proxy', 'NAS.test:443', undefined],
    ['proxy', 'nas.test:8080', 'http://nas.test:8080'],
    ['refused', 'nas.test', 'http://nas.test'],
    ['refused', 'nas.test', 'https://files.test'],
    ['refused', 'nas.test', 'null'],
    ['refused', 'nas.test:81', undefined],
    ['refused', 'other.test', undefined, { 'x-forwarded-host': 'nas.test' }],
    ['refused', undefined, undefined],
    ['links', 'files.test', undefined, forwarded],
    ['links', 'links.localhost:9000', undefined],
  ])
    assert.equal(entranceOf({ host, origin, ...more }, settings).kind, kind, `${host} ${origin}`)
})

test('the API is reached only from the origin that Host names', async () => {
  const name = fc.constantFrom(
    'nas.test',
    'files.test',
    'localhost',
    'links.localhost',
    'nas.test.other.test',
    '127.0.0.1',
  )
  const host = fc.tuple(name, fc.constantFrom('', ':8080', ':5101')).map((parts) => parts.join(''))
  const property = fc.property(host, fc.constantFrom('http', 'https'), host, (host, scheme, from) => {
    const origin = `${scheme}://${from}`
    const isOwn = /^http:\/\/(localhost|127\.0\.0\.1)(:\d+)?$/.test(origin) || settings['page.origins'].includes(origin)
    assert.equal(['local', 'proxy'].includes(entranceOf({ host, origin }, settings).kind), isOwn && from === host)
  })
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
})

test('a proxy publishes the page, and neither metrics, the version nor other protocols', async () => {
  assert.equal((await send('nas.test', '/')).status, 200)
  assert.equal((await send('nas.test', '/health')).text, '{"ok":true}')
  assert.equal((await send('nas.test', '/metrics')).status, 401)
  const metrics = await send('nas.test', '/metrics', token)
  assert.deepEqual([metrics.status, metrics.headers['x-accel-buffering']], [200, 'no'])
  assert.equal((await send('localhost', '/metrics')).status, 401, 'a proxy may look like a local program')
  assert.equal((await send('localhost', '/api/v0/version', { method: 'POST', ...token })).status, 200)
  for (const path of ['/api/v0/version', '/pins'])
    assert.match(
      (await send('nas.test', path, { method: 'POST', ...token })).text,
      /not served through a reverse proxy/,
    )
})

test('a proxy may speak HTTP/1.0', async () => {
  const socket = connect(Number(new URL(server.address).port), '127.0.0.1')
  socket.write(
    'POST /api/v1/machines HTTP/1.0\r\nHost: nas.test\r\nAuthorization: Bearer token\r\nAccept: application/json\r\n\r\n',
  )
  assert.match(await text(socket), /^HTTP\/1\.1 200 .*\}$/s)
})

test('a cookie is Secure for an https origin, and a second tunnel does not log the first one out', async () => {
  const enter = async (origin, more) => {
    const body = JSON.stringify({ key: peer.page.link().split('#open=')[1] })
    const sent = { method: 'POST', body, origin, 'content-type': 'application/json', ...more }
    const { headers, text } = await send(new URL(origin).host, '/session', sent)
    return { cookie: headers['set-cookie'][0], ...JSON.parse(text) }
  }
  assert.match((await enter('https://nas.test')).cookie, /; Secure/)
  assert.doesNotMatch((await enter('http://nas.test:8080')).cookie, /Secure/)
  const first = await enter('http://127.0.0.1:9000')
  assert.deepEqual(await enter('http://127.0.0.1:9001', { cookie: first.cookie.split(';')[0] }), first)
})

test('origins are validated, kept apart from links, and applied at once', async () => {
  for (const value of [
    'nas.test',
    'https://nas.test/potluck',
    'https://*.test',
    'ftp://nas.test',
    'https://files.test',
  ])
    await assert.rejects(peer.config('page.origins', value), { code: 'CONFIG_INVALID' }, value)
  await assert.rejects(peer.config('links.url', 'https://nas.test/shared'), { code: 'CONFIG_INVALID' })
  assert.match((await send('new.test', '/')).text, /page\.origins/)
  await peer.config('page.origins', 'https://nas.test, https://New.test:443/')
  assert.equal((await send('new.test', '/')).status, 200)
})

test('the hosts and the listener of links serve nothing else', async () => {
  await peer.config('links.url', '')
  const { cid } = await peer.add(Readable.from([Buffer.from('shared')]))
  const { pathname } = new URL((await peer.links.create(cid)).url)
  await peer.config('links.url', 'https://files.test')
  const others = ['/', '/health', '/metrics', '/file/a/b', '/api/v1/events', `/ipfs/${cid}`]
  for (const host of ['files.test', 'links.localhost:9000']) {
    const { text, headers } = await send(host, pathname)
    assert.deepEqual([text, headers['x-content-type-options']], ['shared', 'nosniff'])
    for (const path of others) assert.equal((await send(host, path, token)).status, 404, path)
  }
  for (const host of ['nas.test', 'localhost']) assert.equal((await send(host, pathname, token)).status, 404)

  const home = `127.0.0.1:${await reservedPort()}`
  await peer.config('links.home', home)
  await assert.rejects(peer.config('links.home', new URL(gateway.address).host), {
    code: 'API_FAILED',
    message: /in use/,
  })
  assert.deepEqual(await peer.config('links.home'), { 'links.home': home })
  assert.equal(await (await fetch(`http://${home}${pathname}`)).text(), 'shared')
  for (const path of others) assert.equal((await fetch(`http://${home}${path}`, { headers: token })).status, 404, path)
  await peer.config('links.home', 'off')
  await assert.rejects(fetch(`http://${home}${pathname}`))
})
