// Login and resources of the page: single-use login links, sessions that need both cookie and pass, static files
// without path traversal, and resumable events.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, test } from 'node:test'
import type { PeerEvent } from '../../../src/api/events.ts'
import type { Peer } from '../../../src/api/operations.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { httpTimes } from '../../../src/interfaces/http/limits.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { Sessions } from '../../../src/interfaces/http/sessions.ts'
import { operationLimits, operationTimes } from '../../../src/peer/ground/limits.ts'
import { PageLinks } from '../../../src/peer/operations/page-links.ts'
import { VirtualClock } from '../../twins/clock.ts'

const peer = {
  machines: async () => ({}),
  async *events({ since }: { since: string }) {
    yield { id: `after ${since}`, topic: 'traffic', value: { sentPerSecond: 1, receivedPerSecond: 2 } } as PeerEvent
  },
} as unknown as Peer

const clock = new VirtualClock()
const links = new PageLinks({ clock, random: systemRandom })
const secret = new Uint8Array(32).fill(7)
const page = { links, sessions: new Sessions(secret, clock) }
const server = await openApiServer(peer, { host: '127.0.0.1', port: 0, token: 'token', version: '1', page })
after(() => server[Symbol.asyncDispose]())
links.address = server.address

const json = { 'content-type': 'application/json' }
const post = (path: string, headers: Record<string, string> = {}, body: object = {}) =>
  fetch(server.address + path, { method: 'POST', headers: { ...json, ...headers }, body: JSON.stringify(body) })
const keyOf = (link: string) => link.split('#open=')[1]

async function enter(): Promise<{ cookie: string; 'x-potluck-page': string }> {
  const answer = await post('/session', {}, { key: keyOf(links.link()) })
  assert.equal(answer.status, 200)
  const { pass } = (await answer.json()) as { pass: string }
  return { cookie: String(answer.headers.get('set-cookie')).split(';')[0]!, 'x-potluck-page': pass }
}

test('a login link works once, and expires', async () => {
  const key = keyOf(links.link())
  const answer = await post('/session', {}, { key })
  assert.match(String(answer.headers.get('set-cookie')), /; HttpOnly; SameSite=Strict;/)
  assert.equal((await post('/session', {}, { key })).status, 401)
  const late = keyOf(links.link())
  await clock.advance(operationTimes.pageLinkMs)
  assert.equal((await post('/session', {}, { key: late })).status, 401)
  const first = keyOf(links.link())
  for (let made = 0; made < operationLimits.pageLinksMax; made++) links.link()
  assert.equal((await post('/session', {}, { key: first })).status, 401)
  for (const body of [{}, { key: 1 }, { key: '' }]) assert.equal((await post('/session', {}, body)).status, 401)
})

test('cookie and pass work only together, and not from another site', async () => {
  const [one, other] = [await enter(), await enter()]
  const status = async (headers: Record<string, string>) => (await post('/api/v1/machines', headers)).status
  assert.equal(await status(one), 200)
  assert.equal(await status({ cookie: one.cookie }), 401)
  assert.equal(await status({ 'x-potluck-page': one['x-potluck-page'] }), 401)
  assert.equal(await status({ ...one, cookie: other.cookie }), 401)
  assert.equal(await status({ ...one, cookie: one.cookie.replace('=', '=z') }), 401, 'a longer life')
  assert.equal(await status({ ...one, origin: 'http://127.0.0.1:3000' }), 401)
})

test('a session survives a restart of the peer, and expires', async () => {
  const headers = await enter()
  const again = new Sessions(secret, clock)
  assert.equal(again.admits({ headers, query: {} }), true)
  assert.equal(new Sessions(new Uint8Array(32), clock).admits({ headers, query: {} }), false)
  await clock.advance(httpTimes.pageSessionMs)
  assert.equal(again.admits({ headers, query: {} }), false)
})

test('the page is small, and loads resources and scripts only from its own origin', async () => {
  const answer = await fetch(server.address)
  const text = await answer.text()
  const policy = String(answer.headers.get('content-security-policy'))
  const map = /<script type="importmap">(.*?)<\/script>/s.exec(text)?.[1] ?? ''
  assert.ok(policy.includes(`script-src 'self' 'sha256-${createHash('sha256').update(map).digest('base64')}';`))
  assert.match(policy, /default-src 'none'.*img-src 'self' blob:;/)
  const { imports } = JSON.parse(map) as { imports: Record<string, string> }
  const sizes = new Map<string, number>()
  const onDemand: string[] = []

  /** The bytes of these files and their imports, apart from those loaded before and the views loaded on demand. */
  async function load(waiting: string[]): Promise<number> {
    let bytes = 0
    for (let path = waiting.pop(); path; path = waiting.pop()) {
      if (sizes.has(path)) continue
      const file = await fetch(server.address + path)
      assert.equal(file.status, 200, path)
      const code = await file.text()
      // As sent: `fetch` accepts gzip, as every browser does.
      sizes.set(path, Number(file.headers.get('content-length') ?? Buffer.byteLength(code)))
      bytes += sizes.get(path)!
      if (!path.endsWith('.js')) continue
      // TypeScript files are named only in JSDoc types, which browsers do not load.
      for (const [, call, name = ''] of code.matchAll(/\b(?:from|import)\s*(\()?["']([^"'\n]+)["']/g)) {
        const list = call && path === '/page/main.js' ? onDemand : waiting
        if (!name.endsWith('.ts')) list.push(imports[name] ?? new URL(name, `http://x${path}`).pathname)
      }
    }
    return bytes
  }

  const atStart = await load([...text.matchAll(/(?:src|href)="(\/page\/[^"]+)"/g)].map(([, path]) => path!))
  assert.ok(sizes.size > 10 && atStart < 250_000, `${atStart} bytes in ${sizes.size} files`)
  const later = await load(onDemand)
  assert.ok(later > 0 && later < 50_000, `${later} bytes on demand`)
})

test('nothing beside the files of the page is served', async () => {
  for (const path of ['main', '..%2f..%2fpackage.json', 'views%2f..%2fmain.js', 'lib/constructor.js', 'lib/lmdb.js'])
    assert.equal((await fetch(`${server.address}/page/${path}`)).status, 404, path)
  assert.equal((await fetch(`${server.address}/api/v1/events`)).status, 401)
})

test('events resume after the last one received', async () => {
  const { cookie, 'x-potluck-page': pass } = await enter()
  const address = `${server.address}/api/v1/events?pass=${pass}&since=x.1`
  const first = await fetch(address, { headers: { cookie } })
  assert.equal(first.headers.get('content-type'), 'text/event-stream')
  const line = 'event: traffic\ndata: {"sentPerSecond":1,"receivedPerSecond":2}\n\n'
  assert.equal(await first.text(), `id: after x.1\n${line}`)
  const again = await fetch(address, { headers: { cookie, 'last-event-id': 'x.2' } })
  assert.equal(await again.text(), `id: after x.2\n${line}`)
})
