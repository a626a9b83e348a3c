// Folders as groups, with real peers: proofs, repair, spreading, lean machines and purging.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { bytesOf, clusterOf, digest, eventually, MiB, proven, says, sees, settle } from '../../twins/cluster.ts'

test('a machine with the folder open gets back an earlier version whose blocks it has lost', async () => {
  await using machines = await clusterOf([{}, {}])
  const [anna, ben] = machines
  const [first, second] = [bytesOf(3 * MiB, 1), bytesOf(3 * MiB, 2)]
  anna.write('photos/a.jpg', first)
  await anna.peer.folders.share(anna.at('photos'))
  await ben.peer.folders.open('photos', ben.at('photos'))
  await settle(machines)
  await proven(ben, 'photos', 2, 1)
  const { cid } = (await Array.fromAsync(ben.peer.folders.files('photos', '')))[0]
  anna.write('photos/a.jpg', second)
  await eventually('the edit arrives', () => readFileSync(ben.at('photos/a.jpg')).equals(second))
  await proven(ben, 'photos', 2)
  assert.match((await ben.peer.status()).safety.message, /safe on 2 machines/)
  for (const path of ben.blockFiles()) rmSync(path, { force: true })
  await ben.peer.verify()
  await eventually('the blocks are back', () => ben.blockBytes() >= 6 * MiB)
  await proven(ben, 'photos', 2)
  await anna.stop()
  assert.equal(digest(await ben.cat(cid)), digest(first))
  await sees(ben, 1)
  await says(ben, /safe on 2 machines/)
  ben.write('photos/new.txt', 'new')
  await says(ben, /new content in photos is on this machine alone/)
})

test('a lean folder larger than every member is spread, and its own files never count as a copy', async () => {
  const small = { capacity: 20 * MiB, copies: 2 }
  // The laptop gives no space, so it owns no records, and stopping it and one holder loses one copy of everything.
  await using machines = await clusterOf([{ capacity: 0, copies: 2 }, small, small, small, small])
  const [laptop, ...holders] = machines
  for (let at = 1; at <= 14; at++) laptop.write(`films/${at}.mov`, bytesOf(2 * MiB, at))
  await laptop.peer.folders.share(laptop.at('films'), { lean: true })
  const { replication } = await proven(laptop, 'films', 2, 14)
  assert.deepEqual([replication.state, replication.copies, replication.holders], ['safe', 2, []])
  assert.equal(laptop.blockBytes(), 0)
  await laptop.stop()
  await holders[0].stop()
  await sees(holders[1], 3)
  for (const at of [1, 7, 14])
    assert.equal(digest(await holders[1].cat(`films/${at}.mov`)), digest(bytesOf(2 * MiB, at)))
})

test('a purged version leaves a member that only holds the folder', async () => {
  await using machines = await clusterOf([{}, {}])
  const [anna, holder] = machines
  anna.write('notes/secret', bytesOf(2 * MiB, 1))
  anna.write('notes/kept', bytesOf(MiB, 2))
  await anna.peer.folders.share(anna.at('notes'))
  await proven(anna, 'notes', 2, 2)
  assert.equal(holder.blockBytes(), 3 * MiB)
  rmSync(anna.at('notes/secret'))
  await proven(anna, 'notes', 2, 1)
  await anna.peer.folders.purge('notes', 'secret')
  await eventually('the holder has released it', async () => {
    await holder.peer.gc()
    return holder.blockBytes() === MiB
  })
  await proven(anna, 'notes', 2, 1)
})

test('two lean machines store the folder once each, and say that it has no proven copy', async () => {
  await using machines = await clusterOf([{}, {}])
  const [anna, ben] = machines
  for (let at = 1; at <= 10; at++) anna.write(`films/${at}.mov`, bytesOf(4 * MiB, at))
  await anna.peer.folders.share(anna.at('films'), { lean: true })
  await ben.peer.folders.open('films', ben.at('films'), { lean: true })
  await settle(machines)
  const { state, files, replication } = await ben.folder('films')
  assert.deepEqual([state, files, replication.cause], ['in step', 10, 'members'])
  assert.deepEqual(
    machines.map((machine) => machine.blockBytes()),
    [0, 0],
  )
  assert.match((await ben.peer.status()).safety.message, /films has no proven copy/)
})

test('writes without a directory leave the writer once others have proven them', async () => {
  await using machines = await clusterOf([{ capacity: 0 }, {}, {}])
  const [phone, ...holders] = machines
  await phone.peer.folders.create('inbox')
  for (let at = 1; at <= 3; at++)
    await phone.peer.folders.put('inbox', `${at}.mov`, Readable.from([bytesOf(2 * MiB, at)]))
  await proven(phone, 'inbox', 2, 3)
  await eventually('its own copy is released', async () => {
    await phone.peer.gc()
    return phone.blockBytes() === 0
  })
  assert.deepEqual(
    holders.map((holder) => holder.blockBytes() / MiB),
    [6, 6],
  )
  assert.equal(digest(await phone.cat('inbox/2.mov')), digest(bytesOf(2 * MiB, 2)))
})
