// Uploads and imports go through memory that the store lends, and an archive reads each block once.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import * as dagPb from '@ipld/dag-pb'
import * as fc from 'fast-check'
import { UnixFS } from 'ipfs-unixfs'
import { discardingWriter } from '../../../src/content/files/add/add.ts'
import { addUpload } from '../../../src/content/files/add/upload.ts'
import { exportCar, importCar } from '../../../src/content/files/read/car.ts'
import { readFile } from '../../../src/content/files/read/read.ts'
import { resolvePath } from '../../../src/content/files/read/resolve.ts'
import { tarOf } from '../../../src/content/files/read/tar.ts'
import { unixfsV0 } from '../../../src/content/files/unixfs/profiles.ts'
import { leafBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { freedAfterUse } from '../../../src/interfaces/http/kubo/multipart.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

const content = randomBytes(3 * unixfsV0.chunkBytes + 50_000)

/** Pieces as the RPC gives them: each is freed when the next is asked for. */
function piecesOf(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += 70_001) yield new Uint8Array(bytes.subarray(at, at + 70_001))
  }
  return freedAfterUse(pieces())
}

/** A writer with one pooled buffer, so a buffer that is not returned shows at the next block. */
function lendingWriter() {
  const memory = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), 1)
  const blocks = new MemoryBlocks()
  const writer = {
    ...discardingWriter,
    lentCount: 0,
    lend: (sizeBytes: number) => memory.lend(sizeBytes),
    async put(block) {
      if (block.memory) writer.lentCount++
      await blocks.put(block.lasting())
    },
  }
  return { blocks, writer }
}

async function upload(writer, files: [string, Uint8Array][], profile = unixfsV0) {
  async function* entries() {
    for (const [path, bytes] of files)
      yield { type: 'file', path: path.split('/'), content: piecesOf(bytes), attributes: {} }
  }
  const [root] = await addUpload(writer, entries(), { profile, attributes: {}, entriesMax: 1_000, onAdded: () => {} })
  return root.cid
}

test('a dag-pb leaf has the bytes that the libraries give it', async () => {
  const isSame = (sizeBytes: number, isTrickle: boolean) => {
    const data = content.subarray(0, sizeBytes)
    const Data = new UnixFS({ type: isTrickle ? 'raw' : 'file', data }).marshal()
    return Buffer.compare(leafBlock({ ...unixfsV0, isTrickle }, data).bytes, dagPb.encode({ Data, Links: [] })) === 0
  }
  await fc.assert(fc.property(fc.oneof(fc.nat(200), fc.nat(300_000)), fc.boolean(), isSame), { examples: [[0, false]] })
})

for (const rawLeaves of [false, true])
  test(`an upload copies its ${rawLeaves ? 'raw' : 'dag-pb'} leaves into pooled buffers`, async () => {
    const { blocks, writer } = lendingWriter()
    const root = await upload(writer, [['file', content]], { ...unixfsV0, rawLeaves })
    assert.ok(content.equals(await buffer(readFile(blocks, root))))
    assert.equal(writer.lentCount, 4)
  })

test('an import reads large blocks into pooled buffers, and returns them if the CAR is damaged', async () => {
  const source = new MemoryBlocks()
  const root = await upload(source, [['file', content]])
  const car = await buffer(exportCar(source, [root]))
  const { blocks, writer } = lendingWriter()

  const damaged = Buffer.from(car)
  damaged[100_000] ^= 1
  await assert.rejects(importCar({ writer }, piecesOf(damaged)), { code: 'MISMATCH' })
  await assert.rejects(importCar({ writer }, piecesOf(car.subarray(0, 100_000))), { code: 'CAR_TRUNCATED' })

  await importCar({ writer }, piecesOf(car))
  assert.ok(content.equals(await buffer(readFile(blocks, root))))
  assert.equal(writer.lentCount, 4)
})

test('a TAR of small files reads each block once, and comes in batches', async () => {
  const blocks = new MemoryBlocks()
  const files = Array.from({ length: 100 }, (_, index) => [`top/${index % 3}/${index}`, randomBytes(500)])
  const root = await resolvePath(blocks, { root: await upload(blocks, files), path: [] })

  const chunks = await Array.fromAsync(tarOf(blocks, root, 'top', { defaultMtimeMs: 0 }))
  assert.equal(blocks.asked.length, blocks.size)
  assert.equal(chunks.length, 2)
})
