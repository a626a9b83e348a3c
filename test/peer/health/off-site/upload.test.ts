// Links that receive files, through a real gateway: what arrives, what is refused, and what a sender cannot learn.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { statSync, symlinkSync } from 'node:fs'
import { request } from 'node:http'
import test, { after, before } from 'node:test'
import { times } from '../../../../src/core/times.ts'
import { openGateway } from '../../../../src/interfaces/gateway/server.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { openPeer } from '../../../../src/peer/operations/open.ts'
import { inboxLimits } from '../../../../src/peer/sharing/links/receiving.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { bytesOf, Cluster, eventually, MiB } from '../../../twins/cluster.ts'
import { cidOf } from '../../operations/files/content.ts'

const cluster = new Cluster()
const nas = cluster.create('nas')
const clock = new VirtualClock()
let gateway = null

async function start() {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  nas.peer = await openPeer({ home: new Home(nas.at('home')), online: true, doing: 'start', flags })
  const { reading, routing, links, thumbnails, opening } = nas.peer
  const port = gateway ? Number(new URL(gateway.address).port) : 0
  const listener = { host: '127.0.0.1', port, network: 'private', token: 'token' }
  gateway = await openGateway({ reading, routing, links, thumbnails, clock }, listener)
  opening.servedAt(gateway.address)
}

