// Lookups in networks that are stored only as sorted IDs. Computed results are compared with a brute-force search.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { codeOf } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { limits } from '../../../src/core/limits.ts'
import { lookupCharts } from '../../../src/lab/sim/lookup/charts.ts'
import { Chord } from '../../../src/lab/sim/lookup/chord.ts'
import { Flood } from '../../../src/lab/sim/lookup/flood.ts'
import { Kademlia } from '../../../src/lab/sim/lookup/kademlia.ts'
import { randomPopulation } from '../../../src/lab/sim/lookup/population.ts'
import { lookupLines } from '../../../src/lab/sim/lookup/report.ts'
import { checkSizes, closingIn, simulateLookups } from '../../../src/lab/sim/lookup/run.ts'
import { LookupWorld } from '../../../src/lab/sim/lookup/world.ts'
import { networkTimes } from '../../../src/network/p2p/limits.ts'

const k = limits.dhtReplicas
const anyPopulation = fc
  .record({ size: fc.integer({ min: 2, max: 600 }), seed: fc.integer() })
  .map(({ size, seed }) => randomPopulation(size, seededRandom(seed)))
const anyKey = fc.integer({ min: 0, max: 2 ** 32 - 1 })

const options = {
  seed: 3,
  gone: 0.25,
  messagesPerRow: 10_000,
  freeBytes: 1e9,
  signal: new AbortController().signal,
  say: () => {},
}

test('node IDs are unique, and the nodes nearest to a key match a brute-force search', async () => {
  await fc.assert(
    fc.property(anyPopulation, anyKey, (population, key) => {
      const { ids, size } = population
      assert.equal(new Set(ids).size, size)
      const all = Array.from(ids.keys()).sort((a, b) => ((ids[a]! ^ key) >>> 0) - ((ids[b]! ^ key) >>> 0))
      assert.deepEqual(population.nearest(key, k), all.slice(0, k))
      for (const place of [0, 1, size >> 1, size - 1]) assert.equal(population.countNearer(all[place]!, key), place)
      const first = ids.findIndex((id) => id >= key)
      assert.equal(population.firstFrom(key), first === -1 ? size : first)
    }),
  )
})

test('with all nodes online, every lookup finds the record, and each step comes nearer', async () => {
  await fc.assert(
    fc.property(anyPopulation, anyKey, fc.nat(), (population, key, someone) => {
      const asker = someone % population.size
      const world = new LookupWorld(population, 0)
      const kademlia = new Kademlia(world, { questions: 3 })
      const fingers = new Chord(world, { hasFingers: true })
      for (const method of [kademlia, fingers, new Chord(world, { hasFingers: false })]) {
        const path: number[] = []
        const trip = method.lookUp(asker, key, path)
        assert.ok(trip.isFound)
        assert.equal(path.length, trip.hops)
        const left = [asker, ...path].map((node) => method.left(node, key))
        assert.deepEqual(
          left.toSorted((a, b) => b - a),
          left,
        )
        if (trip.hops > 0 && method === kademlia) assert.ok(left.at(-1)! < k)
      }
    }),
  )
})

test('a lookup before a record is written queries all of the nearest nodes', () => {
  const population = randomPopulation(500, seededRandom(1))
  const trip = new Kademlia(new LookupWorld(population, 0), { questions: 4, isThorough: true }).lookUp(7, 123_456_789)
  assert.ok(trip.isFound && trip.asked >= k && trip.hops >= 1)
})

test('steps grow with the logarithm of the size, as the theory says, and come from the seed alone', async () => {
  const sizes = [500, 20_000]
  const rows = await simulateLookups({ ...options, sizes })
  assert.deepEqual(await simulateLookups({ ...options, sizes }), rows)
  assert.equal(rows.length, 2 * 2 * 5)
  for (const { method, gone, found, hops, expectedHops, nodes } of rows) {
    assert.ok(found > 0.99, `${method} among ${nodes}: ${found}`)
    if (gone === 0) assert.ok(Math.abs(hops.mean - expectedHops) < 0.7 + 0.1 * expectedHops, `${method}: ${hops.mean}`)
    if (!/without/.test(method)) assert.ok(hops.most <= 20, `${method}: ${hops.most} steps`)
  }
  assert.match(lookupLines(rows).join('\n'), /^20,000 +Kademlia, 10 at once +25 % +100 %/m)
  const charts = lookupCharts(rows, closingIn(rows, { nodes: 20_000, seed: 1 }))
  assert.deepEqual([...charts.keys()], ['lookup-steps.svg', 'lookup-spread.svg', 'lookup-closing-in.svg'])
  for (const svg of charts.values()) {
    assert.ok(svg.length < 60_000)
    assert.doesNotMatch(svg, /NaN|undefined|Infinity/)
  }
})

test('offline nodes slow lookups down, and are bypassed', () => {
  const world = new LookupWorld(randomPopulation(5_000, seededRandom(2)), 0.5)
  const asker = Array.from({ length: 99 }, (_, node) => node).find((node) => !world.isGone(node))!
  const kademlia = new Kademlia(world, { questions: 3 })
  const trips = Array.from({ length: 50 }, (_, index) => kademlia.lookUp(asker, index * 80_000_000))
  const slow = trips.filter(({ failed }) => failed > 0)
  assert.ok(trips.every(({ isFound }) => isFound))
  assert.ok(slow.length > 5 && slow.some(({ tookMs }) => tookMs > networkTimes.dialAddressMs))
  assert.ok(new Flood(world).lookUp(asker, 4_000_000_000).isFound)
})

test('networks that are too large or too small are refused with an explanation', () => {
  const refusal = (size: number) => {
    try {
      checkSizes({ sizes: [100, size], freeBytes: 1e9 })
    } catch (error) {
      assert.equal(codeOf(error), 'REQUEST_INVALID')
      return (error as Error).message
    }
    return undefined
  }
  assert.equal(refusal(2), undefined)
  assert.match(refusal(0)!, /at least 2 nodes/)
  assert.match(refusal(1)!, /at least 2 nodes/)
  assert.match(refusal(100_000_000)!, /100,000,000 nodes need 1.9 GiB of memory, but this machine has 954 MiB free/)
  assert.match(refusal(1e12)!, /at most 268,435,456 nodes/)
})
