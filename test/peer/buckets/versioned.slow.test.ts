// Versioned and locked buckets on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dayMs } from '../../../src/base/quantities.ts'
import { lifecycleRules } from '../../../src/folders/bucket/formats.ts'
import { householdOf, minuteMs } from '../idle/household.ts'
import { client, grant } from './buckets.ts'

const locking = { versioning: 'Enabled', hasLock: true }
const rulesOf = (...rules) =>
  lifecycleRules.encode(
    rules.map((rule) => ({
      id: 'r',
      isEnabled: true,
      isUnfiltered: false,
      expiresLoneMarkers: false,
      tags: [],
      ...rule,
    })),
  )

/** A client whose calls advance the time. */
function clientOf(home, at, name, key = {}) {
  const plain = client(home[at], name, { ...grant, ...key })
  return new Proxy(plain, {
    get:
      (_, method) =>
      (...given) =>
        home.call(plain[method](...given)),
  })
}

async function pass(home, days) {
  home.cluster.skip(days * dayMs)
  await home.run(4 * minuteMs)
}

const listing = async (bucket) =>
  (await bucket.versions()).items.map(({ key, sizeBytes }) => `${key} ${sizeBytes ?? 'marker'}`)

for (const isPrivate of [false, true])
  test(`versions of a ${isPrivate ? 'private' : 'plain'} bucket outlive a purge, their retention period and their writer`, async () => {
    using home = await householdOf({ folders: 1, isPrivate })
    const made = await home.call(home[0].peer.keys.create('k', { folders: ['f0'] }))
    const key = await home.call(home[0].peer.keys.byId(made.id))
    const [a, b] = [0, 1].map((at) => clientOf(home, at, 'f0', key))
    await a.do('configure', { versioning: 'Enabled' })
    const first = await a.put('x', 'one')
    const second = await a.put('x', 'second')
    const marker = await a.delete('x')
    await home.call(home[0].peer.folders.purge('f0'))
    await home.run(5 * minuteMs)
    await pass(home, 40)
    for (const { peer } of home) await home.call(peer.gc())
    assert.equal((await home.call(Array.fromAsync(home[2].peer.folders.status('f0'))))[0].replication.copies, 3)
    home.cluster.crash(home[0].sim, { power: true })
    await home.run(3 * minuteMs)
    assert.deepEqual(await listing(b), ['keep 8', 'x marker', 'x 6', 'x 3'])
    assert.equal(await b.text('x', first.versionId), 'one')
    await b.do('deleteVersion', { key: 'x', versionId: marker.versionId })
    assert.deepEqual([await b.text('x'), (await b.list()).items[1].writtenMs], ['second', second.writtenMs])
  })

test('a default retention applies to the next write through any member, and a clock that jumps ends no lock', async () => {
  using home = await householdOf({ folders: 0 })
  await home.call(home[0].peer.folders.create('bucket'))
  const [a, b] = [0, 1].map((at) => clientOf(home, at, 'bucket', { isAdmin: true }))
  await a.do('configure', locking)
  await b.put('before', 'x')
  await a.do('configure', { defaultRetention: { mode: 'COMPLIANCE', unit: 'Days', count: 10 } })
  const { versionId } = await b.put('locked', 'x')
  const remove = () => b.do('deleteVersion', { key: 'locked', versionId, bypasses: true })
  await assert.rejects(a.do('configure', { versioning: 'Suspended' }), { code: 'BUCKET_STATE' })
  for (const jumpMs of [400 * dayMs, -400 * dayMs]) {
    home.cluster.skew(home[1].sim, jumpMs)
    await home.run(4 * minuteMs)
    await assert.rejects(remove(), { code: 'LOCKED' })
  }
  for (let step = 0; step < 2; step++) await pass(home, 6)
  assert.equal((await remove()).versionId, versionId)
})

