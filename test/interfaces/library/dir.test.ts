// `dir.edit` and `dir.put` on real peers. test/content/files/tree-edit.test.ts covers the edits themselves.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { directoryBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { chunks, invited, link, storeOf, temporary } from './peers.ts'

const entriesOf = (files) => Object.entries(files).map(([path, content]) => ({ path, content }))
const cidOf = async (peer, files, options) => (await peer.addAll(entriesOf(files), { ...options, onlyHash: true })).cid
const pinsOf = async (peer) => (await Array.fromAsync(peer.pinList())).map(({ cid }) => cid).sort()
const site = { 'index.html': 'home', 'docs/a': 'a', 'docs/b': 'b' }

for (const [profile, network] of [
  ['unixfs-v1-2025', 'private'],
  ['unixfs-v0-2015', 'open'],
])
  test(`every kind of change and of content gives a fresh add's CID, with ${profile} in the ${network} network`, async () => {
    await using peer = await temporary({ network })
    const large = Buffer.alloc(2_500_000, 'large')
    await peer.addAll(entriesOf({ ...site, large }), { profile, label: 'site' })
    const logo = await peer.add(Buffer.from('logo'), { profile, pin: false })

    const { cid } = await peer.dir.edit('site', [
      { put: 'index.html', content: 'new home' },
      { put: '/new/bytes', content: new Uint8Array([1]) },
      { put: 'new/blob', content: new Blob(['blob']) },
      { put: 'new/stream', content: Readable.from([large]) },
      { link: 'logo', target: link(logo) },
      { link: 'copy', target: 'site/docs' },
      { delete: 'copy/a' },
      { link: 'large-copy', target: 'site/large' },
      { move: 'docs/', to: 'old/docs' },
      { makeDirectory: 'empty/' },
    ])

    const expected = {
      ...{ 'index.html': 'new home', 'new/bytes': '\x01', 'new/blob': 'blob', 'new/stream': large, logo: 'logo' },
      ...{ 'copy/b': 'b', large, 'large-copy': large, 'old/docs/a': 'a', 'old/docs/b': 'b', 'empty/': undefined },
    }
    assert.equal(cid, await cidOf(peer, expected, { profile }))
    assert.ok((await pinsOf(peer)).includes(cid))

    const inner = await peer.dir.edit(`${cid}/old`, [{ delete: 'docs/a' }])
    assert.equal(inner.cid, await cidOf(peer, { 'docs/b': 'b' }, { profile }))
  })

test('a wrong change names what is wrong, and nothing is pinned', async () => {
  await using peer = await temporary()
  const { cid } = await peer.addAll(entriesOf(site))
  const node = await peer.dag.put({}, { pin: false })

  const wrong = [
    [{ delete: '../x' }, 'NAME_INVALID', /changes\[1\]\.delete.*another directory/],
    [{ delete: '' }, 'NAME_INVALID', /not the directory itself/],
    [{ delete: '/' }, 'NAME_INVALID', /not the directory itself/],
    [{ makeDirectory: 'a//b' }, 'NAME_INVALID', /empty/],
    [{ makeDirectory: 'x'.repeat(256) }, 'NAME_INVALID', /more than 255/],
    [{ makeDirectory: 'x/'.repeat(513) }, 'TOO_DEEP', /512/],
    [{ move: 'index.html', to: 'docs/' }, 'NAME_INVALID', /changes\[1\]\.to must end with/],
    [{ move: 'docs', to: 'docs/inner' }, 'NAME_INVALID', /into itself/],
    [{ move: 'docs/a', to: 'docs/b' }, 'TARGET_EXISTS', /'docs\/b' exists/],
    [{ put: 'docs', content: '' }, 'TARGET_EXISTS', /'docs' is a directory/],
    [{ put: 'index.html/x', content: '' }, 'NOT_DIRECTORY', /through 'index.html'/],
    [{ delete: 'docs/c' }, 'PATH_NOT_FOUND', /'docs\/c'/],
    [{ link: 'x', target: node.cid }, 'NOT_FILE', /neither/],
    [{ link: 'x', target: 'nothing' }, 'REF_NOT_FOUND', /'nothing'/],
    [{ link: 'x', target: 1 }, 'REQUEST_INVALID', /changes\[1\]\.target/],
    [{ put: 'x' }, 'REQUEST_INVALID', /needs 'content'/],
    [{ put: 'x', base64: 'a?b=' }, 'REQUEST_INVALID', /Base64/],
    [{ delete: 'docs', to: 'x' }, 'REQUEST_INVALID', /'to'/],
    [{ delete: 'docs', makeDirectory: 'x' }, 'REQUEST_INVALID', /exactly one/],
    [{ remove: 'docs' }, 'REQUEST_INVALID', /exactly one/],
  ]
  for (const [change, code, message] of wrong)
    await assert.rejects(peer.dir.edit(cid, [{ put: 'fine', content: 'fine' }, change]), { code, message })

  await assert.rejects(peer.dir.edit(`${cid}/index.html`, []), { code: 'NOT_DIRECTORY' })
  await assert.rejects(peer.dir.edit(cid, Array(100_001).fill({ delete: 'x' })), /at most 100000/)
  assert.deepEqual(await pinsOf(peer), [cid])
})

