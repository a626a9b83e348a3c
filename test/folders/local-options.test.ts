// Pausing a folder and changing what one machine keeps of it, with real peers.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { clusterOf, eventually, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'Anna MacBook' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())

async function restartBen() {
  await ben.stop()
  await ben.start()
}

test('a paused folder exchanges nothing, also after a restart, and catches up when it is resumed', async () => {
  anna.writeAll('pause', { a: 'a', gone: 'gone' })
  await anna.peer.folders.share(anna.at('pause'))
  await ben.peer.folders.open('pause', ben.at('pause'))
  await synced(cluster, 'pause')
  const { cid } = await ben.folder('pause')
  await ben.peer.folders.pause('pause')
  await eventually('anna knows', async () => /paused/.test((await anna.folder('pause')).behind[0]?.why ?? ''))
  ben.writeAll('pause', { ben: 'ben', gone: null })
  anna.writeAll('pause', { anna: 'anna' })
  await anna.peer.folders.scan('pause')
  await restartBen()
  await assert.rejects(ben.peer.folders.scan('pause'), { code: 'FOLDER_PAUSED' })
  await assert.rejects(ben.peer.folders.delete('pause', 'a'), { code: 'FOLDER_PAUSED' })
  await eventually('ben has the head of anna', async () => (await ben.folder('pause')).machines === 2)
  const paused = await ben.folder('pause')
  assert.deepEqual([paused.state, paused.paused, paused.cid], ['paused', true, cid])
  assert.deepEqual(ben.readAll('pause'), { a: 'a', ben: 'ben' })
  await ben.peer.folders.resume('pause')
  await synced(cluster, 'pause')
  for (const member of [anna, ben]) assert.deepEqual(member.readAll('pause'), { a: 'a', anna: 'anna', ben: 'ben' })
})

test('a selection is matched to the names in the folder, stored, and changed', async () => {
  const all = { 'Bu\u0308ro/a': 'a', 'two/b': 'b', 'three/c': 'c' }
  anna.writeAll('part', all)
  await anna.peer.folders.share(anna.at('part'))
  await anna.peer.wait({ folder: 'part' })
  await assert.rejects(ben.peer.folders.open('part', ben.at('part'), { only: ['../x'] }), { code: 'SELECTION_INVALID' })
  const opened = await ben.peer.folders.open('part', ben.at('part'), { only: ['B\u00fcro/', 'none'] })
  assert.deepEqual(opened.missing, ['none'])
  await synced(cluster, 'part')
  assert.deepEqual(ben.readAll('part'), { 'Bu\u0308ro/a': 'a' })
  await ben.peer.folders.select('part', { only: ['two', 'two/b', 'Bu\u0308ro'] })
  await restartBen()
  assert.deepEqual(await ben.peer.folders.select('part'), { name: 'part', only: ['Bu\u0308ro', 'two'], missing: [] })
  assert.ok(!(await ben.folder('part')).holders.includes(ben.peer.identity().peerId))
  await ben.peer.folders.select('part', { only: ['.'] })
  await ben.peer.wait({ folder: 'part' })
  assert.deepEqual(ben.readAll('part'), all)
  assert.deepEqual([(await ben.folder('part')).only, anna.readAll('part')], [undefined, all])
})

test('lean mode is switched on and off, and is kept while the folder is paused', async () => {
  ben.writeAll('lean', { a: 'a' })
  await ben.peer.folders.share(ben.at('lean'), { lean: true })
  await ben.peer.folders.pause('lean')
  await ben.peer.folders.resume('lean')
  assert.equal((await ben.folder('lean')).lean, true)
  await assert.rejects(ben.peer.folders.set('lean', { lean: false, keepMs: -1 }), { code: 'REQUEST_INVALID' })
  await assert.rejects(ben.peer.folders.set('lean', { lean: 'no' as never }), { code: 'REQUEST_INVALID' })
  assert.equal((await ben.folder('lean')).lean, true)
  await ben.peer.folders.set('lean', { lean: false })
  assert.equal((await ben.peer.folders.scan('lean')).lean, false)
})
