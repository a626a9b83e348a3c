// A key has the same partition as text and as bytes, whether or not its partition is cached.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partitionOf, positionOf } from '../../src/core/keyspace.ts'
import { partitionCount } from '../../src/core/limits.ts'

test('the partition of a key is the leading part of its position', () => {
  const keys = Array.from({ length: 3_000 }, (_, index) => `names/key-${index}`)
  for (const key of [...keys, ...keys.toReversed()]) {
    const partition = Number((positionOf(key) * BigInt(partitionCount)) >> 64n)
    assert.equal(partitionOf(key), partition)
    assert.equal(partitionOf(new TextEncoder().encode(key)), partition)
  }
})