test('over HTTP, content is text, Base64, the body or a local path', async (t) => {
  await using peer = await temporary({ api: '127.0.0.1:0' })
  const client = remotePeer(await partsOf(peer).local.rpc.deps.home.readApi())
  const source = mkdtempSync(join(tmpdir(), 'potluck-dir-'))
  t.after(() => rmSync(source, { recursive: true }))
  mkdirSync(join(source, 'inner'))
  for (const name of ['inner/file', '.hidden']) writeFileSync(join(source, name), name)

  const first = await client.dir.edit((await peer.addAll([])).cid, [
    { put: 'text', content: 'é' },
    { put: 'bytes', base64: '/wA=' },
  ])
  const second = await client.dir.put(first.cid, chunks(Buffer.from('body')), 'a/body')
  const third = await client.dir.put(second.cid, source, 'a/source')

  const expected = { text: 'é', bytes: Uint8Array.of(255, 0), 'a/body': 'body', 'a/source/inner/file': 'inner/file' }
  assert.equal(third.cid, await cidOf(peer, expected))
  assert.match(third.note, /1 hidden entry/)
})

test('private content is neither edited nor linked, also not through a stored directory', async () => {
  await using peer = await temporary()
  const { cid } = await peer.addAll(entriesOf(site))
  await peer.folders.create('diary', { private: true })
  await peer.folders.put('diary', 'days/monday', 'dear diary')
  const [file, days] = [await peer.stat('diary/days/monday'), await peer.stat('diary/days')]
  const refused = { code: 'REQUEST_INVALID', message: /private folder/ }

  for (const target of ['diary', 'diary/days/monday', file.cid])
    await assert.rejects(peer.dir.edit(cid, [{ link: 'x', target }]), refused)
  for (const ref of ['diary', 'diary/days']) await assert.rejects(peer.dir.edit(ref, [{ makeDirectory: 'x' }]), refused)

  const links = Object.entries({ days, file }).map(([name, entry]) => ({ name, cid: link(entry), tsize: 1 }))
  const stored = directoryBlock(unixfsV1, links)
  await peer.blockstore.put(stored.cid, stored.bytes)
  await assert.rejects(peer.dir.edit(stored.cid, [{ delete: 'days' }]), refused)
  await assert.rejects(peer.dir.edit(cid, [{ link: 'x', target: `${stored.cid}/file` }]), refused)
  assert.deepEqual(await pinsOf(peer), [cid])
})

