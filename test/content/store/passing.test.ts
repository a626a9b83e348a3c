// Blocks that are only passed on: hashed once in a minute as long as nobody has written to their file, in memory that always comes
// back, and told as rotten or gone as all others are.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Block } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import { times } from '../../../src/core/times.ts'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { PassingReader } from '../../../src/content/store/passing.ts'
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
    found?.memory?.letGo()
    const lent = memory.lend(100_000)
    assert.ok(lent, 'the memory is back')
    lent.letGo()
    return found !== undefined
  }
  return { clock, file, isGiven }
}

test('what was hashed is not hashed again for a minute, unless its file was changed', async () => {
  const { clock, file, isGiven } = place()
  assert.equal(await isGiven(), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven(), true, 'nobody has looked')
  file.changedMs++
  assert.equal(await isGiven(), false)
  file.changedMs--
  await clock.advance(times.hashedForMs)
  assert.equal(await isGiven(), false)
})

test('a reader can have a block hashed each time', async () => {
  const { file, isGiven } = place()
  assert.equal(await isGiven({ isPassing: 'rehashed' }), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven({ isPassing: 'rehashed' }), false)
})

test('a file that was changed a moment ago may be changed again without showing it', async () => {
  const { clock, file, isGiven } = place()
  file.changedMs = clock.nowMs()
  assert.equal(await isGiven(), true)
  file.bytes[5]! ^= 1
  assert.equal(await isGiven(), false)
})

for (const { kind, withStore } of storeKinds)
  test(`whoever passes on blocks gets all of them, however many it holds: ${kind}`, () =>
    withStore(async (store) => {
      const blocks = Array.from({ length: limits.lentBlocksMax + 5 }, () => raw(randomBytes(50_000)))
      await putAll(store, blocks)
      for (let round = 0; round < 2; round++) {
        const found = await Promise.all(blocks.map(({ cid }) => store.get(cid, { isPassing: true })))
        assert.deepEqual(
          found.map(({ bytes }) => Buffer.from(bytes).toString('hex')),
          blocks.map(({ bytes }) => Buffer.from(bytes).toString('hex')),
        )
        for (const { memory } of found) memory?.letGo()
      }
    }))

test('a file that rots after it was passed on is found out by whoever reads it next', () =>
  withFolder(async (directory) => {
    await using store = await openStore(deps, { directory })
    await putAll(store, [block])
    const passOn = async ({ cid }: Block) => (await store.get(cid, { isPassing: true })).memory?.letGo()
    await passOn(block)
    const folder = join(directory, 'blocks')
    const [name] = (await readdir(folder, { recursive: true })).filter((name) => name.length > 20)
    const rotten = await readFile(join(folder, name!))
    rotten[7]! ^= 1
    await writeFile(join(folder, name!), rotten)
    await assert.rejects(passOn(block), { code: 'CORRUPT' })
    assert.equal(store.has(block.cid), false)
  }))