test('lifecycle rules expire objects and versions when their time has passed, but nothing that is locked', async () => {
  using home = await householdOf({ folders: 0 })
  for (const name of ['bucket', 'plain']) await home.call(home[0].peer.folders.create(name))
  const [a, b, plain] = [clientOf(home, 0, 'bucket'), clientOf(home, 1, 'bucket'), clientOf(home, 0, 'plain')]
  await a.do('configure', locking)
  const { writtenMs } = await a.put('logs/a', '1')
  await a.put('logs/a', '22')
  await a.put('logs/held', '1', undefined, { hold: 'ON' })
  await b.put('other', '1')
  const tags = [{ name: 'kind', value: 'temporary' }]
  await plain.put('tagged', '1', undefined, { tags })
  await plain.put('other', '1')
  await a.do('setDocument', 'lifecycle', rulesOf({ prefix: 'logs/', expireDays: 5, noncurrentDays: 2 }))
  await plain.do('setDocument', 'lifecycle', rulesOf({ tags, expireDays: 5 }))
  await pass(home, 1)
  assert.deepEqual(await listing(b), ['logs/a 2', 'logs/a 1', 'logs/held 1', 'other 1'])
  await pass(home, 3)
  assert.deepEqual(
    [await listing(b), await plain.keys()],
    [
      ['logs/a 2', 'logs/held 1', 'other 1'],
      ['other', 'tagged'],
    ],
  )
  await pass(home, 3)
  assert.deepEqual([await b.keys(), await plain.keys()], [['other'], ['other']])
  await pass(home, 7)
  assert.deepEqual(await listing(b), ['logs/held marker', 'logs/held 1', 'other 1'])
  await a.do('setDocument', 'lifecycle', undefined)
  await home.call(home[0].peer.folders.restore('bucket', writtenMs + 1, { file: 'logs/a' }))
  assert.equal(await a.text('logs/a'), '1')
})

test('a lifecycle rule ends the unfinished uploads below its prefix, even if they still get parts', async () => {
  using home = await householdOf({ folders: 0 })
  await home.call(home[0].peer.folders.create('bucket'))
  const a = clientOf(home, 0, 'bucket')
  await a.do('setDocument', 'lifecycle', rulesOf({ prefix: 'logs/', abortUploadDays: 2 }))
  let keys = ['logs/a', 'other']
  for (let halfDays = 1; halfDays <= 7; halfDays++) {
    for (const key of keys) await a.putPart(key, halfDays)
    await pass(home, 0.5)
    keys = await a.unfinished()
    if (halfDays < 4) assert.deepEqual(keys, ['logs/a', 'other'])
  }
  assert.deepEqual(keys, ['other'])
})

test('a clock that jumps on a single machine expires nothing', async () => {
  using home = await householdOf({ folders: 1, capacities: [1e9] })
  const a = clientOf(home, 0, 'f0')
  await a.put('x', '1')
  await a.do('setDocument', 'lifecycle', rulesOf({ expireDays: 5 }))
  home.cluster.skew(home[0].sim, 400 * dayMs)
  await home.run(5 * minuteMs)
  assert.deepEqual(await a.keys(), ['keep', 'x'])
})

test("an append-only key adds objects and removes restic's locks, and does nothing else", async () => {
  using home = await householdOf({ folders: 1, capacities: [1e9] })
  const a = clientOf(home, 0, 'f0', { isAppendOnly: true })
  for (const key of ['x', 'x', 'photos/locks/gate.jpg', 'locks/1']) await a.put(key, 'first')
  const attempts = [
    () => a.put('x', 'other'),
    () => a.put('x/y', 'other'),
    () => a.delete('x'),
    () => a.delete('photos/locks/gate.jpg'),
    () => a.do('deleteVersion', { key: 'x', versionId: 'null' }),
    () => a.do('annotate', { key: 'x', tags: [] }),
    () => a.do('configure', { versioning: 'Enabled' }),
    () => a.do('setDocument', 'lifecycle', undefined),
  ]
  for (const attempt of attempts) await assert.rejects(attempt, { code: 'ROLE_REFUSED' }, `${attempt}`)
  await a.delete('locks/1')
  assert.deepEqual([await a.keys(), await a.text('x')], [['keep', 'photos/locks/gate.jpg', 'x'], 'first'])
})

test('a bucket that a key has deleted is restorable for its retention period, unless an admin removes it', async () => {
  using home = await householdOf({ folders: 0 })
  const [{ peer }] = home
  const trash = async () =>
    (await home.call(Array.fromAsync(peer.pinList({ removed: true })))).map(({ label }) => label).sort()
  let thenMs = 0
  for (const name of ['removed', 'left', 'restored']) {
    await home.call(peer.folders.create(name))
    thenMs = (await clientOf(home, 0, name).put('x', name)).writtenMs
    await clientOf(home, 0, name).delete('x')
    await home.call(peer.served.run({}, (signal) => peer.served.remove(grant, name, { signal })))
  }
  await home.call(home[1].peer.folders.remove('removed', { yes: true }))
  await home.run(5 * minuteMs)
  for (const days of [10, 10]) await pass(home, days)
  for (const { peer } of home) await home.call(peer.gc())
  assert.deepEqual(await trash(), ['left', 'restored'])
  await home.call(peer.pinRestore('restored'))
  await home.call(peer.folders.restore('restored', thenMs + 1))
  assert.equal(await clientOf(home, 1, 'restored').text('x'), 'restored')
  for (const days of [11, 8]) await pass(home, days)
  assert.deepEqual(await trash(), [])
})
