// Scripted regression tests for bugs that the simulation of shared folders has found.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryFiles } from '../../../src/lab/sim/folders/memory-files.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { dayMs, fileOf, worldOf } from '../../content/pool/world.ts'

test('machines that share one name at the same moment keep their folders apart, also through a power cut', async () => {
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
  for (const { peer, disk } of world) assert.deepEqual([...disk.tree.keys()].sort(), ['keep', peer.name])
  const open = world.flatMap(({ program }) => program.online.folders.all())
  assert.deepEqual(
    [new Set(open.map(({ options }) => options.name)).size, open.every(({ isKnown }) => isKnown)],
    [2, true],
  )
})

const truncate = (bytes) => bytes.slice(0, 50)
const remnants = [
  ['truncated', truncate, true],
  ['truncated', truncate, false],
  ['zeroed', (bytes) => new Uint8Array(bytes.length), false],
]

for (const [what, damage, stableInodes] of remnants)
  test(`a file that a power cut has ${what} is written again, also if the file list has rotted (stable inodes: ${stableInodes})`, async (t) => {
    const processes = t.mock.method(MemoryFiles.prototype, 'process')
    using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
    const [anna, ben] = world
    const { text, bytes, cid } = fileOf('received', 100)
    anna.disk.write('file', text, { isPrivate: false })
    await world.cluster.time.run(10_000)
    const files = processes.mock.calls.at(-1).this
    files.capabilities.stableInodes = stableInodes
    ben.rot([ben.program.folder.state.cid])
    world.cluster.crash(ben.peer, { power: true })
    files.putUnseen(`${poolFolder.root}/file`, damage(bytes))
    await world.cluster.startAll([ben.peer])
    await world.pass()
    assert.deepEqual(ben.disk.inventions, [])
    for (const { disk } of world) assert.deepEqual([disk.tree.size, disk.tree.get('file')], [2, `${cid}`])
  })
