// What a member says when all others are off, and most records with them.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { bytesOf, clusterOf, eventually, MiB, proven, sees, settle } from '../../twins/cluster.ts'

test('a member that restarts alone knows its folders, its own copy and the names of the others', async () => {
  const small = { capacity: 32 * MiB, copies: 1 }
  await using machines = await clusterOf([small, small, small])
  const [anna] = machines
  const names = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const name of names) {
    await anna.peer.folders.create(name)
    await anna.peer.folders.put(name, 'file', Readable.from([Buffer.from(name)]))
  }
  for (const name of names) await proven(anna, name, 1, 1)
  const { cid } = await anna.peer.add(anna.write('film', bytesOf(12 * MiB, 1)), { copies: 3, wait: 3 })
  const known = async () => Object.values(await anna.peer.machines()).sort()
  await settle(machines)
  for (const machine of machines) await machine.stop()
  await anna.start()
  assert.deepEqual(await known(), ['m0', 'm1', 'm2'])
  await sees(anna, 1)
  const status = () => anna.peer.status(cid)
  await eventually('its own copy counts', async () => (await status()).held === 1)
  assert.deepEqual((await status()).holders, [anna.id])
  for (const name of names) assert.notEqual((await anna.folder(name)).state, 'paused')
  assert.doesNotMatch((await anna.peer.status()).safety.message, /the files on this machine do not count/)
})
