// A holder that got a bucket only after its locked objects were hidden behind delete markers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lockWorld } from './world.ts'

for (const isPrivate of [false, true])
  test(`a later locked state of a ${isPrivate ? 'converted' : 'plain'} bucket is rolled back`, async () => {
    using world = await lockWorld(1)
    const [admin] = world
    const defaultRetention = { mode: 'COMPLIANCE', unit: 'Days', count: 30 }
    await admin.bucket((bucket) => bucket.configure({ versioning: 'Enabled', hasLock: true, defaultRetention }))
    await admin.write('photo')
    await world.pass(0, 10_000)
    const atMs = admin.nowMs()
    await world.pass(0, 10_000)
    await admin.bucket((bucket) => bucket.write({ key: 'photo' }))
    await admin.ask('purge', '.')
    await world.pass()
    if (isPrivate) await admin.ask('set', { private: true })
    const late = await world.add()
    if (isPrivate) await admin.ask('grant', late.peer.peer)
    await world.pass(0, 120_000)
    assert.equal(await late.readLocked('photo', { atMs }), 'photo')
  })
