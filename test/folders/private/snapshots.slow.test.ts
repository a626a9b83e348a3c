// Snapshots of a private folder with real peers: what a storage machine holds of them, and what a recovery brings back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, proven } from '../../twins/cluster.ts'
import { leaksIn } from './readers.ts'

test('a recovery brings back the snapshots and the schedule of a lean private folder', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna', { copies: 1 })
  const holder = await machines.invite(anna, 'holder', { role: 'storage' }, { copies: 1 })
  const { folders } = anna.peer
  anna.write('diary/d/letter.txt', 'the first letter')
  await folders.share(anna.at('diary'), { private: true, lean: true })
  await folders.snapshot('diary', 'a secret label')
  await proven(anna, 'diary', 1, 1)
  anna.writeAll('diary', { d: null, 'new.txt': 'new' })
  await folders.set('diary', { keepYearly: 3 })
  assert.deepEqual((await folders.purge('diary', 'd')).snapshots, ['a secret label'])
  await proven(anna, 'diary', 1, 1)
  const { key } = await folders.key('diary')
  await anna.stop()
  assert.deepEqual(leaksIn(holder.at('home'), ['a secret label', 'the first letter']), [])

  const fresh = await machines.start('fresh')
  await fresh.peer.folders.recover(key, fresh.at('diary'), { from: (await holder.peer.status()).addresses[0] })
  const { snapshots, keepYearly } = await fresh.folder('diary')
  assert.deepEqual([snapshots, keepYearly], [2, 3])
  await fresh.peer.gc()
  await fresh.peer.folders.restore('diary', undefined, { snapshot: 'a secret label', output: fresh.at('then') })
  assert.deepEqual(fresh.readAll('then'), { 'd/letter.txt': 'the first letter' })
})
