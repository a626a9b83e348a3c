// The buffer pool: a buffer is never lent twice at once, always returns to the pool, and is not reused before its block
// is written.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { truncateSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { addPath } from '../../../src/content/files/add/add.ts'
import { readFile } from '../../../src/content/files/read/read.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { storeLimits } from '../../../src/content/store/limits.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { lentInMemoryMax, MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs, type LentMemory } from '../../../src/core/block.ts'
import { temporaryFolder } from '../files/trees.ts'

const KiB = 1024

test('in any order of lending, holding and releasing, no buffer is shared and all return to the pool', async () => {
  const step = fc.oneof(fc.constant('lend'), fc.constant('hold'), fc.constant('let go'))
  await fc.assert(
    fc.property(fc.array(fc.tuple(step, fc.nat(1_000)), { maxLength: 200 }), (steps) => {
      const memory = new BlockMemory(2, (sizeBytes) => new ArrayBuffer(sizeBytes))
      const held: { lent: LentMemory; holders: number }[] = []
      for (const [what, number] of steps) {
        const one = held[number % Math.max(1, held.length)]
        if (what === 'lend') {
          const lent = memory.lend(100 * KiB + number)
          assert.equal(lent === undefined, held.length === storeLimits.lentBlocksMax)
          if (lent) held.push({ lent, holders: 1 })
        } else if (one && what === 'hold') {
          one.lent.hold()
          one.holders++
        } else if (one) {
          one.lent.release()
          if (--one.holders === 0) held.splice(held.indexOf(one), 1)
        }
        assert.equal(new Set(held.map(({ lent }) => lent.bytes.byteOffset)).size, held.length)
      }
      for (const { lent, holders } of held) for (let left = holders; left > 0; left--) lent.release()
      for (let count = 0; count < storeLimits.lentBlocksMax; count++) assert.ok(memory.lend(100 * KiB))
    }),
  )
})

test('a released buffer can be neither held nor released again', () => {
  const lent = new BlockMemory(0).lend(100 * KiB)!
  lent.release()
  assert.throws(() => lent.hold())
  assert.throws(() => lent.release())
})

test('a block is written intact although its buffer is reused as soon as it is free', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ disk, linksOf, commit: () => new Promise((resolve) => setImmediate(resolve)) })
  const writer = store.writer(store.lease('test'))
  const blocks: Block[] = []
  for (let count = 0; count < 100; count++) {
    const bytes = randomBytes(40 * KiB + count)
    const block = Block.of(codecs.raw, bytes)
    // Every third is here already, or on its way.
    for (const { cid } of count % 3 === 0 ? [block, block] : [block]) {
      const memory = writer.lend!(bytes.byteLength)
      memory?.bytes.set(bytes)
      await writer.put(memory ? Block.verify(cid, memory.bytes, memory) : block)
      memory?.release()
    }
    blocks.push(block)
  }
  await writer.flush()
  const again = await openMemoryStore({ disk, linksOf })
  for (const { cid, bytes } of blocks) assert.deepEqual(Buffer.from((await again.get(cid)).bytes), bytes)
  const lent = Array.from({ length: lentInMemoryMax }, () => writer.lend!(100 * KiB))
  assert.ok(lent.every(Boolean), 'all of it is back')
})

test('adding a file uses pooled buffers, and returns them even if the file shrinks meanwhile', async (context) => {
  const path = join(await temporaryFolder(context), 'file')
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ disk, linksOf, commit: () => new Promise((resolve) => setImmediate(resolve)) })
  const writer = store.writer(store.lease('test'))
  const profile = { ...unixfsV1, chunkBytes: 40 * KiB }
  const bytes = randomBytes(50 * profile.chunkBytes + 1)
  await writeFile(path, bytes)
  const { cid } = await addPath({ writer }, path, { profile })
  await writer.flush()
  const again = await openMemoryStore({ disk, linksOf })
  assert.deepEqual(Buffer.concat(await Array.fromAsync(readFile(again, cid))), bytes)

  const onProgress = () => truncateSync(path, 10 * profile.chunkBytes)
  await assert.rejects(addPath({ writer }, path, { profile, onProgress }), { code: 'FILE_CHANGED' })
  await writer.flush()
  const lent = Array.from({ length: lentInMemoryMax }, () => writer.lend!(100 * KiB))
  assert.ok(lent.every(Boolean), 'all of it is back')
})
