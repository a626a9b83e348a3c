// Pairing, restarting and revoking, on real peers.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'
import { Cluster } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { cidOf } from '../operations/files/content.ts'
import { answerTo, content, onLoopback, Phone } from './phone.ts'

const keysOf = ({ peer }) => Array.fromAsync(peer.keys.list())

test('a code works once, and makes a key only when it is used', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas', onLoopback)
  assert.equal(nas.peer.devices.status(), 'does not listen')
  assert.equal(existsSync(nas.at('home/devices.pem')), false)
  await assert.rejects(nas.peer.ui({ readOnly: true }), { code: 'REQUEST_INVALID' })
  await assert.rejects(nas.peer.ui({ pair: true, folders: ['missing'] }), { code: 'FOLDER_UNKNOWN' })
  await assert.rejects(nas.peer.ui({ pair: true, name: '<b>' }), { code: 'REQUEST_INVALID' })
  assert.equal(nas.peer.devices.status(), 'does not listen')

  const { url, name, folders, opens, selfSigned } = await nas.peer.ui({ pair: true })
  assert.match(url, /^https:\/\/127\.0\.0\.1:\d+\/#pair=[\w-]{32}$/)
  assert.deepEqual([name, folders, opens, selfSigned], ['phone', null, 'machine', true])
  if (process.platform !== 'win32') assert.equal(statSync(nas.at('home/devices.pem')).mode & 0o777, 0o600)
  assert.deepEqual(await keysOf(nas), [])
  const answers = await Promise.all([Phone.at(nas, url).scan(url), Phone.at(nas, url).scan(url)])
  assert.deepEqual(answers.map(({ status }) => status).sort(), [200, 401])
  assert.match(answers.find(({ status }) => status === 401)!.text, /already used/)
  const [key, ...others] = await keysOf(nas)
  assert.deepEqual([key.name, key.device, others], ['phone', true, []])
  assert.equal(await nas.peer.keys.byId(key.id), undefined, 'it is no key for S3 or WebDAV')
  await assert.rejects(nas.peer.ui({ pair: true, name: 'phone' }), { code: 'KEY_EXISTS' })
  assert.equal((await nas.peer.ui({ pair: true })).name, 'phone-2')
})

test('a request needs the cookie and the pass, the right host and the right origin', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas', { ...onLoopback })
  await nas.peer.folders.create('photos')
  await nas.peer.folders.put('photos', 'a.txt', content('a'))
  const [phone, other] = [await Phone.pair(nas), await Phone.pair(nas)]
  const { secret } = await nas.peer.keys.create('backup')
  const status = async (headers: object, path = '/api/v1/folder/ls') => (await phone.post(path, {}, headers)).status
  const [session, resume] = phone.cookies
  const key = phone.pass.slice(0, 22)
  assert.equal(await status({ origin: phone.origin }), 200)
  for (const pass of ['', key, other.pass]) assert.equal(await status({ 'x-potluck-page': pass }), 401)
  assert.equal(await status({ cookie: '', authorization: `Bearer ${secret}` }), 401)
  assert.equal(await status({ 'x-potluck-page': '' }, `/api/v1/folder/ls?key=${key}`), 401)
  const file = async (query: string) =>
    (await phone.send(`/file/photos/a.txt${query}`, { headers: { 'x-potluck-page': '' } })).status
  assert.deepEqual([await file(`?key=${key}`), await file('')], [200, 401])
  assert.equal(await status({ cookie: session }, '/pair/resume'), 401)
  assert.equal((await phone.post('/pair/resume', {}, { cookie: resume, 'x-potluck-page': '' })).json.pass, phone.pass)

  for (const origin of ['https://other.example', 'null', 'https://127.0.0.1:1'])
    assert.equal(await status({ origin }), 403)
  assert.equal(await status({ host: 'nas.example:8443' }), 403)
  await nas.peer.config('devices.url', 'https://nas.example:8443')
  assert.equal(await status({ host: 'nas.example:8443', origin: 'https://nas.example:8443' }), 200)
  assert.match((await nas.peer.ui({ pair: true })).url, /^https:\/\/nas\.example:8443\/#pair=/)

  const guesser = Phone.at(nas, phone.origin)
  const codes = await Promise.all(Array.from({ length: 20 }, () => guesser.post('/pair', { code: 'wrong' })))
  for (let more = 0; more < 40 && codes.at(-1)!.status !== 429; more++)
    codes.push(await guesser.post('/pair', { code: 7 }))
  assert.deepEqual([codes[0]!.code, codes.at(-1)!.code], ['PAIRING_REFUSED', 'LOGINS_LIMITED'])
  assert.equal(await status({}), 200, 'a paired device is not locked out')
})

