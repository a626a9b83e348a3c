// What holders keep because of locks, and when the space comes back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lockLimits } from '../../../src/content/pins/locks/limits.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { dayMs, lockWorld, name } from './world.ts'

const enable = (machine, defaultRetention?) =>
  machine.bucket((bucket) => bucket.configure({ versioning: 'Enabled', hasLock: true, defaultRetention }))

async function erase(machine, path) {
  await machine.ask('delete', path)
  await machine.ask('purge', path)
}

async function eraseVersion(machine, { key, versionId }) {
  await machine.bucket((bucket) => bucket.deleteVersion({ key, versionId, bypasses: true }))
  await machine.ask('purge', '')
}

test('a locked snapshot outlasts an admin, also on a later holder, and locks nothing newer', async () => {
  using world = await lockWorld(2)
  const [thief, honest] = world
  await honest.put('photo')
  for (const lockMs of [1, Number.NaN, thief.nowMs() + 2_000 * dayMs])
    await assert.rejects(thief.ask('snapshot', 'kept', { lockMs }), { code: 'LOCK_INVALID' })
  await thief.ask('snapshot', 'kept', { lockMs: thief.nowMs() + 20 * dayMs })
  await world.pass(0, 10_000)
  await assert.rejects(thief.ask('removeSnapshot', 'kept'), { code: 'LOCKED' })
  await world.call(thief.program().peer.folders.create('other'))
  await assert.rejects(thief.ask('merge', 'other'), { code: 'LOCKED' })
  await thief.put('newer')
  await world.pass(0, 10_000)
  for (const path of ['photo', 'newer']) await erase(thief, path)
  assert.equal((await thief.ask('purge', '')).locked, true)
  await world.pass()
  assert.equal(honest.holds('newer'), false)
  const late = await world.add()
  await world.pass()
  await assert.rejects(late.ask('remove'), { code: 'LOCKED' })
  thief.setMax(0)
  await thief.ask('removeSnapshot', 'kept')
  await world.pass(0, 10_000)
  assert.deepEqual(await honest.labels(), ['kept'])
  await thief.ask('remove')
  for (const days of [0, 9, 9]) await world.pass(days * dayMs, 20_000)
  for (const one of [honest, late]) assert.equal(await one.readLocked('photo', { snapshot: 'kept' }), 'photo')
  await world.pass(4 * dayMs)
  for (const one of world) assert.deepEqual([one.locked(), one.holds('photo')], [[], false])
})

test('on a single machine, a wrong clock frees nothing, and a lower lock.max does', async () => {
  using world = await lockWorld(1)
  const [alone] = world
  await alone.put('photo')
  await alone.ask('snapshot', 'kept', { lockMs: alone.nowMs() + 20 * dayMs })
  await erase(alone, 'photo')
  world.cluster.skew(alone.peer, 400 * dayMs)
  await world.pass(dayMs)
  await alone.ask('removeSnapshot', 'kept')
  await world.pass(dayMs)
  alone.setMax(5 * dayMs)
  await world.pass(dayMs)
  assert.equal(await alone.readLocked('photo', { snapshot: 'kept' }), 'photo')
  assert.equal(alone.locked()[0].capped, true)
  await world.pass(4 * dayMs)
  assert.deepEqual([alone.locked(), alone.holds('photo')], [[], false])
})

for (const hasRoles of [false, true])
  test(`lifting a lock frees its version and no other, ${hasRoles ? 'with' : 'without'} roles`, async () => {
    using world = await lockWorld(2)
    const [admin, holder] = world
    if (hasRoles) await world.call(admin.program().peer.role(holder.peer.peer, 'member'))
    await enable(admin)
    const held = await admin.write('held', { hold: 'ON' })
    const retention = { mode: 'GOVERNANCE', untilMs: admin.nowMs() + 100 * dayMs }
    const governed = await admin.write('governed', { retention })
    await world.pass(0, 10_000)
    assert.ok(holder.locked()[0].until)
    await eraseVersion(admin, governed)
    await world.pass(0, 90_000)
    assert.deepEqual([holder.holds('governed'), holder.locked()[0].hold], [false, true])
    assert.equal(await holder.readLocked('held', { atMs: holder.nowMs() }), 'held')
    await admin.bucket((bucket) => bucket.annotate({ key: 'held', versionId: held.versionId, hold: 'OFF' }))
    await eraseVersion(admin, held)
    await world.pass(0, 90_000)
    assert.deepEqual([holder.holds('held'), holder.locked()], [false, []])
  })

