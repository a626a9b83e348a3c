// A rollback can take a new group's record from every machine that stores it, after another machine has learned of the
// group.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Groups } from '../../../src/content/pins/groups/group-access.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { dayMs, fileOf, worldOf } from './world.ts'

test('whichever machine has learned of a group whose record is lost, the folder is safe again', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
  await world.call(world[0].program.put('file', fileOf('file').bytes))
  await world.pass()
  for (const [at, { program }] of world.entries()) {
    const { set } = program.folder.replication
    const [key, pin] = [...set.records].find(([, { group }]) => group.kind === 'data')
    set.note(`${key.slice(0, -4)}los${at}`, { ...pin, holders: [], proven: [] })
    assert.equal((await world.call(set.status({}))).state, 'unknown')
    await world.pass(0, 2)
    assert.equal((await world.call(set.status({}))).state, 'safe')
  }
})

test('a revision that only one machine has learned of is published again, although it had been proven', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
  await world.call(world[0].program.put('file', fileOf('file').bytes))
  await world.pass()
  const { set } = world[1].program.folder.replication
  const [key, pin] = [...set.records].find(([, { group }]) => group.kind === 'data')
  set.note(key, { ...pin, proven: pin.holders, group: { ...pin.group, revision: pin.group.revision + 1 } })
  assert.equal((await world.call(set.status({}))).state, 'copying')
  await world.pass(0, 2)
  assert.equal((await world.call(set.status({}))).state, 'safe')
})

test('a group whose record is still on its way is being copied, and is not unknown', async (t) => {
  using world = await worldOf([{}, {}])
  const [{ program }] = world
  const { publish } = Groups.prototype
  const { promise, resolve } = Promise.withResolvers()
  t.mock.method(Groups.prototype, 'publish', function (...args) {
    return promise.then(() => publish.apply(this, args))
  })
  await world.call(program.share(poolFolder, 'whole', dayMs))
  await world.cluster.time.run(5_000)
  const { set } = program.folder.replication
  assert.partialDeepStrictEqual(await world.call(set.status({})), { state: 'copying', groups: 1 })
  resolve()
  await world.pass()
  assert.equal((await world.call(set.status({}))).state, 'safe')
})
