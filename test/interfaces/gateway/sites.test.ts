// Web sites with their own origin: how host names map to content, and how `_redirects` handles missing paths.
import assert from 'node:assert/strict'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { freshSecondsOf } from '../../../src/interfaces/gateway/caching.ts'
import { originOf, subdomainRedirectOf, uriRedirectOf } from '../../../src/interfaces/gateway/origins.ts'
import { redirected, rulesIn } from '../../../src/interfaces/gateway/redirects.ts'
import { parseContentRequest } from '../../../src/interfaces/gateway/request.ts'
import { entry, fileIn, folder, gatewayAt, leaf } from '../../twins/gateway.ts'

const rules = `# comment
/home /index.html
/old/:year/:page /new/:page/:year 302
/away https://other.example/ä 307
/all/* /:splat
/slash/ /index.html
/docs ipns://docs.example 302
/cdn/* //cdn.example/:splat
/post/:id/:id-b /:id-b-:id.html
/gone/* /gone.html 410\r
/* /index.html 200`

test('the first matching rule applies, and a crafted path cannot redirect to another host', () => {
  const expected: [string, number, string][] = [
    ['/home', 301, '/index.html'],
    ['/old/2020/a%20b', 302, '/new/a%20b/2020'],
    ['/old/2020', 200, '/index.html'],
    ['/away', 307, 'https://other.example/%C3%A4'],
    ['/all/a/b', 301, '/a/b'],
    ['/all//evil.example', 301, '/evil.example'],
    ['/all/a/', 301, '/a'],
    ['/home/', 301, '/index.html'],
    ['/slash', 301, '/index.html'],
    ['/docs', 302, 'ipns://docs.example'],
    ['/cdn/a', 301, '//cdn.example/a'],
    ['/post/1/2', 301, '/2-1.html'],
    ['/all/%5Cevil.example', 301, '/%5Cevil.example'],
    ['/gone/a', 410, '/gone.html'],
    ['/gone/', 200, '/index.html'],
    ['/', 200, '/index.html'],
  ]
  for (const [path, status, to] of expected) {
    const found = redirected(rulesIn(rules), path)
    assert.deepEqual([found?.status, found?.to], [status, to], path)
  }
  assert.equal(redirected(rulesIn('/a /b'), '/a/b'), undefined)
  assert.equal(redirected(rulesIn('/a/* /b/:splat'), '/a')?.to, '/b/', 'if no other rule matches')
  const huge = rulesIn(`/* /${':splat'.repeat(10_000)}`)
  assert.throws(() => redirected(huge, `/${'a'.repeat(15_000)}`), /too long/, 'it would have 150 MB')
  const wrong = ['/a', '/a /b 301!', '/a /b 999', '/a /b 200 x', 'a /b', '/a b', '/a*/b /c', '/a javascript:b', '/a /%']
  for (const line of wrong) assert.throws(() => rulesIn(`\n${line}`), /could not parse _redirects: line 2/, line)
})

const cid = 'bafkqabtimvwgy3yk'
const key = 'k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8'

