// Resumable uploads through the library of a real peer.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import test from 'node:test'
import { systemClock } from '../../../../src/base/clock.ts'
import { uploadFile } from '../../../../src/cli/upload.ts'
import { reserves } from '../../../../src/core/reserves.ts'
import { uploadLimits } from '../../../../src/peer/buckets/uploads.ts'
import { Cluster } from '../../../twins/cluster.ts'
import { cidOf, MiB, namesIn, noise, streamOf, upload } from './content.ts'

test('an upload survives a broken stream, a restart and a collection, and has the CID of a shared file', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('nas')
  const video = noise(10 * MiB + 5)
  mkdirSync(machine.at('photos/disk'), { recursive: true })
  await machine.peer.folders.share(machine.at('photos'))
  const claim = ['photos', 'video.mov', await cidOf(video), video.length]
  const broken = streamOf(video.subarray(0, 9.5 * MiB), new Error('cut'))
  await assert.rejects(machine.peer.folders.uploadWrite(...claim, 0, broken), /cut/)
  await machine.stop()
  await machine.start()
  await machine.peer.gc()
  const { folders } = machine.peer
  assert.deepEqual(await folders.uploadCheck(...claim), { offset: 9 * MiB })
  assert.deepEqual(await folders.uploadWrite(...claim, 0, streamOf(video)), { offset: 9 * MiB }, 'a stale request')
  const early = await folders.uploadFinish('photos', [{ file: 'video.mov', cid: claim[2], size: video.length }])
  assert.equal(early.results[0].failed.code, 'UPLOAD_UNKNOWN')
  assert.ok(!(await namesIn(folders, 'photos')).includes('video.mov'))

  writeFileSync(machine.at('photos/disk/video.mov'), video)
  const source = { name: 'photos', file: 'video.mov', source: machine.at('photos/disk/video.mov') }
  const first = await uploadFile(folders, source, { replace: false })
  assert.deepEqual([first.outcome, first.sent], ['added', MiB + 5])
  const second = await uploadFile(folders, source, { replace: false })
  assert.deepEqual([second.outcome, second.sent], ['skipped', 0])
  await folders.scan('photos')
  assert.equal((await folders.browse('photos', 'disk')).entries[0].cid, first.cid)
  await machine.peer.gc()
  assert.ok(Buffer.concat(await Array.fromAsync(folders.read('photos', 'video.mov'))).equals(video))
  assert.deepEqual(await folders.uploadCancel(...claim), { bytes: 0 }, 'the parts are gone')
})

test('duplicates are detected by content, and a claimed CID gives no access to other content', async () => {
  await using machines = new Cluster()
  const { peer } = await machines.start('nas')
  const { folders } = peer
  await folders.create('other')
  await folders.create('photos', { private: true })
  await folders.put('other', 'secret', streamOf('secret'))
  const send = (file, content, options) => upload(folders, 'photos', file, content, options)
  assert.deepEqual(await send('image.jpg', 'one'), ['added', 'image.jpg', 3])
  assert.deepEqual(await send('image.jpg', 'two'), ['renamed', 'image (2).jpg', 3])
  assert.deepEqual(await send('image.jpg', 'two'), ['skipped', 'image (2).jpg', 0])
  assert.deepEqual(await send('temp.jpg', 'two', { anyName: true }), ['skipped', 'image (2).jpg', 0])
  assert.deepEqual(await send('copy.txt', 'two'), ['added', 'copy.txt', 0])
  assert.deepEqual(await send('image.jpg', 'two', { replace: true }), ['replaced', 'image.jpg', 0])
  assert.deepEqual(await send('a/empty', ''), ['added', 'a/empty', 0])
  assert.deepEqual(await send('a', 'one'), ['renamed', 'a (2)', 3])
  await assert.rejects(send('image.jpg/below', 'x'), { code: 'TARGET_EXISTS' })
  await assert.rejects(send('../x', 'x'), { code: 'NAME_INVALID' })

  const [file, cid] = ['stolen', await cidOf('secret')]
  const finish = async (size) => (await folders.uploadFinish('photos', [{ file, cid, size }])).results[0].failed?.code
  for (const name of ['photos', 'other']) assert.equal((await folders.uploadCheck(name, 'b/x', cid, 6)).offset, 0)
  assert.deepEqual([await finish(6), await finish(0)], ['UPLOAD_UNKNOWN', 'MISMATCH'])
  await assert.rejects(
    folders.uploadWrite('photos', file, cid, 6, 0, streamOf('too long')),
    /longer than its declared size/,
  )
  await folders.uploadWrite('photos', file, cid, 6, 0, streamOf('forged'))
  assert.equal((await folders.uploadCheck('other', 'b/x', cid, 6)).offset, 0)
  assert.deepEqual([await finish(6), await finish(6)], ['MISMATCH', 'UPLOAD_UNKNOWN'])
  assert.ok(!(await namesIn(folders, 'photos')).includes(file))
  await assert.rejects(folders.uploadCheck('photos', file, 'nonsense', 6), { code: 'REQUEST_INVALID' })
  await assert.rejects(folders.uploadCheck('photos', file, cid, 2 ** 50), /at most/)
})