test('a device survives a restart, and the listener returns only while there is one', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas', onLoopback)
  const restart = () => nas.stop().then(() => nas.start())
  const { url } = await nas.peer.ui({ pair: true })
  await restart()
  assert.equal(nas.peer.devices.status(), 'does not listen')
  const phone = await Phone.pair(nas)
  assert.equal(phone.origin, new URL(url).origin)
  assert.match((await Phone.at(nas, url).scan(url)).text, /not valid/)
  await restart()
  assert.equal((await phone.ask('status')).json.name, 'nas')

  await nas.stop()
  const squatter = createServer().listen(Number(new URL(url).port), '127.0.0.1')
  await once(squatter, 'listening')
  await nas.start()
  await assert.rejects(nas.peer.ui({ pair: true }), { code: 'API_FAILED', message: /in use/ })
  await once(squatter.close(), 'close')
  await nas.peer.devices.step()
  assert.equal((await phone.ask('status')).status, 200)

  await nas.peer.keys.remove('phone')
  await restart()
  await assert.rejects(phone.ask('status'), { code: 'ECONNREFUSED' })
})

test('revoking on another machine ends an upload, a download and the events, and adds no file', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas', onLoopback)
  await nas.peer.folders.create('photos')
  await nas.peer.folders.put('photos', 'film', content(randomBytes(24 << 20)))
  const laptop = await machines.invite(nas, 'laptop', {}, { capacity: 0 })
  const phone = await Phone.pair(nas)
  const [events, download] = [await phone.stream('/api/v1/events'), await phone.stream('/file/photos/film')]
  const size = 32 << 20
  const headers = { 'content-type': 'application/octet-stream', 'content-length': `${size}`, connection: 'keep-alive' }
  const claim = `name=photos&file=half&cid=${await cidOf('half')}&size=${size}&offset=0`
  const upload = phone.begin(`/api/v1/folder/upload/write?${claim}`, { method: 'POST', headers })
  const [answer, before] = [answerTo(upload), nas.blockBytes()]
  upload.write(randomBytes(4 << 20))
  await until('the upload is being stored', () => nas.blockBytes() > before)
  await laptop.peer.keys.remove('phone')
  assert.match((await answer).json.error.message, /no longer paired/)
  // A browser sends its next request on this connection, behind the rest of the body.
  let isSent = false
  upload.socket!.write(Buffer.alloc(size - (4 << 20)), (error) => (isSent = !error))
  await until('the peer has read the rest of the body', () => isSent)
  upload.destroy()
  await text(events)
  await assert.rejects(buffer(download), { code: 'ECONNRESET' })
  assert.deepEqual(await Array.fromAsync(nas.peer.folders.files('photos'), ({ name }) => name), ['film'])
  assert.match((await phone.ask('status')).json.error.message, /no longer paired/)
})

test('a configured certificate is used, with its names', async () => {
  await using machines = new Cluster()
  const nas = machines.create('nas', onLoopback)
  const make = () => selfSigned({ hosts: ['localhost', 'nas.example'], serial: randomBytes(16), nowMs: Date.now() })
  const [cert, key] = [nas.write('cert.pem', await make()), nas.write('key.pem', await make())]
  Object.assign(nas.settings, { 'tls.cert': cert, 'tls.key': key, insecure: true })
  await nas.start()
  await assert.rejects(nas.peer.ui({ pair: true }), { code: 'CONFIG_INVALID', message: /another certificate/ })
  writeFileSync(key, nas.read('cert.pem')!)
  const pairing = await nas.peer.ui({ pair: true })
  assert.deepEqual([new URL(pairing.url).hostname, pairing.selfSigned], ['localhost', false])
  const phone = Phone.at(nas, pairing.otherUrls[0])
  assert.equal((await phone.send('/', { headers: { host: 'nas.example' } })).status, 200)
  assert.equal(existsSync(nas.at('home/devices.pem')), false)
})
