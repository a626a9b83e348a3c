// Web links through a real hub, from an owner that has no gateway.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { createPeer } from '../../../src/index.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import {
  readHead,
  replyHeads,
  requestHeads,
  visitProtocol,
  webLimits,
  writeHead,
} from '../../../src/peer/sharing/links/web-protocol.ts'
import { until } from '../../twins/until.ts'
import { idOf, invited, temporary } from '../library/peers.ts'
import { CuttingForwarder } from '../page/cutting-forwarder.ts'
import { launchBrowser, noBrowser } from '../page/launch.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-web-'))
const local = { home: join(directory, 'home'), listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const addressOf = (peer) => peer.identity().addresses[0]
const logged = []
const note = (line) => logged.push(line)

let owner = await createPeer(local)
const hub = await invited(
  owner,
  { hub: true },
  { hub: true, log: { debug: note, info: note, warn: note, error: note } },
)
await hub.config('hub.links', 'true')
await owner.connect(addressOf(hub))
after(async () => {
  await Promise.all([owner.close(), hub.close()])
  await rm(directory, { recursive: true })
})

const film = randomBytes(3_000_000)
await mkdir(join(directory, 'trip'))
await writeFile(join(directory, 'trip', 'film.bin'), film)
const { cid } = await owner.add(join(directory, 'trip'))
const webLink = async (options = {}, ref = cid) => (await owner.links.create(ref, { web: true, ...options })).url
const url = await webLink()
const browser = { accept: 'text/html' }

async function visit(url, options = {}) {
  const response = await fetch(url, { redirect: 'manual', ...options })
  const bytes = Buffer.from(await response.arrayBuffer())
  return { status: response.status, headers: response.headers, bytes, text: bytes.toString() }
}

test('pages, files, ranges and continued archives work, and the hub logs no secret', async () => {
  const { headers } = await visit(url, { headers: browser })
  assert.equal(new URL(headers.get('location'), url).href, `${url}/`)
  assert.match((await visit(`${url}/`, { headers: browser })).text, /film\.bin/)

  assert.ok((await visit(`${url}/film.bin`)).bytes.equals(film))
  assert.equal((await visit(`${url}/film.bin`, { method: 'HEAD' })).headers.get('content-length'), '3000000')
  assert.deepEqual((await visit(`${url}/film.bin`, { headers: { range: 'bytes=5-9' } })).bytes, film.subarray(5, 10))

  const whole = await visit(url)
  const rest = (etag) => visit(url, { headers: { range: 'bytes=1000000-', 'if-range': etag } })
  assert.ok((await rest(whole.headers.get('etag'))).bytes.equals(whole.bytes.subarray(1_000_000)))
  assert.ok((await rest('"changed"')).bytes.equals(whole.bytes))

  assert.ok(!logged.join().includes(url.split('/').at(-1)))
})

test('a password works in a form and with Basic authentication', async () => {
  const locked = await webLink({ password: 'sesame' })
  const enter = (password) => visit(`${locked}/`, { method: 'POST', body: new URLSearchParams({ password }) })

  assert.equal((await enter('wrong')).status, 401)
  assert.equal((await enter('x'.repeat(100_000))).status, 413)

  const [cookie] = (await enter('sesame')).headers.get('set-cookie').split(';')
  assert.equal((await visit(locked, { headers: { cookie } })).status, 200)
  assert.equal((await visit(locked, { headers: { authorization: `Basic ${btoa(':sesame')}` } })).status, 200)
})

test('an upload arrives whole or not at all', async () => {
  const inbox = join(directory, 'inbox')
  await mkdir(inbox)
  await owner.folders.share(inbox)
  const target = await webLink({ upload: true, maxSize: 8_000_000 }, 'inbox')

  const broken = request(`${target}/broken`, { method: 'PUT' }).on('error', () => {})
  await new Promise((resolve) => broken.write(film, resolve))
  broken.destroy()

  assert.equal((await visit(`${target}/huge`, { method: 'PUT', body: Buffer.alloc(30_000_000) })).status, 413)
  assert.equal((await visit(`${target}/sent`, { method: 'PUT', body: film })).status, 201)

  await until('the file is written', () => existsSync(join(inbox, 'sent')))
  assert.ok((await readFile(join(inbox, 'sent'))).equals(film))
  assert.ok(!(await readdir(inbox)).includes('broken'))
})

test('the page of an upload link resumes, behind a proxy that refuses large requests', {
  skip: noBrowser,
}, async (t) => {
  await owner.folders.create('party')
  const target = await webLink({ upload: true }, 'party')
  await using line = await CuttingForwarder.open(target)
  const chromium = await launchBrowser(60_000)
  t.after(() => chromium.close())

  const page = await chromium.newPage()
  page.setDefaultTimeout(60_000)
  // The first write has the whole file.
  await page.route(/offset=0/, (route) => route.fulfill({ status: 413 }), { times: 1 })
  await page.goto(line.origin + new URL(target).pathname)

  const cut = line.cutAfter(1_500_000)
  await page.getByLabel('Or choose a whole folder').setInputFiles(join(directory, 'trip'))
  await cut
  await page.getByText('The connection is interrupted').waitFor()
  line.isDown = false

  await page.getByText('1 file sent').waitFor()
  assert.ok((await buffer(owner.cat('party/trip/film.bin'))).equals(film))
  assert.ok(line.sent < 4_200_000, `${line.sent} bytes were sent`)
})

test('stalled visitors leave the connection to the owner usable', async () => {
  const large = await webLink({}, (await owner.add(Buffer.alloc(40_000_000))).cid)
  const stalled = []
  for (let count = 1; count < webLimits.requestsPerOwner; count++)
    stalled.push(...(await once(request(large).end(), 'response')))

  assert.ok(stalled.every(({ statusCode }) => statusCode === 200))
  assert.equal((await visit(large)).bytes.length, 40_000_000)
  assert.equal((await buffer(stalled[0])).length, 40_000_000)
  for (const response of stalled) response.destroy()
})

test('after a join, a member serves only its web links, only through hubs, and until they are removed', async () => {
  await using member = await invited(owner, {}, { gateway: '127.0.0.1:0' })
  await member.connect(addressOf(hub))
  const added = await member.add(Buffer.alloc(60_000_000))
  const web = await member.links.create(added.cid, { web: true })
  assert.match(web.note, /hub sees the content and any password/)
  assert.equal(web.opens, 'machine')

  const [base, secret] = web.url.split('/link/')
  const plain = await member.links.create(added.cid)
  const hidden = await visit(base + new URL(plain.url).pathname)
  assert.equal(hidden.status, 404)
  assert.equal(hidden.text, (await visit(`${base}/link/unknown`)).text)
  assert.equal((await visit(`${base}/ipfs/${added.cid}`)).status, 404)

  const ask = async (from, url) => {
    const channel = await partsOf(from).local.rpc.deps.needOnline().host.network.open(idOf(member), [visitProtocol])
    await writeHead(channel, requestHeads, { method: 'HEAD', url, address: '127.0.0.1', headers: [] })
    return (await readHead(channel, replyHeads, {})).head.status
  }
  assert.equal(await ask(hub, `/link/${secret}`), 200)
  assert.equal(await ask(hub, `/ipfs/${added.cid}`), 404)
  await assert.rejects(ask(owner, `/link/${secret}`))

  const [download] = await once(request(web.url).end(), 'response')
  await member.links.remove(web.url)
  await assert.rejects(buffer(download))
  assert.equal((await visit(web.url)).status, 404)
})

test('a page says when the owner is offline, and the link works again after a restart', async () => {
  await owner.close()
  await until('the page says so', async () => /is offline/.test((await visit(url, { headers: browser })).text))

  owner = await createPeer(local)
  await until('the link works', async () => (await visit(url)).status === 200)
})

test('a hub needs hub.links, and a URL that leads to it', async () => {
  await hub.config('links.url', `${new URL(url).origin}/elsewhere`)
  await assert.rejects(webLink(), /does not answer at http.*elsewhere/)

  await hub.config('hub.links', 'false')
  await assert.rejects(webLink(), /config\("hub\.links", "true"\)/)
  assert.equal((await visit(url)).status, 404)
})

test('a hub of the open network serves only relay.peers', async () => {
  await using listed = await temporary({ network: 'open' })
  await using other = await temporary({ network: 'open' })
  await using open = await temporary({ network: 'open', hub: true, 'hub.links': true, 'relay.peers': [idOf(listed)] })
  const share = async (peer) => peer.links.create((await peer.add(Buffer.from('hello'))).cid, { web: true })
  await assert.rejects(share(listed), /needs a hub/)

  for (const peer of [listed, other]) await peer.connect(addressOf(open))
  const { url } = await share(listed)
  const { text, headers } = await visit(url)
  assert.deepEqual([text, headers.get('access-control-allow-origin')], ['hello', null])

  await assert.rejects(share(other), /relay\.peers/)
  assert.equal((await visit(new URL(`/at/${idOf(other)}/link/try/a`, url))).status, 404)
})
