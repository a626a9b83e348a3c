// Faults that the simulation of folders has found, each under a script.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolFolder } from '../../src/sim/pool/workload.ts'
import { dayMs, worldOf } from '../pool/world.ts'

test('machines that share one name at the same moment keep one folder, also through a power cut', async () => {
  using world = await worldOf([{}, {}])
  const { cluster } = world
  // All find no folder, and each writes its record when that of the previous machine has arrived.
  for (const [at, { peer, disk, program }] of world.entries()) {
    const { records } = program.components
    const put = records.put.bind(records)
    records.put = async (...given) => {
      await new Promise((resolve) => cluster.time.schedule(100 + 2_000 * at, resolve))
      return await put(...given)
    }
    disk.write(peer.name, peer.name, { isPrivate: false })
  }
  await world.call(Promise.all(world.map(({ program }) => program.share(poolFolder, 'whole', dayMs))))
  for (const { peer } of world) cluster.crash(peer, { power: true })
  await cluster.startAll(cluster.peers)
  await world.pass()
  for (const { disk } of world) assert.deepEqual([...disk.tree.keys()].sort(), ['keep', 'p1', 'p2'])
})
