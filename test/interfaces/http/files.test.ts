// The file route on real peers: what a path and a CID can reach, ranges and caching, archives, and who is admitted.
import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { Sessions } from '../../../src/interfaces/http/sessions.ts'
import { bytesOf, clusterOf, MiB } from '../../twins/cluster.ts'

const cluster = await clusterOf([{ copies: 1 }, { copies: 1 }])
const [here, there] = cluster
const sessions = new Sessions(new Uint8Array(32), systemClock)
const page = { links: here.peer.page, sessions }
const server = await openApiServer(here.peer, { host: '127.0.0.1', port: 0, token: 'token', version: '1', page })
after(async () => {
  await server[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const get = (path, headers = {}, method = 'GET') =>
  fetch(`${server.address}/file/${path}`, { method, headers: { authorization: 'Bearer token', ...headers } })
const textAt = async (path) => (await get(path)).text()
const statusAt = async (path) => (await get(path)).status
const put = (folder, path, content, { peer } = here) =>
  peer.folders.put(folder, path, Readable.from([Buffer.from(content)]))
await here.peer.folders.create('notes')

test('a CID selects a version of its path, and nothing else', async () => {
  const [old, other] = [await put('notes', 'a/list.txt', 'bread'), await put('notes', 'a/other.txt', 'other')]
  await put('notes', 'a/list.txt', 'milk')
  const added = await here.peer.add(Readable.from([Buffer.from('in no folder')]))
  assert.equal(await textAt('notes/a/list.txt'), 'milk')
  assert.equal(await textAt(`notes/a/list.txt?cid=${old.cid}`), 'bread')
  for (const cid of [other.cid, added.cid, 'nonsense'])
    for (const path of ['a/list.txt', 'a', 'none', '']) assert.equal(await statusAt(`notes/${path}?cid=${cid}`), 404)
  await assert.rejects(Array.fromAsync(here.peer.folders.read('notes', 'a/list.txt', { cid: other.cid })), {
    code: 'FOLDER_PATH_UNKNOWN',
  })
  await here.peer.folders.delete('notes', 'a')
  assert.equal(await statusAt('notes/a/list.txt'), 404)
  assert.equal(await textAt(`notes/a/list.txt?cid=${old.cid}`), 'bread')
  await here.peer.folders.purge('notes', 'a/list.txt')
  assert.equal(await statusAt(`notes/a/list.txt?cid=${old.cid}`), 404)
})

test('ranges, validators and caching', async () => {
  const bytes = Buffer.from(bytesOf(3 * MiB, 1))
  const { cid } = await put('notes', 'film.mp4', bytes)
  const part = await get(`notes/film.mp4?cid=${cid}`, { range: `bytes=${MiB - 5}-${MiB + 4}` })
  assert.equal(part.status, 206)
  assert.equal(part.headers.get('content-range'), `bytes ${MiB - 5}-${MiB + 4}/${3 * MiB}`)
  assert.equal(part.headers.get('cache-control'), 'private, max-age=31536000, immutable')
  assert.deepEqual(Buffer.from(await part.arrayBuffer()), bytes.subarray(MiB - 5, MiB + 5))
  const { headers } = await get('notes/film.mp4', {}, 'HEAD')
  assert.deepEqual([headers.get('content-length'), headers.get('cache-control')], [`${3 * MiB}`, 'private, no-cache'])
  assert.equal((await get('notes/film.mp4', { 'if-none-match': headers.get('etag') })).status, 304)
  assert.equal((await get('notes/film.mp4', { range: `bytes=${3 * MiB}-` })).status, 416)
  const changed = await get('notes/film.mp4', { range: 'bytes=0-1', 'if-range': '"older"' })
  assert.ok(bytes.equals(Buffer.from(await changed.arrayBuffer())))
  await put('notes', 'empty.txt', '')
  assert.equal((await get('notes/empty.txt', { range: 'bytes=0-9' })).status, 200)
})

test('file names are inert, and active content is sandboxed or plain text', async () => {
  const name = '<b>ä 50% #?".txt'
  await put('notes', name, 'odd')
  const odd = await get(`notes/${encodeURIComponent(name)}?download=true`)
  assert.equal(await odd.text(), 'odd')
  assert.match(
    odd.headers.get('content-disposition'),
    /^attachment; filename="<b>_ 50% #\?_.txt"; filename\*=UTF-8''%3Cb/,
  )
  const found = {}
  for (const ending of ['html', 'svg', 'xml', 'xhtml', 'js', 'css', 'unknown', 'pdf', 'jpg']) {
    await put('notes', `x.${ending}`, '<html><script>alert(1)</script>')
    const { headers } = await get(`notes/x.${ending}`)
    assert.deepEqual(
      [headers.get('x-content-type-options'), headers.get('referrer-policy')],
      ['nosniff', 'no-referrer'],
    )
    if (!/^sandbox;/.test(headers.get('content-security-policy'))) found[ending] = headers.get('content-type')
    if (['js', 'css'].includes(ending)) assert.match(headers.get('content-type'), /^text\/plain/)
  }
  assert.deepEqual(found, { pdf: 'application/pdf', jpg: 'image/jpeg' })
  for (const path of ['', 'notes', 'notes/%ff', 'notes?format=tar']) assert.equal(await statusAt(path), 400, path)
  for (const path of ['none/x.js', 'notes/x.js/below', 'notes/..%2Fnotes/x.js'])
    assert.equal(await statusAt(path), 404, path)
})

test('archives of a directory and of a selection', async () => {
  for (const path of ['trip/a.txt', 'trip/b.txt', 'trip/day/c.txt']) await put('notes', path, '.')
  const namesIn = async (path) => [...new Set((await textAt(path)).match(/trip\/[\w/]*\.txt/g))].sort()
  assert.deepEqual(await namesIn('notes/trip?format=zip'), ['trip/a.txt', 'trip/b.txt', 'trip/day/c.txt'])
  assert.deepEqual(await namesIn('notes/trip?format=zip&only=day&only=b.txt'), ['trip/b.txt', 'trip/day/c.txt'])
  assert.match(await textAt('notes/trip/a.txt?format=zip'), /is a file, not a directory/)
  for (const only of ['none', '..', '../x.js'])
    assert.equal(await statusAt(`notes/trip?format=zip&only=a.txt&only=${only}`), 404)
})

test('private folders, folders that are not open here, links and conflict copies', async () => {
  await here.peer.folders.create('diary', { private: true })
  await put('diary', 'day.txt', 'dear diary')
  assert.equal(await textAt('diary/day.txt'), 'dear diary')
  assert.match(await textAt('diary?format=zip'), /dear diary/)

  for (const machine of [here, there]) {
    mkdirSync(machine.at('far'))
    writeFileSync(machine.at('far/both.txt'), machine === here ? 'from here' : 'from there')
  }
  symlinkSync('both.txt', there.at('far/link'))
  await there.peer.folders.share(there.at('far'))
  await there.peer.wait({ folder: 'far' })
  assert.equal(await textAt('far/both.txt'), 'from there')
  assert.match(await textAt('far?format=zip'), /from there/)
  assert.match(await textAt('far/link'), /symbolic link/)
  assert.equal((await Array.fromAsync(here.peer.folders.list())).find(({ name }) => name === 'far').files, null)

  await here.peer.folders.open('far', here.at('far'))
  const sides = async () =>
    (await Array.fromAsync(here.peer.folders.files('far'))).filter(({ type }) => type === 'file')
  await here.peer.wait({ folder: 'far' })
  const texts = (await sides()).map(({ name, cid }) => textAt(`far/${encodeURIComponent(name)}?cid=${cid}`))
  assert.deepEqual((await Promise.all(texts)).sort(), ['from here', 'from there'])
})

test('the file key needs its cookie, and opens no operation', async () => {
  await put('notes', 'key.txt', 'read')
  const [one, other] = [sessions.begin(), sessions.begin()]
  const [cookie, key] = [one.cookie.split(';')[0], one.pass.slice(0, 22)]
  const status = async (path, headers, method = 'GET') =>
    (await fetch(server.address + path, { method, headers })).status
  assert.equal(await status(`/file/notes/key.txt?key=${key}`, { cookie }), 200)
  assert.equal(await status(`/file/notes/key.txt?key=${key}`, {}), 401)
  for (const wrong of ['', key.slice(0, -1), other.pass.slice(0, 22)])
    assert.equal(await status(`/file/notes/key.txt?key=${wrong}`, { cookie }), 401)
  assert.equal(await status(`/api/v1/events?key=${key}&pass=${key}`, { cookie }), 401)
  assert.equal(await status(`/api/v1/machines?key=${key}`, { cookie, 'x-potluck-page': key }, 'POST'), 401)
  assert.equal(await status(`/file/notes/key.txt?key=${key}`, { cookie }, 'POST'), 401)
})
