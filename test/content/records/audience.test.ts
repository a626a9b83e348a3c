// A write is gossiped to the members that watch its key, and to no others. Virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { recordLimits, recordTimes } from '../../../src/content/records/limits.ts'
import { reportedPrefixes } from '../../../src/content/records/watch-reports.ts'
import { limits } from '../../../src/core/limits.ts'
import { Cluster } from './cluster.ts'

const writers = ['a', 'b', 'c', 'd', 'e']

/** Six members, and keys that the watcher does not own. */
async function started(options) {
  const cluster = await Cluster.of([...writers, 'watcher'], options)
  await cluster.settled()
  const keys = Array.from({ length: 40 }, (_, at) => `feed/${at}`)
    .filter((key) => !cluster.records('watcher').isOwner(key))
    .slice(0, 10)
  const heard = new Set()

  return Object.assign(cluster, {
    keys,
    heard,
    watch: (prefix) => cluster.records('watcher').watch(prefix, ({ key }) => heard.add(key)),
    /** Writes through each member in turn, and returns the members that were sent gossip. */
    async write(some = keys, how = {}) {
      cluster.gossiped.length = 0
      for (const [at, key] of some.entries())
        await cluster.run(cluster.records(writers[at % writers.length]).put(key, Buffer.from('v'), how))
      await cluster.clock.advance(500)
      return [...new Set(cluster.gossiped)].sort()
    },
  })
}

for (const strict of [false, true])
  test(`a ${strict ? 'strict' : 'plain'} write is gossiped only while it is watched, and only to the watcher`, async () => {
    await using cluster = await started()
    cluster.watch('other/')
    assert.deepEqual(await cluster.write(cluster.keys, { strict }), [])

    const stop = cluster.watch('feed/')
    assert.deepEqual(await cluster.write(cluster.keys, { strict }), ['watcher'])
    assert.deepEqual(cluster.heard, new Set(cluster.keys))

    stop()
    await cluster.clock.advance(100)
    assert.deepEqual(await cluster.write(cluster.keys, { strict }), [])
  })

test('a watch gets what was written while its report was on the way, and nothing older', async () => {
  await using cluster = await started()
  await cluster.write(cluster.keys.slice(0, 5))

  cluster.delayMs = (_to, type) => (type === 'watch' ? 2_000 : 0)
  cluster.watch('feed/')
  assert.deepEqual(await cluster.write(cluster.keys.slice(5)), [])

  await cluster.clock.advance(2_000)
  assert.deepEqual(cluster.heard, new Set(cluster.keys.slice(5)))
})

test('a watch that began while its member was cut off is reported later, and outlasts restarts of the others', async () => {
  await using cluster = await started()
  cluster.partition(writers, ['watcher'])
  cluster.watch('feed/')
  await cluster.clock.advance(20_000)
  cluster.heal()
  await cluster.settled()
  assert.deepEqual(await cluster.write(cluster.keys.slice(0, 5)), ['watcher'])

  for (const name of writers) {
    await cluster.crash(name)
    await cluster.restart(name)
  }
  await cluster.settled()
  assert.deepEqual(await cluster.write(cluster.keys.slice(5)), ['watcher'])
  assert.deepEqual(cluster.heard, new Set(cluster.keys))
})

test('a member that reports nothing is sent every write', async () => {
  await using cluster = await started({ workers: false })
  cluster.watch('feed/')
  await cluster.write()
  assert.deepEqual(cluster.heard, new Set(cluster.keys))
})

test('a watcher whose own topic is not reached gets the writes on the common one', async () => {
  await using cluster = await started()
  cluster.watch('feed/')
  await cluster.clock.advance(100)
  assert.ok(cluster.peer('watcher').hears.delete('potluck/records/1/watcher'))

  await cluster.write()
  assert.deepEqual(cluster.heard, new Set(cluster.keys))
})

test('a brief watch involves only the owners, and ends by itself', async () => {
  await using cluster = await started()
  const [key] = cluster.keys
  cluster.calls.length = 0
  cluster.records('watcher').watchBriefly(key, () => cluster.heard.add(key))
  await cluster.write([key])
  assert.deepEqual([...cluster.heard], [key])
  assert.equal(cluster.calls.filter(({ type }) => type === 'await' || type === 'watch').length, 3)

  await cluster.clock.advance(recordTimes.awaitedMs)
  assert.deepEqual(await cluster.write([key]), [])
})

test('the reported prefixes are bounded, and cover the watched ones', async () => {
  const text = fc.string({ unit: 'grapheme', maxLength: 200, size: 'max' })
  const prefix = fc.tuple(fc.constantFrom('name/', 'group/', ''), text).map((parts) => parts.join(''))
  const property = fc.property(fc.array(prefix, { maxLength: 250, size: 'max' }), (watched) => {
    const reported = reportedPrefixes(watched)
    assert.ok(reported.length <= recordLimits.watchedPrefixesMax)
    assert.ok(reported.every((one) => Buffer.byteLength(one) <= limits.recordKeyBytesMax))
    assert.ok(watched.every((one) => reported.some((start) => one.startsWith(start))))
  })
  await fc.assert(property, { numRuns: 15, seed: 1 })
})
