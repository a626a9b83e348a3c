// The WebDAV server on one real peer: what litmus does not cover.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test } from 'node:test'
import { ExchangeError } from '../../../src/network/exchange/errors.ts'
import { bytesOf, clusterOf, MiB } from '../../twins/cluster.ts'
import { answerOf, basic, propertiesIn, serve } from './served.ts'

const cluster = await clusterOf([{ capacity: 64 * MiB }])
const [machine] = cluster
const { peer } = machine
for (const name of ['f', 'g']) await peer.folders.create(name)
const dav = await serve(machine)
after(async () => {
  await dav[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const list = async (path, depth = '1', body = undefined) =>
  propertiesIn(await dav.send('PROPFIND', path, { depth }, body))
const text = async (path) => (await dav.send('GET', path)).text
const putDirectly = (folder, file, content) =>
  peer.folders.put(folder, file, ReadableStream.from([Buffer.from(content)]))
const patch = async (path, properties) => {
  const body = `<propertyupdate xmlns="DAV:" xmlns:z="z" xmlns:w="urn:schemas-microsoft-com:"><set><prop>${properties}</prop></set></propertyupdate>`
  return propertiesIn(await dav.send('PROPPATCH', path, {}, body))[path]
}
const lockInfo = '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
const as = async (name, options) => ({ authorization: basic(name, (await peer.keys.create(name, options)).secret) })

test('a login is the name or ID of a key with its secret, and failures are limited', async () => {
  await using own = await serve(machine, { key: dav.key, clock: { monotonicMs: () => 0 } })
  const login = (user, secret) => own.status('OPTIONS', '/', { authorization: basic(user, secret) })
  assert.match((await own.send('GET', '/', { authorization: '' })).headers['www-authenticate'], /^Basic /)
  assert.deepEqual([await login(dav.key.id, dav.key.secret), await login('other', dav.key.secret)], [200, 401])
  // The wrong name was the first of the 20 failures that an address is allowed.
  for (let at = 1; at < 20; at++) assert.equal(await login('dav', `wrong${at}`), 401)
  assert.deepEqual([await login('dav', 'wrong'), await login('dav', dav.key.secret)], [429, 200])
})

test('a key reaches only its folders, and a read-only key changes nothing', async () => {
  await putDirectly('g', 'secret', 'secret')
  await putDirectly('f', 'own', 'own')
  const [limited, reader] = [await as('limited', { folders: ['f'] }), await as('reader', { readOnly: true })]
  assert.deepEqual(Object.keys(propertiesIn(await dav.send('PROPFIND', '/', { ...limited, depth: 1 }))), ['/', '/f/'])
  const { etag } = (await dav.send('HEAD', '/g/secret', reader)).headers
  assert.equal(await dav.status('GET', '/g/secret', limited), 403)
  assert.equal(await dav.status('GET', '/f/own', { ...limited, if: `</g/secret> ([${etag}])` }), 412)
  assert.equal(await dav.status('COPY', '/g/secret', { ...limited, destination: '/f/stolen' }), 403)
  assert.equal(await dav.status('COPY', '/f/own', { ...limited, destination: '/g/planted' }), 403)
  for (const method of ['PUT', 'DELETE', 'MKCOL', 'COPY', 'MOVE', 'LOCK'])
    assert.equal(
      await dav.status(method, '/f/own', { ...reader, destination: '/f/x' }, method === 'LOCK' ? lockInfo : undefined),
      403,
    )
  for (const path of ['/f/../g/secret', '/f/%2e%2e/g/secret', '/f/..%2fg/secret']) {
    assert.equal(await dav.status('GET', path, limited), 400)
    assert.equal(await dav.status('COPY', '/f/own', { ...limited, destination: path }), 400)
  }
  assert.equal(await dav.status('COPY', '/f/own', { destination: 'http://127.0.0.1:1/f/x' }), 502)
  for (const [method, path] of [
    ['DELETE', '/f/'],
    ['DELETE', '/'],
    ['MKCOL', '/new/'],
    ['PUT', '/new'],
  ])
    assert.equal(await dav.status(method, path), 403)
})

test('nothing at the top becomes a folder, so none can take the word of a name', async () => {
  await peer.names.set('news', 'text')
  await putDirectly('g', 'drafts/one', 'one')

  assert.equal(await dav.status('MKCOL', '/news/'), 403)
  for (const method of ['MOVE', 'COPY'])
    for (const source of ['/g/', '/g/drafts/'])
      assert.equal(await dav.status(method, source, { destination: '/news/' }), 409, `${method} ${source}`)

  assert.deepEqual([await dav.status('GET', '/news/one'), await text('/g/drafts/one')], [404, 'one'])
  assert.equal((await peer.names.get('news')).value, 'text')
})

test('a file keeps its bytes and time, with ranges and conditions', async () => {
  const bytes = bytesOf(2 * MiB + 5, 1)
  const put = await dav.send(
    'PUT',
    '/f/a.svg',
    { 'transfer-encoding': 'chunked', 'x-oc-mtime': 1e9, expect: '100-continue' },
    bytes,
  )
  assert.deepEqual([put.status, put.headers['x-oc-mtime']], [201, 'accepted'])
  assert.ok(bytes.equals(await machine.cat('f/a.svg')))
  const { headers } = await dav.send('HEAD', '/f/a.svg')
  const [etag, time, earlier] = [put.headers.etag, 'Sun, 09 Sep 2001 01:46:40 GMT', new Date(0).toUTCString()]
  assert.partialDeepStrictEqual(headers, { etag, 'last-modified': time, 'content-length': `${bytes.length}` })
  assert.partialDeepStrictEqual(headers, { 'content-security-policy': 'sandbox', 'x-content-type-options': 'nosniff' })
  assert.deepEqual(
    (await dav.send('GET', '/f/a.svg', { range: `bytes=${MiB - 2}-${MiB + 1}` })).bytes,
    bytes.subarray(MiB - 2, MiB + 2),
  )
  for (const [method, given, status] of [
    ['GET', { range: 'bytes=9999999-' }, 416],
    ['GET', { range: 'bytes=-1', 'if-range': etag }, 206],
    ['GET', { range: 'bytes=-1', 'if-range': '"old"' }, 200],
    ['GET', { 'if-none-match': `"a", W/${etag}` }, 304],
    ['GET', { 'if-modified-since': time }, 304],
    ['HEAD', { 'if-modified-since': time, 'if-none-match': '"a"' }, 200],
    ['PUT', { 'if-none-match': '*' }, 412],
    ['PUT', { 'if-match': `W/${etag}` }, 412],
    ['DELETE', { 'if-unmodified-since': earlier }, 412],
    ['MOVE', { 'if-match': '"a"', destination: '/f/b' }, 412],
    ['PUT', { 'if-match': etag }, 204],
  ])
    assert.equal(await dav.status(method, '/f/a.svg', given), status, JSON.stringify(given))
})

test('content with an earlier time is modified for caches, and keeps its time in listings', async () => {
  const dates = []
  for (const [content, seconds] of [
    ['old', 1e9],
    ['new', 1.1e9],
    ['old', 1e9],
    ['other', 1e9],
  ]) {
    await dav.send('PUT', '/f/dated', { 'x-oc-mtime': seconds }, content)
    const date = (await dav.send('HEAD', '/f/dated')).headers['last-modified']
    for (const cached of dates) {
      assert.ok(Date.parse(date) > Date.parse(cached))
      assert.equal((await dav.send('GET', '/f/dated', { 'if-modified-since': cached })).text, content)
    }
    assert.equal(await dav.status('GET', '/f/dated', { 'if-modified-since': date }), 304)
    assert.equal(Date.parse((await list('/f/dated'))['/f/dated'].getlastmodified), seconds * 1000)
    dates.push(date)
  }
  await peer.folders.purge('f', 'dated')
  assert.equal(await dav.status('GET', '/f/dated', { 'if-modified-since': dates[1] }), 200)
  assert.equal(await dav.status('PUT', '/f/dated', { 'if-unmodified-since': dates[1] }), 412)
})

test('a PUT that is partial, damaged, cut off or too large stores nothing', async () => {
  await putDirectly('f', 'kept', 'old')
  for (const [given, status] of [
    [{ 'content-range': 'bytes 0-2/9' }, 400],
    [{ 'x-expected-entity-length': 4 }, 400],
    [{ 'content-md5': 'AAAA' }, 400],
    [{ 'oc-checksum': 'SHA1:00' }, 400],
    [{ 'x-oc-mtime': 'soon' }, 400],
    [{ 'content-encoding': 'gzip' }, 415],
    [{ 'content-length': 65 * MiB }, 507],
  ])
    assert.equal(await dav.status('PUT', '/f/kept', given, 'new'), status, JSON.stringify(given))
  for (const given of [{ 'content-length': 9 }, { 'transfer-encoding': 'chunked' }]) {
    const cut = dav.begin('PUT', '/f/kept', { ...given, expect: '100-continue' }).on('error', () => {})
    await once(cut, 'continue')
    cut.write('new', () => cut.socket.end())
    await new Promise((resolve) => cut.on('close', resolve).on('response', (response) => response.resume()))
  }
  assert.equal(await dav.status('PUT', '/f/later', {}, 'x'), 201)
  assert.equal(await text('/f/kept'), 'old')
})

test('content that cannot be fetched is not reported as missing, and its move deletes nothing', async (t) => {
  await putDirectly('f', 'far', 'far')
  t.mock.method(peer.served, 'read', async function* () {
    yield await Promise.reject(new ExchangeError('NO_PROVIDERS', 'nobody has it'))
  })
  assert.equal(await dav.status('GET', '/f/far'), 503)
  assert.equal(await dav.status('MOVE', '/f/far', { destination: '/g/far' }), 503)
  assert.deepEqual([await dav.status('HEAD', '/f/far'), await dav.status('HEAD', '/g/far')], [200, 404])
})

test('a listing is streamed, and a move between folders takes all batches', async () => {
  await putDirectly('f', 'many/0', 'x')
  const { signal } = new AbortController()
  await peer.served.change(await peer.keys.byId(dav.key.id), 'f', { signal }, ({ state }) =>
    state.put(
      Array.from({ length: 300 }, (_, at) => ({ names: ['many', `d${at}`], item: { type: 'folder', mode: 0o755 } })),
    ),
  )
  assert.equal(await dav.status('MOVE', '/f/many', { destination: '/g/many' }), 201)
  const listed = await dav.send('PROPFIND', '/g/many', { depth: 1 })
  assert.deepEqual([listed.headers['transfer-encoding'], Object.keys(propertiesIn(listed)).length], ['chunked', 302])
  assert.equal(await dav.status('HEAD', '/f/many'), 404)
})

test('conditions and locks are checked again after an upload', async () => {
  const overtaken = async (path, headers, meanwhile) => {
    const slow = dav.begin('PUT', path, { ...headers, expect: '100-continue' })
    await once(slow, 'continue')
    await meanwhile()
    return (await answerOf(slow.end('slow'))).status
  }
  assert.equal(await overtaken('/f/race', { 'if-none-match': '*' }, () => putDirectly('f', 'race', 'fast')), 412)
  let token = ''
  const lock = async () => {
    token = (await dav.send('LOCK', '/f/race', {}, lockInfo)).headers['lock-token']
  }
  assert.equal(await overtaken('/f/race', {}, lock), 423)
  const other = await as('other')
  assert.equal(await dav.status('PUT', '/f/race', { ...other, if: `(${token})` }), 423)
  assert.equal(await dav.status('UNLOCK', '/f/race', { ...other, 'lock-token': token }), 403)
  assert.equal(await text('/f/race'), 'fast')
  assert.equal(await dav.status('DELETE', '/f/race', { if: `(${token})` }), 204)
  assert.equal(await dav.status('PUT', '/f/race'), 201)
})

test('names stay text, and are found in either Unicode form', async () => {
  const [odd, decomposed] = ['<b>&"\r\n%41 #?', 'e\u0301']
  await putDirectly('f', `names/o\u0308`, 'decomposed')
  for (const name of [odd, decomposed])
    assert.equal(await dav.status('PUT', `/f/names/${encodeURIComponent(name)}`, {}, name), 201)
  assert.deepEqual(
    [await text('/f/names/%C3%A9'), await text('/f/names/e%CC%81'), await text('/f/names/%C3%B6')],
    [decomposed, decomposed, 'decomposed'],
  )
  assert.deepEqual(
    Object.values(await list('/f/names'))
      .map((one) => one.displayname)
      .sort(),
    [odd, 'names', 'o\u0308', '\u00e9'],
  )
  assert.equal(await dav.status('PUT', `/f/${'x'.repeat(256)}`), 400)
})

test('nothing is put, copied or moved to an ignored path', async () => {
  await peer.folders.create('picky')
  await putDirectly('picky', '.potluckignore', '*.mov\ncache/\n')
  await putDirectly('picky', 'upload.part', 'film')
  await putDirectly('f', 'films/clip.mov', 'film')
  const move = (from, to) => dav.status('MOVE', from, { destination: to })

  assert.equal(await dav.status('PUT', '/picky/clip.mov', {}, 'film'), 400)
  assert.equal(await dav.status('MKCOL', '/picky/cache'), 400)
  assert.equal(await move('/picky/upload.part', '/picky/clip.mov'), 400)
  assert.equal(await move('/f/films', '/picky/films'), 400)
  assert.equal(await text('/f/films/clip.mov'), 'film')
})

test('a directory outlives its last entry', async () => {
  for (const [method, destination] of [
    ['DELETE', ''],
    ['MOVE', '/f/moved'],
    ['MOVE', '/g/moved'],
  ]) {
    await putDirectly('f', 'implicit/sub/last', 'x')
    assert.ok((await dav.status(method, '/f/implicit/sub', { destination })) < 300)
    assert.deepEqual(Object.keys(await list('/f/implicit')), ['/f/implicit/'])
    assert.equal(await dav.status('DELETE', '/f/implicit'), 204)
  }
})

test('dead properties follow COPY, MOVE and DELETE, also between folders', async () => {
  await putDirectly('f', 'tree/sub/file', 'content')
  await putDirectly('g', 'tree/replaced', 'x')
  assert.deepEqual(await patch('/f/tree/sub/file', '<z:color>red</z:color>'), { color: '' })
  assert.deepEqual(await patch('/f/tree/sub/file', '<z:color>blue</z:color><getetag/>'), { color: 424, getetag: 403 })
  assert.deepEqual(await patch('/f/tree/sub/file', `<z:color>${'x'.repeat(20_000)}</z:color>`), { color: 507 })
  assert.equal(await dav.status('MOVE', '/f/tree/sub', { destination: '/f/tree' }), 403)
  assert.equal(await dav.status('COPY', '/f/tree', { destination: '/f/copy' }), 201)
  assert.equal(await dav.status('MOVE', '/f/copy', { destination: `${dav.url}/f/again` }), 201)
  assert.equal(await dav.status('MOVE', '/f/again', { destination: '/g/tree' }), 204)
  const colorOf = async (directory) => (await list(`${directory}/sub`))[`${directory}/sub/file`].color
  assert.deepEqual(
    [await colorOf('/f/tree'), await colorOf('/g/tree'), await text('/g/tree/sub/file')],
    ['red', 'red', 'content'],
  )
  assert.equal(await dav.status('DELETE', '/f/tree'), 204)
  for (const path of ['/f/copy', '/f/again', '/f/tree', '/g/tree/replaced'])
    assert.equal(await dav.status('HEAD', path), 404)
  for (const name of ['tree', 'copy', 'again']) {
    await putDirectly('f', `${name}/sub/file`, 'new')
    assert.equal(await colorOf(`/f/${name}`), undefined)
  }
})

test('a move between folders leaves what was changed while it copied', async (t) => {
  for (const name of ['same', 'edited']) await putDirectly('f', `busy/${name}`, 'old')
  const ingest = peer.served.ingest.bind(peer.served)
  t.mock.method(peer.served, 'ingest', async (...given) => {
    await putDirectly('f', 'busy/edited', 'new')
    return await ingest(...given)
  })
  assert.equal(await dav.status('MOVE', '/f/busy', { destination: '/g/busy' }), 201)
  assert.deepEqual(Object.keys(await list('/f/busy')), ['/f/busy/', '/f/busy/edited'])
  assert.deepEqual([await text('/f/busy/edited'), await text('/g/busy/same')], ['new', 'old'])
})

test('what Windows and Finder ask for is answered, and reaches the disk', async () => {
  machine.write('disk/first', 'from the disk')
  await peer.folders.share(machine.at('disk'))
  await peer.wait({ folder: 'disk' })
  assert.equal(await dav.status('HEAD', '/disk/first'), 200)
  const time = 'Wed, 01 Jan 2020 00:00:00 GMT'
  await dav.send('PUT', '/disk/w', {}, 'from Windows')
  await patch(
    '/disk/w',
    `<w:Win32LastModifiedTime>${time}</w:Win32LastModifiedTime><w:Win32FileAttributes>20</w:Win32FileAttributes>`,
  )
  assert.partialDeepStrictEqual((await list('/disk/w', '0'))['/disk/w'], {
    getlastmodified: time,
    Win32FileAttributes: '20',
  })
  await peer.wait({ folder: 'disk' })
  assert.equal(String(machine.read('disk/w')), 'from Windows')
  const quota = '<propfind xmlns="DAV:"><prop><quota-available-bytes/><quota-used-bytes/></prop></propfind>'
  assert.equal((await list('/disk/', '0', quota))['/disk/']['quota-used-bytes'], '25')
  assert.ok(Number((await list('/', '0', quota))['/']['quota-available-bytes']) <= 64 * MiB)
  assert.equal(await dav.status('GET', '/disk/.metadata_never_index', { 'user-agent': 'WebDAVFS/3.0.0' }), 200)
  assert.equal(await dav.status('GET', '/disk/.metadata_never_index'), 404)
  assert.match((await dav.send('PROPFIND', '/disk/', { depth: 'infinity' })).text, /propfind-finite-depth/)
  assert.deepEqual(propertiesIn(await dav.send('PROPFIND', '/f/')), await list('/f/'))
  assert.equal(await dav.status('PROPFIND', '/disk/', { depth: 0 }, ' '.repeat(MiB)), 413)
})

test('removing a key breaks off its upload', async () => {
  const sending = dav.begin('PUT', '/f/late', { ...(await as('brief')), 'content-length': 6, expect: '100-continue' })
  await once(sending, 'continue')
  sending.write('abc')
  await Promise.all([once(sending, 'error'), peer.keys.remove('brief')])
  assert.equal(await dav.status('GET', '/f/late'), 404)
})
