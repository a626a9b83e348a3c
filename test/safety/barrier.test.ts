// Every promise first takes in this machine's pending changes, and names those that it could not. Whole peers in virtual time.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Belonging } from '../../src/node/belonging.ts'
import { poolFolder } from '../../src/sim/pool/workload.ts'
import { dayMs, fileOf, worldOf } from '../pool/world.ts'

const [whole, { name }] = [{ role: 'whole' }, poolFolder]

/** Stands in for a mount that commits one more file with each flush, and has another that a program keeps open. */
function mountAt(t, { program }) {
  let count = 0
  t.mock.method(program.peer.mounts, 'flush', async () => {
    await program.put(`saved-${++count}`, fileOf(`${count}`).bytes)
    return [{ name, path: '/mnt', state: 'mounted', staged: 1, open: 1 }]
  })
  return () => count
}

const causesOf = ({ unshared }) => unshared.map(({ cause, folder }) => [cause, folder])

for (const isPrivate of [false, true]) {
  test(`named and scheduled snapshots include the changes of a mount, private: ${isPrivate}`, async (t) => {
    using world = await worldOf([{ role: 'bare' }, {}], { isPrivate })
    const [saved, { folders }] = [mountAt(t, world[0]), world[0].program.peer]
    const taken = await world.call(folders.snapshot(name, 'final'))
    assert.deepEqual([taken.files, causesOf(taken)], [saved(), [['staged', name]]])
    await world.call(folders.set(name, { keepMonthly: 3 }))
    const before = saved()
    await world.pass(32 * dayMs)
    await world.cluster.time.run(600_000)
    const all = await world.call(Array.fromAsync(folders.snapshots(name)))
    assert.ok(saved() > before)
    assert.deepEqual(
      all.map(({ files }) => files),
      [taken.files, before, saved()],
    )
  })

  test(`a save just before leaving reaches the others, private: ${isPrivate}`, async (t) => {
    using world = await worldOf([whole, whole], { isPrivate })
    const file = fileOf('last', 500_000)
    // Whatever the barrier has not passed on by then is lost.
    t.mock.method(Belonging.prototype, 'leave', async () => ({ cut: world[0].cutOff() }))
    world[0].disk.write('letter', file.text, { isPrivate: false })
    assert.equal((await world.call(world[0].program.peer.leave())).unshared, undefined)
    await world.cluster.time.run(60_000)
    assert.ok(world[1].disk.tree.has('letter'))
  })
}

test('a drill fails if the holders cannot take a save that was made just before', async () => {
  using world = await worldOf([whole, { capacity: 100_000 }], { isPrivate: true })
  const [{ disk, program }] = world
  const { key } = await world.call(program.peer.kits.create())
  disk.write('small', 'text', { isPrivate: false })
  await world.call(program.peer.kits.check(key))
  disk.write('large', fileOf('large', 200_000).text, { isPrivate: false })
  await assert.rejects(world.call(program.peer.kits.check(key)), { code: 'RECOVERY_INCOMPLETE' })
})
