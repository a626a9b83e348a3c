// The gateway over a real socket with in-memory content: response formats, access control, and cancellation after a
// timeout or disconnect.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { type IncomingMessage, request } from 'node:http'
import { after, test } from 'node:test'
import { encode as encodeCbor } from '@ipld/dag-cbor'
import { importCar } from '../../../src/content/files/read/car.ts'
import { Block } from '../../../src/core/block.ts'
import { gatewayTimes } from '../../../src/interfaces/gateway/limits.ts'
import { clock, entry, fileIn, folder, gatewayAt, kept, leaf, never, state } from '../../twins/gateway.ts'
import type { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { until } from '../../twins/until.ts'

const pieces = await Promise.all(['first ', 'second ', 'third'].map(leaf))
const file = await fileIn(pieces)
const odd = `<script>'"&.txt`
const site = await folder(entry('index.html', await leaf('<h1>hello</h1>')))
const root = await folder(entry(odd, pieces[0]!), entry('poem', file), entry('site', site))
const nowhere = Block.of(0x55, Buffer.from('nobody has this')).cid

const open = await gatewayAt({ network: 'open' })
const page = 'http://127.0.0.1:5101'
const closed = await gatewayAt({ network: 'private' }, { team: `/ipfs/${root.cid}` })
after(() => Promise.all([open, closed].map((gateway) => gateway[Symbol.asyncDispose]())))

const get = (path: string, headers: Record<string, string> = {}, init: RequestInit = {}) =>
  fetch(`${open.address}${path}`, { headers, redirect: 'manual', ...init })

test('a file supports full, range and conditional requests', async () => {
  const whole = await get(`/ipfs/${root.cid}/poem`)
  assert.deepEqual([whole.status, await whole.text()], [200, 'first second third'])
  assert.equal(whole.headers.get('content-type'), 'text/plain; charset=utf-8')
  assert.equal(whole.headers.get('x-ipfs-roots'), `${root.cid},${file.cid}`)
  assert.equal(whole.headers.get('cache-control'), 'public, max-age=29030400, immutable')
  const parts = { 'bytes=6-11': 'second', 'bytes=-5': 'third', 'bytes=13-': 'third', 'bytes=0-0,3-4': 'f' }
  for (const [range, expected] of Object.entries(parts)) {
    const part = await get(`/ipfs/${file.cid}`, { range })
    assert.deepEqual([part.status, await part.text()], [206, expected], range)
  }
  assert.equal((await get(`/ipfs/${file.cid}`, { range: 'bytes=18-' })).status, 416)
  assert.equal((await get(`/ipfs/${file.cid}`, { range: 'bytes=9-3' })).status, 200)
  assert.equal((await get(`/ipfs/${file.cid}`, { 'if-none-match': `"x", W/"${file.cid}"` })).status, 304)
  const head = await get(`/ipfs/${file.cid}`, {}, { method: 'HEAD' })
  assert.deepEqual([head.status, head.headers.get('content-length')], [200, '18'])
})

test('a directory is served as a listing with escaped names, or as its index.html', async () => {
  const moved = await get(`/ipfs/${root.cid}?a=b`)
  assert.deepEqual([moved.status, moved.headers.get('location')], [301, `/ipfs/${root.cid}/?a=b`])
  const page = await get(`/ipfs/${root.cid}/`)
  const text = await page.text()
  assert.match(text, /&#60;script&#62;&#39;&#34;&#38;\.txt/)
  assert.doesNotMatch(text, /<script/)
  assert.match(String(page.headers.get('content-security-policy')), /default-src 'none'/)
  const named = await get(`/ipfs/${root.cid}/${encodeURIComponent(odd)}`)
  assert.equal(await named.text(), 'first ')
  const index = await get(`/ipfs/${root.cid}/site/`)
  assert.deepEqual([index.status, await index.text()], [200, '<h1>hello</h1>'])
  assert.match(String(index.headers.get('content-security-policy')), /^sandbox/)
  assert.equal(index.headers.get('x-content-type-options'), 'nosniff')
})

test('blocks are served raw, or as a CAR with only the requested scope', async () => {
  const raw = await get(`/ipfs/${root.cid}/poem?format=raw`)
  assert.deepEqual(Buffer.from(await raw.arrayBuffer()), Buffer.from(file.bytes))
  const inCar = async (query: string) => {
    const answer = await get(`/ipfs/${root.cid}/poem?${query}`, { accept: 'application/vnd.ipld.car' })
    assert.equal(answer.status, 200, query)
    const found: string[] = []
    const writer = { put: async ({ cid }: Block) => void found.push(String(cid)) } as unknown as MemoryBlocks
    const { roots } = await importCar({ writer }, answer.body!)
    assert.deepEqual(roots.map(String), [String(file.cid)])
    return found
  }
  const [path, leaves] = [[String(root.cid), String(file.cid)], pieces.map(({ cid }) => String(cid))]
  assert.deepEqual(await inCar(''), [...path, ...leaves])
  assert.deepEqual(await inCar('dag-scope=block'), path)
  assert.deepEqual(await inCar('entity-bytes=7:8'), [...path, leaves[1]])
  assert.deepEqual(await inCar('entity-bytes=-5:*'), [...path, leaves[2]])
  assert.equal((await get(`/ipfs/${file.cid}?format=car&entity-bytes=x`)).status, 400)
})

test('structured data is served unchanged, and as HTML to browsers', async () => {
  const inner = await kept(Block.of(0x71, encodeCbor({ hello: 'world' })))
  const outer = await kept(Block.of(0x0129, Buffer.from(`{"a":{"b":{"/":"${inner.cid}"}},"c":"</script>"}`)))
  const asked: [string, string | undefined, number, string?][] = [
    [`${outer.cid}`, undefined, 200, 'application/vnd.ipld.dag-json'],
    [`${outer.cid}?format=json`, undefined, 200, 'application/json'],
    [`${outer.cid}`, 'application/json, text/plain, */*', 200, 'application/json'],
    [`${outer.cid}?format=dag-cbor`, undefined, 406],
    [`${outer.cid}/a/b`, undefined, 200, 'application/vnd.ipld.dag-cbor'],
    [`${outer.cid}/a`, undefined, 501],
    [`${outer.cid}/x`, undefined, 404],
    // Many programs say that they like JSON, whatever they read.
    [`${file.cid}`, 'application/json, text/plain, */*', 200, 'text/plain; charset=utf-8'],
    [`${file.cid}?format=json`, undefined, 406],
    [`${root.cid}?format=dag-json`, undefined, 406],
  ]
  for (const [path, accept, status, type] of asked) {
    const answer = await get(`/ipfs/${path}`, accept === undefined ? {} : { accept })
    assert.equal(answer.status, status, path)
    if (type !== undefined) assert.equal(answer.headers.get('content-type'), type, path)
  }
  const bytes = await (await get(`/ipfs/${outer.cid}/a/b`)).arrayBuffer()
  assert.deepEqual(Buffer.from(bytes), Buffer.from(inner.bytes))
  const page = await get(`/ipfs/${outer.cid}`, { accept: 'text/html' })
  const text = await page.text()
  assert.match(text, new RegExp(`<a href="/ipfs/${inner.cid}">`))
  assert.doesNotMatch(text, /<\/script/)
})

test('a directory is served as a standard archive whose paths cannot escape it', async () => {
  const long = `${'ä'.repeat(120)}.txt`
  const whole = await folder(entry('deep', await folder(entry(long, file))), entry('poem', file))
  const archive = Buffer.from(await (await get(`/ipfs/${whole.cid}?format=tar`)).arrayBuffer())
  const extract = (...names: string[]) =>
    execFileSync('tar', ['-xOf', '-', ...names.map((name) => `${whole.cid}/${name}`)], { input: archive }).toString()
  assert.equal(extract('poem'), 'first second third')
  assert.equal(extract(`deep/${long}`), 'first second third')
  const listed = execFileSync('tar', ['-tf', '-'], { input: archive }).toString().trim().split('\n')
  assert.deepEqual(listed.length, 4)
  const zip = await get(`/ipfs/${whole.cid}?format=zip&filename=poems.zip`)
  assert.equal(zip.headers.get('content-type'), 'application/zip')
  assert.match(String(zip.headers.get('content-disposition')), /^attachment; filename="poems\.zip"/)
  assert.match(await zip.text(), /^PK.*poems\/poem/s)
  assert.equal((await get(`/ipfs/${file.cid}?format=zip`)).status, 406)
  const outside = await folder(entry('../poem', file))
  assert.equal((await get(`/ipfs/${outside.cid}?format=tar`)).status, 422)
})

test('a request that cannot be served gets an error message', async () => {
  const refused: [string, number, Record<string, string>?][] = [
    [`/ipfs/${root.cid}/none`, 404],
    [`/ipfs/${nowhere}`, 404],
    [`/ipfs/${nowhere}`, 412, { 'cache-control': 'only-if-cached' }],
    ['/ipfs/nonsense', 400],
    [`/ipfs/${root.cid}/..%2fpoem`, 400],
    [`/ipfs/${root.cid}/%2e%2e/poem`, 400],
    [`/ipfs/${root.cid}?format=exe`, 400],
    ['/ipns/k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8?format=ipns-record', 502],
    ['/', 404],
  ]
  for (const [path, status, headers] of refused) {
    const answer = await get(path, headers)
    assert.equal(answer.status, status, path)
    assert.match(await answer.text(), /^.{10,}\n$/)
  }
  assert.equal((await get('/ipfs/x', {}, { method: 'POST' })).status, 405)
})

/** `fetch` sets some headers itself. */
function ask(path: string, headers: Record<string, string>): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(new URL(path, closed.address), { headers }, (response) => resolve(response.resume()))
      .on('error', reject)
      .end()
  })
}

