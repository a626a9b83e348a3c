// The order and the batches in which a holder fetches.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { FetchQueue } from '../../../src/content/pins/holder/queue.ts'
import { smallPins } from '../../../src/content/pins/small-pins.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'

const { cid } = Block.of(codecs.raw, Buffer.from('any'))

function replicaOf(key, { sizeBytes = 1024, others = 1, proven = [], isAlone = false } = {}) {
  const state = { others, isAlone, from: ['source'], failures: 0, retryAtMs: 0 }
  return { key, cid, sizeBytes, pin: { sizeBytes, proven, holders: ['source'], pinRequests: [] }, state }
}

function batchesOf(missing) {
  const queue = new FetchQueue({ stateOf: ({ state }) => state, seesPeer: () => true }, 3)
  queue.fill({ missing, toRecheck: [] })
  const batches = []
  while (!queue.isEmpty) batches.push(queue.next([]))
  return batches
}

test('every replica is fetched once, and only small ones share a bounded batch', async () => {
  const kind = fc.record({
    sizeBytes: fc.constantFrom(1, 1024, limits.smallPinBytesMax, limits.smallPinBytesMax + 1),
    proven: fc.constantFrom([], ['source']),
    isAlone: fc.boolean(),
    length: fc.integer({ min: 1, max: 400 }),
  })
  const property = fc.property(fc.array(kind, { maxLength: 4 }), (kinds) => {
    const missing = kinds.flatMap((one, at) => Array.from(one, (_, number) => replicaOf(`${at}/${number}`, one)))
    const batches = batchesOf(missing)
    const keysOf = (replicas) => replicas.map(({ key }) => key).sort()
    assert.deepEqual(keysOf(batches.flat()), keysOf(missing))
    for (const batch of batches.filter(({ length }) => length > 1)) {
      assert.ok(batch.length <= smallPins.batchPinsMax)
      assert.ok(batch.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) <= smallPins.batchBytesMax)
      assert.ok(batch.every(({ sizeBytes, state }) => sizeBytes <= limits.smallPinBytesMax && !state.isAlone))
    }
  })
  await fc.assert(property, { numRuns: 30 })
})

for (const sizeBytes of [2048, 1e9])
  test(`the repair of ${sizeBytes} bytes waits for one batch of a flood at most`, () => {
    const flood = Array.from({ length: 5_000 }, (_, at) => replicaOf(`new ${at}`))
    const repair = replicaOf('repair', { sizeBytes, proven: ['source'] })
    const batches = batchesOf([...flood, repair])
    assert.equal(batches.length, Math.ceil(flood.length / smallPins.batchPinsMax) + 1)
    assert.ok(batches.slice(0, 2).flat().includes(repair))
  })

test('the pins of a failed batch do not go before a repair', () => {
  const split = Array.from({ length: 100 }, (_, at) => replicaOf(`new ${at}`, { others: 0, isAlone: true }))
  const repair = replicaOf('repair', { sizeBytes: 1e9, proven: ['source'] })
  assert.ok(
    batchesOf([...split, repair])
      .slice(0, 2)
      .flat()
      .includes(repair),
  )
})
