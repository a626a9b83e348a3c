// The library validates the content that it is given, and shares no buffers with its caller.
import assert from 'node:assert/strict'
import { createReadStream, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { contentFrom } from '../../../src/interfaces/library/bytes.ts'
import { chunks, link, temporary } from './peers.ts'

const encode = (words) => new TextEncoder().encode(words)

test('bytes, Blobs, streams and text are stored whole', async () => {
  await using peer = await temporary()
  await peer.folders.create('docs')
  const sources = [
    () => encode('hé'),
    () => encode('hé').buffer,
    () => new DataView(encode('-hé-').buffer, 1, 3),
    () => runInNewContext('new Uint8Array([104, 195, 169])'),
    () => new File(['h', 'é'], 'name'),
    () => Readable.from(['h', 'é']),
    () => Readable.from(['h', 'é']).on('data', () => {}),
    () => ReadableStream.from(['h', encode('é')]),
    () => chunks('', 'h', new Uint8Array(), encode('é').buffer),
  ]
  for (const source of sources) {
    assert.equal(await text(peer.cat((await peer.add(source())).cid)), 'hé', `${source}`)
    assert.equal((await peer.folders.put('docs', 'note', source())).size, 3, `${source}`)
  }
  await peer.folders.put('docs', 'note', import.meta.filename)
  assert.equal(await text(peer.folders.read('docs', 'note')), import.meta.filename)
})

test('text gives the same bytes wherever it is cut', async () => {
  const units = fc.array(fc.array(fc.constantFrom('a', 'é', '\ud83d', '\ude00')).map((some) => some.join('')))
  await fc.assert(
    fc.property(units, async (pieces) => {
      const bytes = await Array.fromAsync(contentFrom(chunks(...pieces), 'it', new AbortController().signal))
      assert.deepEqual(Buffer.concat(bytes), Buffer.from(pieces.join('')))
    }),
  )
})

test('a source that is wrong, broken or used up leaves the file as it was', async () => {
  await using peer = await temporary()
  await peer.folders.create('docs')
  const used = [
    new Blob(['kept']).stream().values(),
    chunks('kept'),
    Readable.from(['kept']),
    ReadableStream.from(['kept']),
  ]
  for (const source of used) await peer.folders.put('docs', 'note', source)
  const [drained, detached] = [Readable.from(['x']), encode('x')]
  await text(drained)
  await assert.rejects(peer.add(''), { code: 'REQUEST_INVALID' })
  detached.buffer.transfer()
  for (const source of [...used, drained, detached, chunks('a', 1), chunks(undefined, 'a'), chunks({}), [], null])
    await assert.rejects(peer.folders.put('docs', 'note', source), { code: 'REQUEST_INVALID' })
  await assert.rejects(peer.folders.put('docs', 'note', createReadStream('/no/such/file')), { code: 'ENOENT' })
  assert.equal(await text(peer.folders.read('docs', 'note')), 'kept')
})

test('a caller may reuse what it has passed, and change or transfer what it gets', async () => {
  await using peer = await temporary()
  const reused = encode('small')
  const adding = peer.add(reused)
  reused.fill(0)
  const added = await adding
  await peer.folders.create('docs')
  await peer.folders.put('docs', 'note', 'small')
  const car = await buffer(peer.exportCar(added.cid))
  const reads = [peer.cat(added.cid), peer.exportCar(added.cid), peer.blockstore.get(link(added))]
  for (const read of [...reads, peer.folders.read('docs', 'note'), peer.folders.zip('docs')])
    for await (const chunk of read) assert.equal(chunk.byteLength, chunk.fill(0).buffer.transfer().byteLength)
  assert.equal(await text(peer.cat(added.cid)), 'small')

  async function* throughOneBuffer() {
    const one = new Uint8Array(1)
    for (const byte of car) yield one.fill(byte)
  }
  assert.equal((await peer.importCar(throughOneBuffer()))[0].cid, added.cid)
  ;(await peer.config()).listen.length = 0
  assert.notDeepEqual((await peer.config()).listen, [])
})

test('a directory from memory has the CID that it has on a disk, and one pin', async (t) => {
  await using peer = await temporary()
  const directory = mkdtempSync(join(tmpdir(), 'potluck-entries-'))
  t.after(() => rmSync(directory, { recursive: true }))
  assert.equal((await peer.addAll([], { pin: false })).cid, (await peer.add(directory, { onlyHash: true })).cid)
  const files = { 'b/large': 'x'.repeat(1_100_000), '.hidden': '', a: directory, 'b/c/é': 'deep' }
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), content)
  }
  mkdirSync(join(directory, 'empty'))
  const entries = [...Object.entries(files).map(([path, content]) => ({ path, content })), { path: 'empty/' }]
  for (const profile of ['unixfs-v0-2015', 'unixfs-v1-2025']) {
    const fromDisk = await peer.add(directory, { profile, hidden: true, onlyHash: true })
    assert.deepEqual(await peer.addAll(entries, { profile, onlyHash: true }), { ...fromDisk, path: '-' })
  }
  const { cid } = await peer.addAll(chunks(...entries))
  const globbed = [...Object.entries(files), ['b'], ['empty'], ['b/c']].map(([path, content]) => ({
    path: `/${path}`,
    content,
    mode: undefined,
  }))
  for (const order of [globbed, globbed.toReversed()]) assert.equal((await peer.addAll(order)).cid, cid)
  await assert.rejects(peer.addAll([{ path: '/a', contents: 'misspelled' }]), { code: 'REQUEST_INVALID' })
  for (const path of ['a', 'a/below', 'b', '../up', 'x//y', '', '\ud800'])
    await assert.rejects(peer.addAll([...entries, { path, content: '' }]), { code: 'NAME_INVALID' }, path)
  await assert.rejects(peer.addAll([{ path: 'a', contents: 'misspelled' }]), { code: 'REQUEST_INVALID' })
  await assert.rejects(peer.addAll([{}, { content: createReadStream('/no/such/file') }]), { code: 'REQUEST_INVALID' })
  const late = [...entries, { path: 'late', content: createReadStream('/no/such/file') }]
  await assert.rejects(peer.addAll(late), { code: 'ENOENT' })
  assert.deepEqual(await Array.fromAsync(peer.pinList(), (pin) => pin.cid), [cid])
})
