// Reads that only forward a block's bytes: an unchanged file is hashed once a minute, buffers always return to the
// pool, and corrupt or missing blocks are reported as for any read.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { storeLimits, storeTimes } from '../../../src/content/store/limits.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { PassingReader } from '../../../src/content/store/passing.ts'
import type { Block } from '../../../src/core/block.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { deps, putAll, raw, storeKinds, withFolder } from './stores.ts'

const block = raw(randomBytes(100_000))

/** One file, which the test changes. */
function place() {
  const clock = new VirtualClock()
  const memory = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), 1)
  const file = { bytes: new Uint8Array(block.bytes), changedMs: clock.nowMs() - 60_000 }
  const readInto = async (into: Uint8Array) => {
    into.set(file.bytes.subarray(0, into.byteLength))
    return file.changedMs
  }
  const entry = () => ({ kind: 'file', fileId: 'a', sizeBytes: 100_000, generation: 1, mark: 0 }) as const
  const reader = new PassingReader({ catalog: { entry }, files: { memory, readInto }, clock })
  const isGiven = async (options = {}) => {
    const found = await reader.read(block.cid, options)
    found?.memory?.release()
    const lent = memory.lend(100_000)
    assert.ok(lent, 'the memory is back')
    lent.release()
    return found !== undefined
  }
  return { clock, file, isGiven }
}

test('a verified block is not hashed again for a minute, unless its file changes', async () => {
  const { clock, file, isGiven } = place()
  assert.equal(await isGiven(), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven(), true, 'nobody has looked')
  file.changedMs++
  assert.equal(await isGiven(), false)
  file.changedMs--
  await clock.advance(storeTimes.hashedForMs)
  assert.equal(await isGiven(), false)
})

test('a reader can have a block hashed each time', async () => {
  const { file, isGiven } = place()
  assert.equal(await isGiven({ isPassing: 'rehashed' }), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven({ isPassing: 'rehashed' }), false)
})

test('a file that has just changed is hashed again, since its timestamp may hide a second change', async () => {
  const { clock, file, isGiven } = place()
  file.changedMs = clock.nowMs()
  assert.equal(await isGiven(), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven(), false)
})

for (const { kind, withStore } of storeKinds)
  test(`a forwarding reader gets every block, however many buffers it holds: ${kind}`, () =>
    withStore(async (store) => {
      const blocks = Array.from({ length: storeLimits.lentBlocksMax + 5 }, () => raw(randomBytes(50_000)))
      await putAll(store, blocks)
      for (let round = 0; round < 2; round++) {
        const found = await Promise.all(blocks.map(({ cid }) => store.get(cid, { isPassing: true })))
        assert.deepEqual(
          found.map(({ bytes }) => Buffer.from(bytes).toString('hex')),
          blocks.map(({ bytes }) => Buffer.from(bytes).toString('hex')),
        )
        for (const { memory } of found) memory?.release()
      }
    }))

test('the next read detects a file that became corrupt after it was forwarded', () =>
  withFolder(async (directory) => {
    await using store = await openStore(deps, { directory })
    await putAll(store, [block])
    const passOn = async ({ cid }: Block) => (await store.get(cid, { isPassing: true })).memory?.release()
    await passOn(block)
    const folder = join(directory, 'blocks')
    const [name] = (await readdir(folder, { recursive: true })).filter((name) => name.length > 20)
    const rotten = await readFile(join(folder, name!))
    rotten[7]! ^= 1
    await writeFile(join(folder, name!), rotten)
    await assert.rejects(passOn(block), { code: 'CORRUPT' })
    assert.equal(store.has(block.cid), false)
  }))
