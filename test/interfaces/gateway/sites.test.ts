// Web sites with their own origin: how host names map to content, and how `_redirects` handles missing paths.
import assert from 'node:assert/strict'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { originOf, subdomainRedirectOf, uriRedirectOf } from '../../../src/interfaces/gateway/origins.ts'
import { redirected, rulesIn } from '../../../src/interfaces/gateway/redirects.ts'
import { parseContentRequest } from '../../../src/interfaces/gateway/request.ts'
import { entry, folder, gatewayAt, leaf } from '../../twins/gateway.ts'

const rules = `# comment
/home /index.html
/old/:year/:page /new/:page/:year 302
/away https://other.example/ä 307
/all/* /:splat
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
    ['/all/%5Cevil.example', 301, '/%5Cevil.example'],
    ['/gone/', 410, '/gone.html'],
    ['/', 200, '/index.html'],
  ]
  for (const [path, status, to] of expected) {
    const found = redirected(rulesIn(rules), path)
    assert.deepEqual([found?.status, found?.to], [status, to], path)
  }
  assert.equal(redirected(rulesIn('/a /b'), '/a/'), undefined)
  const huge = rulesIn(`/* /${':splat'.repeat(10_000)}`)
  assert.throws(() => redirected(huge, `/${'a'.repeat(15_000)}`), /too long/, 'it would have 150 MB')
  const wrong = [
    '/a',
    '/a /b 301!',
    '/a /b 999',
    '/a /b 200 x',
    'a /b',
    '/a b',
    '/a*/b /c',
    '/a https://b.example 200',
    '/a //b',
    '/a /%',
  ]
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
const gateway = await gatewayAt({ network: 'open' }, { 'site.example': `/ipfs/${site.cid}` })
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
