// Pausing a folder and changing what one machine keeps of it, with real peers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { eventually, openPair } from './pair.ts'

const { anna, ben, synced } = await openPair()

async function restartBen() {
  await ben.peer[Symbol.asyncDispose]()
  await ben.start('ben')
}

test('a paused folder exchanges nothing, also after a restart, and catches up when it is resumed', async () => {
  anna.write('pause', { a: 'a', gone: 'gone' })
  await anna.peer.folders.share(anna.at('pause'))
  await ben.peer.folders.open('pause', ben.at('pause'))
  await synced('pause')
  const { cid } = await ben.status('pause')
  await ben.peer.folders.pause('pause')
  await eventually('anna knows', async () => /paused/.test((await anna.status('pause')).behind[0]?.why ?? ''))
  ben.write('pause', { ben: 'ben', gone: null })
  anna.write('pause', { anna: 'anna' })
  await anna.peer.folders.scan('pause')
  await restartBen()
  await assert.rejects(ben.peer.folders.scan('pause'), { code: 'FOLDER_PAUSED' })
  await assert.rejects(ben.peer.folders.delete('pause', 'a'), { code: 'FOLDER_PAUSED' })
  await eventually('ben has the head of anna', async () => (await ben.status('pause')).machines === 2)
  const paused = await ben.status('pause')
  assert.deepEqual([paused.state, paused.paused, paused.cid], ['paused', true, cid])
  assert.deepEqual(ben.read('pause'), { a: 'a', ben: 'ben' })
  await ben.peer.folders.resume('pause')
  await synced('pause')
  for (const member of [anna, ben]) assert.deepEqual(member.read('pause'), { a: 'a', anna: 'anna', ben: 'ben' })
})

test('a selection is matched to the names in the folder, stored, and changed', async () => {
  const all = { 'Bu\u0308ro/a': 'a', 'two/b': 'b', 'three/c': 'c' }
  anna.write('part', all)
  await anna.peer.folders.share(anna.at('part'))
  await anna.peer.folders.scan('part')
  await ben.sees('part', 'added', 'three/c')
  await assert.rejects(ben.peer.folders.open('part', ben.at('part'), { only: ['../x'] }), { code: 'SELECTION_INVALID' })
  const opened = await ben.peer.folders.open('part', ben.at('part'), { only: ['B\u00fcro/', 'none'] })
  assert.deepEqual(opened.missing, ['none'])
  await synced('part')
  assert.deepEqual(ben.read('part'), { 'Bu\u0308ro/a': 'a' })
  await ben.peer.folders.select('part', { only: ['two', 'two/b', 'Bu\u0308ro'] })
  await restartBen()
  assert.deepEqual(await ben.peer.folders.select('part'), { name: 'part', only: ['Bu\u0308ro', 'two'], missing: [] })
  assert.ok(!(await ben.status('part')).holders.includes(ben.peer.identity().peerId))
  await ben.peer.folders.select('part', { only: ['.'] })
  await eventually('ben has everything', () => isDeepStrictEqual(ben.read('part'), all))
  assert.deepEqual([(await ben.status('part')).only, anna.read('part')], [undefined, all])
})

test('lean mode is switched on and off, and is kept while the folder is paused', async () => {
  ben.write('lean', { a: 'a' })
  await ben.peer.folders.share(ben.at('lean'), { lean: true })
  await ben.peer.folders.pause('lean')
  await ben.peer.folders.resume('lean')
  assert.equal((await ben.status('lean')).lean, true)
  await assert.rejects(ben.peer.folders.set('lean', { lean: false, keepMs: -1 }), { code: 'REQUEST_INVALID' })
  await assert.rejects(ben.peer.folders.set('lean', { lean: 'no' as never }), { code: 'REQUEST_INVALID' })
  assert.equal((await ben.status('lean')).lean, true)
  await ben.peer.folders.set('lean', { lean: false })
  assert.equal((await ben.peer.folders.scan('lean')).lean, false)
})