test('host names map to content, and paths at localhost redirect to subdomains', () => {
  const links = new Map([['site.example', `/ipfs/${cid}`]])
  assert.equal(originOf('127.0.0.1:8101', links), undefined)
  assert.deepEqual(originOf('Site.Example:80', links), { path: '/ipns/site.example', site: undefined })
  assert.equal(originOf('a--b-example.ipns.localhost', links)?.path, '/ipns/a-b.example')
  const placeOf = (host: string, url: string, protocol: 'http' | 'https' = 'http') =>
    subdomainRedirectOf(parseContentRequest(url, '', originOf(host, links))!, { host, url, protocol })
  const expected: [string, string, string | undefined][] = [
    ['localhost:8101', `/ipfs/${cid}/a?b=c`, `http://${cid}.ipfs.localhost:8101/a?b=c`],
    ['localhost:8101', `/ipfs/${cid}?format=raw`, undefined],
    ['127.0.0.1:8101', `/ipfs/${cid}`, undefined],
    ['localhost', '/ipns/12D3KooWRBy97UB99e3J6hiPesre1MZeuNQvfan4gBziswrRJsNK', `http://${key}.ipns.localhost/`],
    ['localhost', '/ipns/a-b.example/x', 'http://a--b-example.ipns.localhost/x'],
    [`${key}.ipns.localhost`, '/', undefined],
    ['site.example', '/a', undefined],
    ['localhost', '/name/team', undefined],
  ]
  for (const [host, url, place] of expected) assert.equal(placeOf(host, url), place, `${host}${url}`)
  const long =
    'bafkrgqhhyivzstcz3hhswshfjgy6ertgmnqeleynhwt4dlfsthi4hn7zgh4uvlsb5xncykzapi3ocd4lzogukir6ksdy6wzrnz6ohnv4aglcs'
  assert.throws(() => placeOf('localhost', `/ipfs/${long}`), /limit of 63/)
  assert.equal(uriRedirectOf('/ipfs/?uri=ipfs%3A%2F%2Fbafy%2Fa'), '/ipfs/bafy/a')
  assert.equal(uriRedirectOf('/ipfs/?uri=https%3A%2F%2Fevil.example'), undefined)
})

const site = await folder(
  entry('404.html', await leaf('<h1>nothing here</h1>')),
  entry('_redirects', await leaf('/old /new.html\n/* /404.html 404')),
)
const page = await leaf('<html>app')
const app = await folder(
  entry(
    '_redirects',
    await leaf('/api/* https://api.example/:splat 200\n/find /?a=1&b=2#top\n/none/* / 404\n/* / 200'),
  ),
  entry('index.html', page),
)
const gateway = await gatewayAt(
  { network: 'open', domain: 'gw.ipfs.example' },
  { 'site.example': `/ipfs/${site.cid}`, 'gw.ipfs.example': `/ipfs/${app.cid}` },
)
after(() => gateway[Symbol.asyncDispose]())

function ask(host: string, path: string, headers: Record<string, string> = {}): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(new URL(path, gateway.address), { headers: { host, ...headers } }, resolve)
      .on('error', reject)
      .end()
  })
}

test('_redirects handles missing paths only for a site with its own origin', async () => {
  for (const host of [`${site.cid}.ipfs.localhost`, 'site.example']) {
    const moved = await ask(host, '/old')
    assert.deepEqual([moved.statusCode, moved.headers.location], [301, '/new.html'])
    moved.resume()
    const missing = await ask(host, '/x/y', { range: 'bytes=0-3' })
    assert.deepEqual([missing.statusCode, await text(missing)], [404, '<h1>nothing here</h1>'])
  }
  const byPath = await ask('127.0.0.1', `/ipfs/${site.cid}/old`)
  assert.equal(byPath.statusCode, 404)
  byPath.resume()
})

async function outcomeOf(...request: Parameters<typeof ask>) {
  const response = await ask(...request)
  return { status: response.statusCode, headers: response.headers, body: await text(response) }
}

test('a proxy rule fails only its own paths, a directory is a fallback, and a redirect keeps the query', async () => {
  const visit = (path: string, headers = {}) => outcomeOf(`${app.cid}.ipfs.localhost`, path, headers)

  const route = await visit('/some/route/')
  assert.deepEqual([route.status, route.body, route.headers['content-type']], [200, '<html>app', 'text/html'])
  assert.equal((await visit('/some/route')).headers.location, '/some/route/')
  assert.equal((await visit('/index.html?format=webp')).status, 200)
  assert.equal((await visit('/api/users')).status, 500)
  assert.equal((await visit('/find?b=3&c=4')).headers.location, '/?a=1&b=3&c=4#top')

  const missing = await visit('/none/here', { 'if-none-match': route.headers.etag })
  assert.deepEqual([missing.status, missing.body], [404, '<html>app'])
})