test('a full disk and a paused or one-way folder refuse an upload; what has arrived is kept for a day', async (t) => {
  await using machines = new Cluster()
  const machine = await machines.start('nas')
  const { folders, served } = machine.peer
  mkdirSync(machine.at('photos'))
  await folders.share(machine.at('photos'))
  const video = noise(2 * MiB)
  await folders.uploadWrite('photos', 'v', await cidOf(video), 2 * MiB, 0, streamOf(video.subarray(0, MiB + 7)))
  const full = t.mock.method(served, 'diskSpace', async () => ({ freeBytes: MiB, totalBytes: 1e12 }))
  await assert.rejects(upload(folders, 'photos', 'v', video), { code: 'UPLOADS_FULL' })
  // Enough for the rest in the store, but not for the file in the directory too.
  full.mock.mockImplementation(async () => ({ freeBytes: reserves.content.bytesMax + 2 * MiB, totalBytes: 1e12 }))
  await assert.rejects(upload(folders, 'photos', 'v', video), { code: 'UPLOADS_FULL' })
  full.mock.restore()
  await folders.pause('photos')
  await assert.rejects(upload(folders, 'photos', 'v', video), { code: 'FOLDER_PAUSED' })
  assert.match((await folders.browse('photos', '')).readOnly, /paused/)
  await folders.resume('photos')
  assert.deepEqual(await upload(folders, 'photos', 'v', video), ['added', 'v', MiB])

  const claim = ['photos', 'w', await cidOf('w'), 1]
  await folders.uploadWrite(...claim, 0, streamOf('w'))
  for (const [idleMs, offset] of [
    [uploadLimits.idleMs / 2, 1],
    [2 * uploadLimits.idleMs, 0],
  ]) {
    const later = systemClock.nowMs() + idleMs
    const clock = t.mock.method(systemClock, 'nowMs', () => later)
    await machine.peer.uploads.step(t.signal)
    clock.mock.restore()
    assert.deepEqual(await folders.uploadCheck(...claim), { offset })
  }
  mkdirSync(machine.at('mirror'))
  await folders.share(machine.at('mirror'), { mode: 'receive' })
  await assert.rejects(upload(folders, 'mirror', 'v', 'v'), { code: 'ROLE_REFUSED', message: /receive-only/ })
})

for (const isPrivate of [false, true])
  test(`an upload is skipped only while its content can be read${isPrivate ? ', in a private folder' : ''}`, async () => {
    await using machines = new Cluster()
    const holder = await machines.start('holder', { copies: 1 })
    const other = await machines.invite(holder, 'other', {}, { copies: 1 })
    const photo = noise(2 * MiB + 1)
    mkdirSync(holder.at('photos'))
    writeFileSync(holder.at('photos/x.jpg'), photo)
    await holder.peer.folders.share(holder.at('photos'), { private: isPrivate })
    if (isPrivate) await holder.peer.folders.grant('photos', 'other')
    await holder.peer.wait({ folder: 'photos' })
    const { folders } = other.peer
    const claim = { file: 'x.jpg', cid: await cidOf(photo), size: photo.length }
    const check = () => folders.uploadCheck('photos', claim.file, claim.cid, claim.size).catch(() => ({}))
    assert.equal((await check()).offset, claim.size)
    assert.deepEqual(await upload(folders, 'photos', 'x.jpg', photo), ['skipped', 'x.jpg', 0])
    await holder.stop()
    assert.deepEqual(await check(), { offset: 0 })
    const { results } = await folders.uploadFinish('photos', [claim, { ...claim, file: 'copy.jpg' }])
    assert.deepEqual(
      results.map(({ failed }) => failed?.code),
      ['UPLOAD_UNKNOWN', 'UPLOAD_UNKNOWN'],
    )
    assert.deepEqual(await upload(folders, 'photos', 'x.jpg', photo), ['skipped', 'x.jpg', photo.length])
    await other.stop()
    await other.start()
    await other.peer.gc()
    const read = other.peer.folders.read('photos', 'x.jpg', { cid: claim.cid, signal: AbortSignal.timeout(20_000) })
    assert.ok(Buffer.concat(await Array.fromAsync(read)).equals(photo))
  })
