// How full a cluster of unequal members gets with many small pins before one of them lacks a copy.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './world.ts'

test('small pins fill a mixed cluster to 85 % of what two copies allow', async () => {
  await using world = new World({ copies: 2 })
  const capacities = { A: 400_000, B: 100_000, C: 100_000, D: 200_000 }
  for (const [name, capacity] of Object.entries(capacities)) await world.join(name, { capacity })
  await world.join('E', { capacity: 0 })
  await world.rest(5_000)
  let stored = 0
  while (stored < 0.85 * 400_000) {
    const dag = world.dag(2, 6_000)
    await world.pin('E', dag)
    await world.rest(20_000)
    assert.equal((await world.status(dag))?.held, 2, `after ${stored} bytes`)
    stored += dag.bytes
  }
})