before(async () => {
  await start()
  nas.write('photos/inbox/Secret.jpg', 'mine')
  await nas.peer.folders.share(nas.at('photos'))
  await nas.peer.wait()
})
after(async () => {
  await gateway[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const linkTo = async (ref, options) => (await nas.peer.links.create(ref, { upload: true, ...options })).url
async function visit(url, { headers, ...options } = {}) {
  const response = await fetch(url, { redirect: 'manual', headers: { connection: 'close', ...headers }, ...options })
  return [response.status, await response.text()]
}
const put = (url, name, body, headers) => visit(`${url}/${name}`, { method: 'PUT', body, headers })
function post(url, files) {
  const body = new FormData()
  for (const [name, content] of files)
    name ? body.append('file', new Blob([content]), name) : body.append('note', content)
  return visit(url, { method: 'POST', body })
}
async function filesIn(directory) {
  await nas.peer.wait()
  return nas.readAll(directory)
}
/** A chunked upload that has begun. */
function begin(url, piece) {
  const sending = request(url, { method: 'PUT', agent: false }).on('error', () => {})
  sending.write(piece)
  return sending
}
const statusOf = async (sending) => (await once(sending, 'response'))[0].resume().statusCode

test('uploads never replace existing files, and the responses do not reveal them', async () => {
  const url = await linkTo('photos/inbox')
  const answers = [
    await put(url, 'new.jpg', 'a'),
    await put(url, 'secret.JPG', 'b'),
    await put(url, 'Secret.jpg', 'mine'),
  ]
  assert.deepEqual(answers, Array(3).fill([201, 'received 1 file\n']))
  assert.deepEqual(
    await post(url, [
      ['grün <b>.txt', 'c'],
      ['', 'hello'],
      ['empty', ''],
    ]),
    [201, 'received 2 files\n'],
  )
  const expected = { 'Secret.jpg': 'mine', 'new.jpg': 'a', 'secret (2).JPG': 'b', 'grün <b>.txt': 'c', empty: '' }
  assert.deepEqual(await filesIn('photos/inbox'), expected)
  const [info] = await Array.fromAsync(nas.peer.links.list())
  assert.deepEqual(info.upload, { maxSize: 1e9, size: 7, files: 5 })
  assert.equal(Math.round((Date.parse(info.expires) - Date.parse(info.made)) / 86_400_000), 7)
})

test('an upload link allows only uploads, and a download link accepts none', async () => {
  const url = await linkTo('photos/inbox', { name: '<i>party' })
  const before = await filesIn('photos')
  for (const path of ['/Secret.jpg', '/absent.jpg', '/?download', '/Secret.jpg?raw', '/?size=small'])
    assert.deepEqual(await visit(url + path), [403, 'this link only receives files, and shows nothing\n'])
  const [, page] = await visit(`${url}/`, { headers: { accept: 'text/html' } })
  assert.ok(page.includes('party') && !/<i>|Secret|photos/.test(page))
  assert.equal((await visit(`${url}/Secret.jpg`, { method: 'DELETE' }))[0], 405)
  assert.equal((await visit(url, { method: 'POST', body: 'text' }))[0], 400)
  for (const name of ['', '..%2fup', '%f']) assert.equal((await put(url, name, 'x'))[0], 400, name)
  for (const name of ['.potluckignore', '%ff', 'notes.db-wal', 'a%0Ab', 'a%5Cb', 'x%E2%80%AEgpj.exe', 'n'.repeat(256)])
    assert.equal((await put(url, name, 'x'))[0], 422, name)
  assert.equal((await post(url, [['../up', 'x']]))[0], 422)
  assert.equal(
    (
      await post(url, [
        ['', 'x'.repeat(MiB)],
        ['late', 'x'],
      ])
    )[0],
    400,
  )
  assert.equal((await put((await nas.peer.links.create('photos/inbox')).url, 'x', 'x'))[0], 405)
  assert.deepEqual(await filesIn('photos'), before)
})

test('uploads keep directories and times, and pass neither a file nor a symbolic link', async () => {
  nas.writeAll('photos', {
    'tree/Ann/a': 'mine',
    'tree/file': 'mine',
    'other/x': 'mine',
    '.potluckignore': '*.key\ntmp/',
  })
  symlinkSync('../other', nas.at('photos/tree/out'))
  await nas.peer.folders.scan('photos')
  const url = await linkTo('photos/tree')

  const paths = ['ann/a?mtime=1e12', 'file/b?mtime=1e18', 'file/c?mtime=-1e18', 'out/x', 'new/empty?directory']
  for (const path of [...paths, 'ann?directory', 'file?directory'])
    assert.deepEqual(await put(url, path, 'sent'), [201, 'received 1 file\n'], path)
  for (const path of ['.git/config', 'a/id.key', 'tmp/a', 'tmp?directory', `${'d/'.repeat(32)}x`])
    assert.equal((await put(url, path, 'x'))[0], 422, path)
  assert.equal((await put(url, 'x?mtime=noon', 'x'))[0], 400)

  assert.deepEqual(await filesIn('photos/other'), { x: 'mine' })
  const stat = (path) => statSync(nas.at('photos/tree', path))
  assert.deepEqual([nas.read('photos/tree/Ann/a'), nas.read('photos/tree/file')].map(String), ['mine', 'mine'])
  assert.deepEqual([stat('Ann/a (2)').mtimeMs, stat('file (2)/c').mtimeMs], [1e12, 0])
  assert.ok(stat('file (2)/b').mtimeMs <= Date.now())
  assert.ok(stat('out (2)/x').isFile() && stat('new/empty').isDirectory())
})

test('directories count once against the limit, whether or not they exist', async (t) => {
  t.mock.property(inboxLimits, 'filesMax', 4)
  for (const directory of ['Ann', 'absent']) {
    const url = await linkTo('photos/tree')
    const statuses = []
    for (const path of ['1', 'a/b/2', '2', '3', '4']) statuses.push((await put(url, `${directory}/${path}`, ''))[0])
    assert.deepEqual(statuses, [201, 413, 201, 201, 413])
  }
})

test('a download link says that it does not give a symbolic link', async () => {
  const { url } = await nas.peer.links.create('photos/tree')
  const [, page] = await visit(`${url}/`, { headers: { accept: 'text/html' } })
  assert.match(page, /<b>out<\/b><small>symbolic link, not shared/)
  assert.match(String(await visit(`${url}/out`)), /^404,This is a symbolic link/)
})

test('the size limit holds for uploads at the same time, and after a restart', async () => {
  const url = await linkTo('photos/small/one', { maxSize: 100 })
  assert.equal((await put(url, 'huge', bytesOf(4 * MiB, 1)))[0], 413)
  assert.equal((await put(url, 'first', 'x'.repeat(30)))[0], 201)
  const both = [begin(`${url}/a`, 'a'.repeat(40)), begin(`${url}/b`, 'b'.repeat(40))]
  const statuses = both.map(statusOf)
  assert.equal(await Promise.race(statuses), 413)
  for (const sending of both) sending.end()
  assert.deepEqual((await Promise.all(statuses)).sort(), [201, 413])
  await gateway[Symbol.asyncDispose]()
  await nas.stop()
  await start()
  assert.deepEqual(
    await post(url, [
      ['fits', 'x'.repeat(30)],
      ['over', 'x'],
    ]),
    [413, 'received 1 file, but not the rest: this link accepts 100 B in total, and the file does not fit\n'],
  )
  assert.equal(Object.values(await filesIn('photos/small/one')).join('').length, 100)
})

test('an upload may be slow, any other body may not, and one that is cut off leaves nothing', async () => {
  const url = await linkTo('photos/slow', { maxSize: 10 })
  const heard = async (url, method, headers) => {
    const sending = request(url, { method, agent: false, headers: { expect: '100-continue', ...headers } })
    await once(sending, 'continue')
    return sending
  }
  const slow = await heard(`${url}/slow`, 'PUT', { 'content-length': 6 })
  const cut = await heard(`${url}/cut`, 'PUT', { 'content-length': 4 })
  for (const sending of [slow, cut]) sending.write('abc')
  await eventually('the uploads have no time limit', () => clock.pendingTimers === 0)
  const dropped = once(await heard(url, 'POST', { 'content-length': 20 }), 'error')
  await clock.advance(10 * times.routingIdleMs)
  await dropped
  assert.equal(await statusOf(slow.end('def')), 201)
  assert.equal((await put(url, 'last', 'wxyz'))[0], 413)
  cut.on('error', () => {}).destroy()
  await eventually('the room is free again', async () => (await put(url, 'last', 'wxyz'))[0] === 201)
  assert.deepEqual(await filesIn('photos/slow'), { slow: 'abcdef', last: 'wxyz' })
})

/** Asks for the offset as the page of a link does, and sends the bytes from `offset` to `end` if those are given. */
async function piece(url, { sender, file = 'film', content, claimed = content }, offset, end) {
  const claim = { file, cid: await cidOf(claimed), size: claimed.length, mtime: 0, sender: sender.repeat(32) }
  const query = new URLSearchParams(offset === undefined ? claim : { ...claim, offset })
  const body = offset === undefined ? undefined : content.subarray(offset, end)
  return JSON.parse((await visit(`${url}/?piece&${query}`, { method: 'PUT', body }))[1])
}

test('a file that is sent again counts once, as long as the directory has it', async () => {
  const url = await linkTo('photos/twice', { maxSize: 70 })
  const again = async () => assert.equal((await put(url, 'a', 'a'.repeat(30)))[0], 201)
  const room = async () => /room for (\d+) B/.exec((await visit(url))[1])[1]
  await again()
  await again()
  assert.equal(await room(), '40')
  assert.deepEqual(Object.keys(await filesIn('photos/twice')), ['a'])

  await nas.peer.folders.deleteMany('photos', ['twice/a'])
  await nas.peer.wait()
  await again()
  assert.equal(await room(), '10')
  assert.deepEqual(Object.keys(await filesIn('photos/twice')), ['a'])
})

test('a sender resumes and repeats its own files, also after a restart, and learns of no others', async () => {
  const content = Buffer.from(bytesOf(3 * MiB, 7))
  const [ann, bob] = ['a', 'b'].map((sender) => ({ sender, content }))
  const url = await linkTo('photos/pieces', { maxSize: 7 * MiB })
  const unknown = { offset: 0, room: 7 * MiB }
  assert.deepEqual(await piece(url, ann), unknown)
  assert.equal((await piece(url, ann, 0, MiB)).offset, MiB)
  assert.deepEqual(await piece(url, bob), unknown)
  assert.equal((await piece(url, ann, 2 * MiB)).offset, MiB)
  assert.equal((await piece(url, ann, MiB, 2 * MiB)).offset, 2 * MiB)
  assert.deepEqual(await piece(url, ann, 2 * MiB), { offset: 3 * MiB, room: 4 * MiB })

  assert.deepEqual(await piece(url, bob), { offset: 0, room: 4 * MiB })
  assert.equal(
    (await piece(url, { ...bob, content: Buffer.alloc(3 * MiB), claimed: content }, 0)).error.code,
    'MISMATCH',
  )
  assert.deepEqual(await piece(url, bob, 0), { offset: 3 * MiB, room: MiB })

  await gateway[Symbol.asyncDispose]()
  await nas.stop()
  await start()
  assert.deepEqual(await piece(url, ann), { offset: 3 * MiB, room: MiB })
  assert.equal((await piece(url, { sender: 'c', content })).error.code, 'LINK_FULL')
  assert.equal((await piece(url, { sender: 'x', content })).error.code, 'REQUEST_INVALID')
  assert.deepEqual(Object.keys(await filesIn('photos/pieces')), ['film'])
})

test('unfinished uploads and received files together stay within the limit', async () => {
  const url = await linkTo('photos/unfinished', { maxSize: 5 * MiB })
  const keptMiB = () =>
    nas.peer.links.find(url.split('/').at(-1)).inbox.partials.map(({ sizeBytes }) => sizeBytes / MiB)
  for (const seed of [1, 2, 3, 4])
    await piece(url, { sender: 'a', content: Buffer.from(bytesOf(3 * MiB, seed)) }, 0, 2 * MiB)
  assert.deepEqual(keptMiB(), [2, 2])

  assert.equal((await put(url, 'whole', bytesOf(2 * MiB, 5)))[0], 201)
  assert.deepEqual(keptMiB(), [2])
})

test('a directory may be named like a journal unless its database is beside it, and a name may mark its direction', async () => {
  nas.write('photos/names/notes.db', 'mine')
  await nas.peer.folders.scan('photos')
  const url = await linkTo('photos/names')
  const hebrew = '\u05e9\u05dc\u05d5\u05dd\u200f.jpg'
  for (const path of ['travel-journal/a', 'food-journal?directory', 'notes.db-wal/a', encodeURIComponent(hebrew)])
    assert.equal((await put(url, path, 'x'))[0], 201, path)

  const paths = Object.keys(await filesIn('photos/names')).sort()
  assert.deepEqual(paths, ['notes (2).db-wal/a', 'notes.db', 'travel-journal/a', hebrew])
})

test('an upload link needs its password, and ends with `link rm` or with its folder', async () => {
  await nas.peer.folders.create('drop', { private: true })
  const [locked, open] = [await linkTo('drop', { password: 'sesame' }), await linkTo('drop')]
  assert.equal((await put(locked, 'a', 'a'))[0], 401)
  assert.equal((await put(locked, 'a', 'a', { authorization: `Basic ${btoa(':sesame')}` }))[0], 201)
  assert.equal((await nas.cat('drop/a')).toString(), 'a')
  await nas.peer.links.remove(locked)
  assert.equal((await put(locked, 'b', 'b'))[0], 404)
  await nas.peer.folders.remove('drop', { yes: true })
  await nas.peer.folders.create('drop')
  assert.equal((await put(open, 'b', 'b'))[0], 410)
  assert.match(String(await visit(`${open}/`, { headers: { accept: 'text/html' } })), /^404,.*This link does not work/s)
  const closed = (await Array.fromAsync(nas.peer.links.list())).filter(({ upload }) => upload?.closed)
  assert.deepEqual(
    closed.map(({ url }) => url),
    [open],
  )
})

test('a link is refused where it could receive nothing', async () => {
  const refused = (code, ref, options) => assert.rejects(linkTo(ref, options), { code }, ref)
  await refused('REF_NOT_FOUND', 'nowhere/inbox')
  await refused('TARGET_EXISTS', 'photos/inbox/Secret.jpg')
  await refused('NAME_INVALID', 'photos/../up')
  await refused('RULES_PROTECTED', 'photos/.potluckignore')
  for (const options of [{ maxSize: 0 }, { asItIsNow: true }, { upload: false, maxSize: 5 }])
    await refused('REQUEST_INVALID', 'photos', options)
})
