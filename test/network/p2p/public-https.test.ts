// Addresses and redirects from strangers never lead to this machine or a private network.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:https'
import { test } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'
import { isPublicIp, publicHttps } from '../../../src/network/p2p/public-https.ts'

test('private addresses are recognized in every wrapping', () => {
  const interfaces = ['203.0.113.7/24', '2001:db8:1::7/64']
  const hidden = ['10.0.0.1', '169.254.1.1', '0.0.0.0', '::1', '::ffff:a00:1', '64:ff9b::a00:1', '64:ff9b::', 'fd00::1']
  for (const ip of [...hidden, '203.0.113.7', '2001:db8:1::8']) assert.equal(isPublicIp(ip, interfaces), false, ip)
  for (const ip of ['203.0.113.8', '2001:db8:2::8', '64:ff9b::cb00:7108']) assert.ok(isPublicIp(ip, interfaces), ip)
})

test('neither an address, a name nor a redirect reaches a forbidden host', async (t) => {
  const pem = await selfSigned({ hosts: ['127.0.0.1'], serial: randomBytes(16), nowMs: Date.now() })
  const server = createServer({ cert: pem, key: pem }, ({ url }, response) => {
    const location = url === '/loop' ? url : url.split('?to=')[1]
    if (location) response.writeHead(302, { location })
    response.end('content')
  })
  let connections = 0
  server.on('connection', () => connections++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())

  const { port } = server.address()
  const options = { accept: '*/*', signal: new AbortController().signal }
  for (const host of ['127.0.0.1', 'localhost', '2130706433', '[::ffff:127.0.0.1]'])
    await assert.rejects(publicHttps()(`https://${host}:${port}`, options), /private or local/, host)
  assert.equal(connections, 0)

  const https = publicHttps((ip) => ip === '127.0.0.1')
  const get = (path) => https(`https://127.0.0.1:${port}${path}`, options)
  await assert.rejects(get('/'), /self-signed/)

  const usual = getCACertificates()
  t.after(() => setDefaultCACertificates(usual))
  setDefaultCACertificates([pem])
  assert.equal(String(await Array.fromAsync((await get('/?to=/moved')).body)), 'content')
  await assert.rejects(get(`/?to=https://[::ffff:127.0.0.1]:${port}`), /private or local/)
  await assert.rejects(get(`/?to=http://127.0.0.1:${port}`), /without HTTPS/)
  await assert.rejects(get('/loop'), /more than 3/)
})
