// Owners receive the records that they missed in batches, and take turns if they return together.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { bytes, Cluster } from './cluster.ts'

test("one owner's backlog of hints does not delay the next owner", async () => {
  await using cluster = await Cluster.of(['a', 'b', 'c'], { workers: false, gossip: false })
  const records = cluster.records('a')
  cluster.partition(['a'], ['b', 'c'])
  const keys = Array.from({ length: recordLimits.perMessage + 1 }, (_, at) => `key/${at}`)
  await cluster.run(Promise.all(keys.map((key) => records.put(key, bytes('value')))))
  await cluster.settled()
  assert.equal(records.status().hints, 2 * keys.length)
  cluster.heal()
  const delivery = records.workers.find(({ name }) => name === 'hints')!
  assert.deepEqual(await cluster.run(delivery.step(new AbortController().signal)), { next: 'now' })
  assert.equal(records.status().hints, 2, 'each owner has received one full batch')
})

test('a batch of hints takes a few commits, not one for each', async (t) => {
  await using cluster = await Cluster.of(['a', 'b'], { copies: 2, workers: false, gossip: false })
  const records = cluster.records('a')
  cluster.partition(['a'], ['b'])
  await cluster.run(Promise.all(Array.from({ length: 500 }, (_, at) => records.put(`key/${at}`, bytes('value')))))
  await cluster.settled()
  assert.equal(records.status().hints, 500)

  cluster.heal()
  const commits = t.mock.method(cluster.peer('a').table, 'write')
  await cluster.run(records.workers.find(({ name }) => name === 'hints')!.step(new AbortController().signal))
  assert.equal(records.status().hints, 0)
  assert.ok(commits.mock.callCount() <= 4, `${commits.mock.callCount()} commits`)
})