const statusOf = async (path: string, headers: Record<string, string>) => (await ask(path, headers)).statusCode

test('a browser is sent to an origin of its own, where pages need no sandbox', async () => {
  const visit = { host: 'localhost:8101', accept: 'text/html,*/*' }
  const sent = await ask(`/ipfs/${root.cid}/site/?a=b`, visit)
  assert.deepEqual([sent.statusCode, sent.headers.location], [301, `http://${root.cid}.ipfs.localhost:8101/site/?a=b`])
  assert.equal(await statusOf(`/ipfs/${file.cid}?format=car`, { host: 'localhost:8101' }), 200)
  const own = { ...visit, host: `${root.cid}.ipfs.localhost:8101` }
  const page = await ask('/site/', own)
  assert.deepEqual([page.statusCode, page.headers['content-security-policy']], [200, undefined])
  assert.equal((await ask('/site', own)).headers.location, '/site/')
  assert.equal(await statusOf('/poem', { ...own, origin: `http://${site.cid}.ipfs.localhost:8101` }), 403)
})

test('a private network refuses other web sites, and requires the token for names', async () => {
  const path = `/ipfs/${file.cid}`
  const visit = { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' }
  assert.equal(await statusOf(path, {}), 200)
  assert.equal(await statusOf(path, visit), 200)
  assert.equal(await statusOf(path, { host: 'rebound.example' }), 403)
  assert.equal(await statusOf(path, { 'x-forwarded-for': '203.0.113.7' }), 403)
  assert.equal(await statusOf(path, { origin: 'https://other.example' }), 403)
  assert.equal(await statusOf(path, { ...visit, 'sec-fetch-dest': 'iframe' }), 403)
  assert.equal(await statusOf(path, { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' }), 403)
  const shown = { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors', 'sec-fetch-dest': 'image' }
  assert.equal(await statusOf(path, { ...shown, referer: `${page}/` }), 403, 'the page does not use the gateway')
  assert.equal(await statusOf('/name/team/poem', {}), 401)
  assert.equal(await statusOf('/name/team/poem', { authorization: 'Bearer secret' }), 200)
  const answer = await fetch(`${closed.address}${path}`)
  assert.equal(answer.headers.get('access-control-allow-origin'), null)
  assert.match(String(answer.headers.get('cache-control')), /^private/)
})

test('work stops on a client disconnect and on a timeout', async () => {
  const leaving = new AbortController()
  const left = get(`/ipfs/${never}`, {}, { signal: leaving.signal })
  await until('the content is asked for', () => state.waiting === 1)
  leaving.abort()
  await assert.rejects(left)
  await until('nobody asks for it', () => state.waiting === 0)
  const late = get(`/ipfs/${never}`)
  await until('the content is asked for', () => state.waiting === 1)
  await clock.advance(gatewayTimes.gatewayMs)
  assert.equal((await late).status, 504)
})
