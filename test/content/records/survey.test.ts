// A listing misses no record that moves to another member meanwhile. With one copy, any move would hide it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requireConclusive } from '../../../src/core/inconclusive.ts'
import { Cluster } from './cluster.ts'

const keys = Array.from({ length: 30 }, (_, at) => `k/${at}`).sort()
const keysOf = (read) => requireConclusive(read).entries.map(({ key }) => key)

async function filled() {
  const cluster = await Cluster.of(['a', 'b'], { copies: 1 })
  for (const key of keys) await cluster.run(cluster.records('a').put(key, Buffer.from('v')))
  await cluster.settled()
  cluster.delayMs = (to, type) => (to === 'b' && type === 'list' ? 4_000 : 0)
  return cluster
}

test('a member joins after the listing began', async () => {
  await using cluster = await filled()
  const listing = cluster.records('a').list('k/')
  await cluster.add('c', ['b'])
  assert.deepEqual(keysOf(await cluster.run(listing)), keys)
})

test('the new owner answers before the hand-off, and the former one after it', async () => {
  await using cluster = await filled()
  cluster.delayMs = (to, type) => (type === 'list' ? Number(to === 'b') * 4_000 : 100)
  await cluster.add('c', ['a', 'b'])
  assert.deepEqual(keysOf(await cluster.run(cluster.records('a').list('k/'))), keys)
})
