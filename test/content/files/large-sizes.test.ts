// File nodes with sizes between 2 and 4 GiB, which protons-runtime 7.1.2 encodes wrongly, without the gigabytes below them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodePb, encodePb } from '../../../src/content/files/unixfs/dag-pb.ts'
import { unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { fileBlock, unixfsOf } from '../../../src/content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const GiB = 2 ** 30
const { cid } = Block.of(codecs.raw, Buffer.from('leaf'))
const nodeOf = (sizes) =>
  fileBlock(
    unixfsV1,
    sizes.map((sizeBytes) => ({ cid, sizeBytes, tsize: sizeBytes })),
  )

test('sizes from 2 to 4 GiB are written as varints', async () => {
  const { data } = decodePb(nodeOf([2 * GiB, 5]).bytes)
  assert.equal(Buffer.from(data).toString('hex'), '08021885808080082080808080082005')
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 5 * GiB }), { minLength: 1, maxLength: 4 }), (sizes) => {
      assert.deepEqual(unixfsOf(nodeOf(sizes)).linkSizes, sizes)
    }),
    { seed: 1 },
  )
})

test('a file of that size from an earlier release is readable, whatever bytes stand for its size', async () => {
  const sizes = [GiB, GiB, 7]
  const { data, links } = decodePb(nodeOf(sizes).bytes)
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 4, maxLength: 4 }), (junk) => {
      const damaged = Buffer.concat([data.subarray(0, 3), Uint8Array.of(7), junk, data.subarray(8)])
      assert.deepEqual(unixfsOf(Block.of(codecs.dagPb, encodePb(damaged, links))).linkSizes, sizes)
    }),
    { seed: 1, numRuns: 1_000 },
  )
})