test('space comes back in a bucket that is written daily', async () => {
  using world = await lockWorld(1)
  const [nas] = world
  await enable(nas, { mode: 'COMPLIANCE', unit: 'Days', count: 2 })
  const written = []
  for (let day = 0; day < 10; day++) {
    written.push(await nas.write(`day ${day}`))
    if (day >= 3) await eraseVersion(nas, written[day - 3])
    await world.pass()
    await world.pass(dayMs, 5_000)
  }
  assert.deepEqual(
    [0, 1, 2, 3, 8, 9].filter((day) => nas.holds(`day ${day}`)),
    [8, 9],
  )
})

test('many compactions under locks need a bounded number of manifests, and lose nothing', async () => {
  using world = await lockWorld(1)
  const [nas] = world
  await enable(nas)
  const times = []
  for (let round = 0; round < lockLimits.keptMax + 4; round++) {
    const passing = await nas.write(`passing ${round}`)
    await nas.write('locked', { retention: { mode: 'COMPLIANCE', untilMs: nas.nowMs() + dayMs } })
    await world.cluster.time.run(5_000)
    times.push(nas.nowMs())
    await eraseVersion(nas, passing)
    await world.cluster.time.run(30_000)
  }
  await world.pass()
  const counts = Array.from(nas.program().components.pins.pool.locks.groups.values(), ({ kept }) => kept.length)
  assert.ok(Math.max(...counts) <= lockLimits.keptMax, `${counts}`)
  assert.ok(counts.includes(lockLimits.keptMax), `${counts}`)
  for (const [round, atMs] of times.entries())
    assert.equal(await nas.readLocked(`passing ${round}`, { atMs }), `passing ${round}`)
})

test('a write announces its lock only to the groups that it changes', async () => {
  using world = await lockWorld(2)
  const [nas] = world
  await enable(nas, { mode: 'COMPLIANCE', unit: 'Days', count: 30 })
  for (let count = 0; count < 10; count++)
    await world.call(nas.program().put({ name }, `old ${count}`, Buffer.alloc(30_000, count)))
  await nas.write('first')
  await world.pass()
  const before = new Set(nas.program().recordVersions)
  await nas.write('second')
  await world.pass(0, 10_000)
  assert.ok(before.size > 10)
  assert.equal(nas.program().recordVersions.filter((one) => !before.has(one)).length, 2)
})

test('a folder that is made private keeps its locks', async () => {
  using world = await lockWorld(2)
  const [admin, holder] = world
  await admin.put('photo')
  await admin.ask('snapshot', 'kept', { lockMs: admin.nowMs() + 20 * dayMs })
  await world.pass(0, 10_000)
  await admin.ask('set', { private: true })
  await world.pass()
  assert.equal(holder.locked().length, 2)
  assert.equal(await holder.readLocked('photo', { snapshot: 'kept' }), 'photo')
  await assert.rejects(admin.ask('remove'), { code: 'LOCKED' })
})

test('blocks that only a lock keeps are fetched again, and are reported as missing until then', async () => {
  using world = await lockWorld(2)
  const [other, holder] = world
  await enable(other, { mode: 'COMPLIANCE', unit: 'Days', count: 30 })
  await other.write('photo')
  await world.pass(0, 10_000)
  await erase(other, 'photo')
  await world.pass()
  const problems = async () => (await world.call(holder.program().peer.status())).problems.map(({ id }) => id)
  await world.call(world.cluster.stop(other.peer))
  holder.peer.disk.blocks.lose([Block.of(codecs.raw, Buffer.from('photo')).cid])
  await world.call(holder.program().peer.verify())
  await world.pass(0, 120_000)
  assert.deepEqual([holder.locked()[0].incomplete, (await problems()).includes('locks')], [true, true])
  await world.cluster.startAll([other.peer])
  await world.pass()
  assert.deepEqual([holder.holds('photo'), holder.locked()[0].incomplete], [true, undefined])
  assert.equal((await problems()).includes('locks'), false)
})

test('a holder fetches again what it loses of a folder in the trash', async () => {
  using world = await lockWorld(2)
  const [other, holder] = world
  await other.put('photo')
  await world.pass(0, 10_000)
  await other.ask('remove', { yes: true })
  await world.pass(0, 3_000)
  holder.peer.disk.blocks.lose([Block.of(codecs.raw, Buffer.from('photo')).cid])
  await world.call(holder.program().peer.verify())
  await world.pass(0, 30_000)
  assert.ok(holder.holds('photo'))
})