test('a tree on another member is fetched without what the edit deletes', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const { cid } = await first.addAll(entriesOf(site), { pin: false })
  const other = await first.add(Buffer.from('other'), { pin: false })
  const deleted = await first.stat(`${cid}/docs/a`)

  const edited = await second.dir.edit(cid, [{ delete: 'docs/a' }, { link: 'other', target: other.cid }])

  assert.equal((await second.stat(edited.cid, { offline: true })).local, true)
  assert.equal(await second.blockstore.has(link(deleted)), false)
})

test('a collection at each step loses nothing, although the original and the target lose their pins', async (t) => {
  await using peer = await temporary({ network: 'open' })
  const { cid } = await peer.addAll(entriesOf(site))
  const target = await peer.addAll(entriesOf({ 'inner/file': 'target' }))
  // A lease also protects what was stored since the last collection.
  await peer.gc()

  // Collect before each write and flush of the edit, and before its pin.
  const { readable, store } = partsOf(peer).local.rpc.deps
  let collections = 0
  const collecting = (owner, name) => {
    const method = owner[name].bind(owner)
    t.mock.method(owner, name, async (...given) => {
      collections++
      await peer.gc()
      return await method(...given)
    })
  }
  const writerOf = readable.writer.bind(readable)
  t.mock.method(readable, 'writer', (lease) => {
    const writer = writerOf(lease)
    for (const name of ['put', 'flush']) collecting(writer, name)
    return writer
  })
  collecting(store.pins, 'add')

  async function* unpinning(pinned) {
    await peer.pinRemove(pinned)
    yield `after ${pinned}`
  }
  const edited = await peer.dir.edit(cid, [
    { put: 'first', content: unpinning(cid) },
    { link: 'target', target: target.cid },
    { put: 'docs/second', content: unpinning(target.cid) },
    { delete: 'docs/a' },
  ])
  t.mock.restoreAll()

  assert.ok(collections >= 7, `${collections} collections`)
  assert.deepEqual((await peer.gc()).incomplete, [])
  assert.equal((await peer.stat(edited.cid, { offline: true })).local, true)
  assert.equal(await text(peer.cat(`${edited.cid}/target/inner/file`)), 'target')
  assert.equal(await peer.blockstore.has(link({ cid })), false)
})

for (const profile of ['unixfs-v1-2025', 'unixfs-v0-2015'])
  test(`after the first edit, editing and pinning read only the changed path, with ${profile}`, async (t) => {
    await using peer = await temporary({ network: 'open' })
    const pathOf = (at) => `${Math.floor(at / 400)}/${Math.floor(at / 20)}/${at}`
    // With CIDv0, there are more nodes than a walk remembers.
    const entries = Array.from({ length: 12_000 }, (_, at) => ({ path: pathOf(at), content: `${at}` }))
    let { cid } = await peer.addAll(entries, { profile })
    const get = t.mock.method(storeOf(peer), 'get')

    const reads = []
    for (const at of [0, 11_999, 5_000, 8_000]) {
      get.mock.resetCalls()
      cid = (await peer.dir.edit(cid, [{ put: pathOf(at), content: 'new' }], { maxSize: 1e9 })).cid
      reads.push(get.mock.callCount())
    }
    assert.ok(Math.max(...reads.slice(1)) < 80, `${reads}`)
  })

test('a folder is not edited by CID, and its status is that of the folder', async () => {
  await using peer = await temporary()
  await peer.folders.create('notes')
  await peer.folders.put('notes', 'days/monday', 'to do')

  for (const ref of ['notes', 'notes/days']) {
    await assert.rejects(peer.dir.edit(ref, [{ makeDirectory: 'x' }]), {
      code: 'REQUEST_INVALID',
      message: /unchanged/,
    })
    assert.partialDeepStrictEqual(await peer.status(ref), { folder: { name: 'notes', files: 1 } })
  }
  assert.deepEqual(await pinsOf(peer), [])
})