test("the owner's domain has subdomains, and may be a site too", async () => {
  assert.equal((await outcomeOf(`${app.cid}.ipfs.GW.ipfs.example:443`, '/')).body, '<html>app')
  assert.equal((await outcomeOf('site-example.ipns.gw.ipfs.example', '/old')).status, 301)
  assert.equal((await outcomeOf('gw.ipfs.example', '/')).body, '<html>app')

  const moved = await outcomeOf('gw.ipfs.example', `/ipfs/${app.cid}/a?b`, { 'x-forwarded-proto': 'https' })
  assert.equal(moved.headers.location, `https://${app.cid}.ipfs.gw.ipfs.example/a?b`)

  for (const other of ['example', 'xgw.ipfs.example', 'gw.ipfs.example.org'])
    assert.equal((await outcomeOf(`${app.cid}.ipfs.${other}`, '/')).status, 404, other)
})

test('a cache learns which request headers have chosen a response', async () => {
  const path = `/ipfs/${page.cid}`
  const headersFor = async (url: string, headers = {}) => (await outcomeOf('127.0.0.1', url, headers)).headers

  for (const headers of [{}, { 'if-none-match': `"${page.cid}"` }, { accept: 'application/json' }]) {
    const { vary, 'content-location': location } = await headersFor(path, headers)
    assert.deepEqual([vary, location], ['Accept', undefined])
  }

  const accept = 'application/vnd.ipld.car; dups=y'
  const car = await headersFor(`${path}?dag-scope=block`, { accept })
  assert.deepEqual([car.vary, car['content-location']], ['Accept', `${path}?dag-scope=block&format=car&car-dups=y`])
  assert.equal((await headersFor(`${path}?format=car`, { accept }))['content-location'], undefined)

  const forwarded = await headersFor('/old', { 'x-forwarded-host': 'site.example' })
  assert.deepEqual([forwarded.vary, forwarded['cache-control']], ['Accept, x-forwarded-host', 'public, max-age=60'])
})

test('content is fresh no longer than the TTL or the validity of any name that has led to it', () => {
  const nameWith = (ttlMs: number, leftMs = 1e9) => ({ record: { ttlMs, validUntilNs: BigInt(leftMs) * 1_000_000n } })
  const secondsOf = (...names) => freshSecondsOf('ipns', names, 0)

  assert.equal(secondsOf(nameWith(3_600_000)), 3_600)
  assert.equal(secondsOf(nameWith(3_600_000), nameWith(5_000)), 5)
  assert.equal(secondsOf(nameWith(3_600_000, 7_500)), 7)
  assert.equal(secondsOf(nameWith(0)), 0)
  assert.equal(secondsOf(), 60)
})

test('a block that is refused is never passed over: by a fallback, a cached path or the search for a type', async () => {
  const [start, end] = [await leaf('start'), await leaf('end')]
  const inner = await folder(entry('page', page))
  const top = await folder(
    entry('_redirects', await leaf('/* /index.html 200')),
    entry('file', await fileIn([start, end])),
    entry('index.html', page),
    entry('inner', inner),
  )
  const refused = new Set<string>()
  const mayServe = (cid) => !refused.has(`${cid}`)
  await using strict = await gatewayAt({ network: 'open', mayServe }, { 'site.example': `/ipfs/${top.cid}` })

  const statusAt = async (path: string, headers = {}) =>
    (await fetch(strict.address + path, { headers: { ...headers, 'x-forwarded-host': 'site.example' } })).status
  const statuses = () => Promise.all([statusAt('/inner/page'), statusAt('/file', { range: 'bytes=5-' })])
  assert.deepEqual(await statuses(), [200, 206])

  refused.add(`${inner.cid}`).add(`${start.cid}`)
  assert.deepEqual(await statuses(), [404, 404])
})
