// What purging and conversion report about the data that a lock keeps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { confirmPrivate, sayConverted } from '../../../src/cli/commands/folder-private.ts'
import { LockAnnouncer } from '../../../src/content/pins/locks/announcer.ts'
import { dayMs, lockWorld, name } from './world.ts'

test('purging and making private say what a lock keeps', async () => {
  using world = await lockWorld(1)
  const [nas] = world
  const confirm = () => world.call(confirmPrivate({ folders: nas.program().peer.folders }, name))
  await nas.put('photo')
  await nas.ask('snapshot', 'loose')
  assert.equal(await confirm(), false)
  await nas.ask('snapshot', 'kept', { lockMs: nas.nowMs() + dayMs })
  await nas.ask('delete', 'photo')
  assert.deepEqual((await nas.ask('purge', 'photo')).lockedSnapshots, ['kept'])
  await assert.rejects(confirm(), /until its locks expire.*--yes/s)
  const said = []
  const { conversion } = await nas.ask('set', { private: true })
  sayConverted({ say: (line) => said.push(line) }, name, conversion, { isListed: false })
  assert.match(said[1], /until its locks expire/)
})

test('a snapshot says when its lock could not be announced', async (t) => {
  using world = await lockWorld(2)
  const [nas] = world
  const lockMs = nas.nowMs() + dayMs
  await nas.put('photo')
  assert.equal((await nas.ask('snapshot', 'announced', { lockMs })).lockPending, undefined)

  t.mock.method(LockAnnouncer.prototype, 'announce', () => Promise.reject(new Error('no answer')))
  assert.equal((await nas.ask('snapshot', 'pending', { lockMs })).lockPending, true)
})
