// `ui --logout` against a real process, with requests as a browser sends them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ok, writeTree } from '../compat/peers.ts'
import { Phone } from '../peer/devices/phone.ts'
import { Program } from '../twins/program.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())
let peer = await program.start('desk')
await writeTree(program.path('docs'), { letter: 'a letter' })
await ok(peer, 'folder', 'share', program.path('docs'))
await ok(peer, 'folder', 'scan', 'docs')

const json = { 'content-type': 'application/json', accept: 'application/json' }
const post = (path, headers, body = {}) =>
  fetch(new URL(path, peer.api), { method: 'POST', headers: { ...json, ...headers }, body: JSON.stringify(body) })
const newLinkKey = async () => (await ok(peer, 'ui', '--no-open')).url.split('#open=')[1]

async function logIn(earlier = {}) {
  const response = await post('/session', earlier, { key: await newLinkKey() })
  const [cookie] = response.headers.get('set-cookie').split(';')
  return { cookie, 'x-potluck-page': (await response.json()).pass }
}

/** The statuses of an operation, and of a file's URL with its key. */
async function statusesOf(browser) {
  const fileUrl = new URL(`/file/docs/letter?key=${browser['x-potluck-page'].slice(0, 22)}`, peer.api)
  const responses = [
    await post('/api/v1/machines', browser),
    await fetch(fileUrl, { headers: { cookie: browser.cookie } }),
  ]
  await Promise.all(responses.map((response) => response.arrayBuffer()))
  return responses.map(({ status }) => status)
}

async function restart(whileStopped = async () => {}) {
  await peer.end('SIGKILL')
  await whileStopped()
  peer = await program.start('desk')
}

test('a logout ends sessions, their running requests and unused links, and leaves paired devices', async () => {
  await ok(peer, 'config', 'devices', '127.0.0.1:0')
  const { url } = await ok(peer, 'ui', '--pair')
  const phone = new Phone(url, await readFile(join(peer.home, 'devices.pem')))
  await phone.scan(url)
  const { url: unusedCode } = await ok(peer, 'ui', '--pair', '--name', 'tablet')
  const unusedKey = await newLinkKey()
  const browsers = [await logIn(), await logIn()]
  assert.deepEqual(await statusesOf(browsers[0]), [200, 200])

  // This request would get a new link once its body is complete.
  const headers = { ...json, ...browsers[1], expect: '100-continue' }
  const unfinished = request(new URL('/api/v1/ui', peer.api), { method: 'POST', headers })
  const failure = once(unfinished, 'error')
  await once(unfinished, 'continue')
  const events = await fetch(new URL('/api/v1/events', peer.api), { headers: browsers[0] })
  const streamEnd = assert.rejects(events.text())

  assert.equal((await ok(peer, 'ui', '--logout')).loggedOut, true)
  await Promise.all([failure, streamEnd])
  for (const browser of browsers) assert.deepEqual(await statusesOf(browser), [401, 401])
  assert.equal((await post('/session', {}, { key: unusedKey })).status, 401)
  assert.equal((await phone.ask('folder/ls')).status, 200)
  assert.match((await phone.scan(unusedCode)).text, /PAIRING_REFUSED/)

  // A login with the old cookie must not revive that session.
  const later = await logIn({ cookie: browsers[0].cookie })
  await restart()
  assert.deepEqual(await statusesOf(browsers[0]), [401, 401])
  assert.deepEqual(await statusesOf(later), [200, 200])
})

test('the browser that asks for the logout gets its answer', async () => {
  const browser = await logIn()
  assert.equal((await post('/api/v1/ui', browser, { logout: true, pair: true })).status, 400)

  assert.equal((await (await post('/api/v1/ui', browser, { logout: true })).json()).loggedOut, true)
  assert.deepEqual(await statusesOf(browser), [401, 401])
})

test('a logout needs no running peer, and its damaged record lets no earlier browser in', async () => {
  const browser = await logIn()
  await restart(() => ok(peer, 'ui', '--logout'))
  assert.deepEqual(await statusesOf(browser), [401, 401])

  await restart(() => writeFile(join(peer.home, 'page.key'), ''))
  assert.deepEqual(await statusesOf(browser), [401, 401])
  assert.deepEqual(await statusesOf(await logIn()), [200, 200])
})

test('a mistyped home directory is not reported as logged out', async () => {
  assert.match((await program.run(program.path('typo'), ['ui', '--logout'])).stderr, /NO_PEER/)
  assert.equal(existsSync(program.path('typo')), false)
})
