// The cache of decoded nodes under a pass that is larger than it is.
import assert from 'node:assert/strict'
import test from 'node:test'
import { NodeCache } from '../../src/folders/map/node-cache.ts'

test('a pass displaces nothing from a full cache, and a node that is read twice stays', () => {
  const cache = new NodeCache({ keptWeight: 10, recentWeight: 2 })
  /** Returns the number of misses. */
  const read = (prefix, count) => {
    const keys = Array.from({ length: count }, (_, at) => prefix + at)
    const missed = keys.filter((key) => !cache.get(key))
    for (const key of missed) cache.set(key, { weight: 1 })
    return missed.length
  }
  assert.deepEqual([read('first', 8), read('first', 8)], [8, 0])
  read('pass', 100)
  assert.deepEqual([read('hot', 6), read('hot', 6), read('hot', 6)], [6, 4, 0])
  read('second pass', 100)
  assert.equal(read('hot', 4), 0)
  for (const key of ['hot0', 'second pass99']) {
    assert.ok(cache.get(key))
    cache.delete(key)
    assert.equal(cache.get(key), undefined)
  }
})
