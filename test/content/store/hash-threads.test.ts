// Only large transfers are hashed on other threads, and their digests are used instead of hashing again.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { HashThreads, hashThreadsFor } from '../../../src/content/store/hash-threads.ts'
import { Block, codecs, hashAheadFor, sha256Code, sha256Text } from '../../../src/core/block.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { raw } from './stores.ts'

const MiB = 1024 * 1024
const bytes = randomBytes(MiB)

test('threads are used only in Node.js with a core to spare, and leave half of the pool to the disks', async () => {
  const machines = fc.record({
    cores: fc.integer({ min: 1, max: 64 }),
    poolThreads: fc.integer({ min: 1, max: 64 }),
    isNode: fc.boolean(),
  })
  await fc.assert(
    fc.property(machines, (machine) => {
      const threads = hashThreadsFor(machine)
      assert.equal(threads > 0, machine.isNode && machine.cores > 1 && machine.poolThreads > 1)
      assert.ok(threads <= machine.poolThreads / 2 && threads <= machine.cores)
    }),
  )
})

test('small blocks, short transfers and slow ones stay on the main thread', async () => {
  const clock = new VirtualClock()
  const threads = new HashThreads(clock, 2)
  for (let count = 0; count < 8; count++) assert.equal(threads.sha256(bytes), undefined)

  assert.equal(await threads.sha256(bytes), sha256Text(bytes))
  assert.equal(threads.sha256(bytes.subarray(0, 100_000)), undefined)

  for (let count = 0; count < 100; count++) {
    await clock.advance(100)
    assert.equal(threads.sha256(bytes), undefined)
  }

  const none = new HashThreads(clock, 0)
  for (let count = 0; count < 20; count++) assert.equal(none.sha256(bytes), undefined)
})

function lent(sha256: (bytes: Uint8Array) => Promise<string>) {
  const pool = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), 1)
  pool.hashThreads = { sha256 }
  const memory = pool.lend(MiB)!
  memory.bytes.set(bytes)
  return { pool, memory }
}

test('a digest from another thread stands for exactly the bytes that were hashed', async () => {
  // A wrong digest shows when the main thread does not hash.
  const other = raw('other')
  const { pool, memory } = lent(async () => sha256Text(other.bytes))
  assert.equal(hashAheadFor(0x1e, memory), undefined, 'BLAKE3 has no use for it')
  await hashAheadFor(sha256Code, memory)

  assert.ok(Block.of(codecs.raw, memory.bytes, 1, memory).cid.equals(other.cid))
  assert.throws(() => Block.verify(raw(bytes).cid, memory.bytes, memory), { code: 'MISMATCH' })
  assert.equal(Block.matching(other.cid, memory.bytes.subarray(1), memory), undefined)

  memory.release()
  const next = pool.lend(MiB)!
  assert.equal(Block.matching(other.cid, next.bytes, next), undefined, 'the digest ends with its loan')
})

test('if the other thread fails, the main thread hashes', async () => {
  const { memory } = lent(() => Promise.reject(new Error('out of memory')))
  await hashAheadFor(sha256Code, memory)
  assert.ok(Block.of(codecs.raw, memory.bytes, 1, memory).cid.equals(raw(bytes).cid))
})
