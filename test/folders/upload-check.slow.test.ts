// An upload that would not reach the folder's directory is refused, on a member with the directory and on one without.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { systemClock } from '../../src/base/clock.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { openGateway } from '../../src/interfaces/gateway/server.ts'
import { client } from '../peer/buckets/buckets.ts'
import { clusterOf } from '../twins/cluster.ts'

const machines = await clusterOf([{}, {}])
after(() => machines[Symbol.asyncDispose]())
const [desk, server] = machines
desk.writeAll('photos', { '.potluckignore': '*.mov\n', 'raw/.potluckignore': '*.dng\n' })
await desk.peer.folders.share(desk.at('photos'))
await desk.peer.wait()
await server.peer.wait()

const bytes = Buffer.from('content')
const cid = `${Block.of(codecs.raw, bytes).cid}`
const refused = { code: 'NAME_INVALID' }
const ignoredPaths = ['clip.mov', 'raw/a.dng', '.stignore']
// The disks of other systems count characters.
const longPaths = process.platform === 'linux' ? ['\u0436'.repeat(148), `new/${'\u0436'.repeat(148)}/a`] : []

test('folder put and resumable uploads refuse ignored paths and long names', async () => {
  for (const { peer } of machines) {
    for (const file of [...ignoredPaths, ...longPaths]) {
      await assert.rejects(peer.folders.put('photos', file, Readable.from([bytes])), refused, file)
      await assert.rejects(peer.folders.uploadCheck('photos', file, cid, bytes.length), refused, file)

      await peer.folders.uploadWrite('photos', file, cid, bytes.length, 0, Readable.from([bytes]))
      const { results } = await peer.folders.uploadFinish('photos', [{ file, cid, size: bytes.length }])
      assert.equal(results[0].failed?.code, 'NAME_INVALID', file)
    }
  }

  await server.peer.folders.put('photos', 'a.dng', Readable.from([bytes]))
  await desk.peer.folders.put('photos', 'Thumbs.db', Readable.from([bytes]))
})

test('a bucket refuses such keys only if it has a directory', async () => {
  for (const machine of machines) await assert.rejects(client(machine, 'photos').put('clip.mov', bytes), refused)

  await server.peer.folders.create('backup')
  await server.peer.folders.put('backup', '.potluckignore', Readable.from([Buffer.from('*.mov')]))
  for (const key of [...ignoredPaths, ...longPaths]) await client(server, 'backup').put(key, bytes)
})

test('a link refuses them too, without naming its directory', async () => {
  const { reading, routing, links, thumbnails, opening } = desk.peer
  const listener = { host: '127.0.0.1', port: 0, network: 'private', token: 'token' }
  await using gateway = await openGateway({ reading, routing, links, thumbnails, clock: systemClock }, listener)
  opening.servedAt(gateway.address)
  const { url } = await links.create('photos/inbox', { upload: true })

  for (const path of ['clip.mov', ...longPaths]) {
    const response = await fetch(`${url}/${path}`, { method: 'PUT', body: bytes, headers: { connection: 'close' } })
    assert.equal(response.status, 422, path)
    assert.doesNotMatch(await response.text(), /inbox/)
  }
})

test('rules in another encoding stop uploads and links, but not reading, until they are replaced', async () => {
  const { folders, links, opening } = desk.peer
  opening.servedAt('http://localhost')
  const putRules = (encoding: BufferEncoding) =>
    folders.put('scans', '.potluckignore', Readable.from([Buffer.from('B\u00fcro', encoding)]))
  desk.writeAll('scans', { a: 'a' })
  await folders.share(desk.at('scans'))
  await desk.peer.wait()

  await putRules('latin1')
  const paused = { code: 'FOLDER_PAUSED', message: /'\.potluckignore' cannot be read: it is not in UTF-8/ }
  await assert.rejects(folders.put('scans', 'B\u00fcro', Readable.from([bytes])), paused)
  await assert.rejects(links.create('scans'), paused)
  assert.equal(await client(desk, 'scans').text('a'), 'a')

  await putRules('utf8')
  await assert.rejects(folders.put('scans', 'B\u00fcro', Readable.from([bytes])), refused)
  await folders.put('scans', 'b', Readable.from([bytes]))
})
