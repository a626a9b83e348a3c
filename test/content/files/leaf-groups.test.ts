// Small files of a directory are fetched straight to their paths. Each is fetched once, stored on the disk once, and
// later read from that path.
import assert from 'node:assert/strict'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { seededRandom } from '../../../src/base/random.ts'
import { encodePb } from '../../../src/content/files/unixfs/dag-pb.ts'
import { writeTo } from '../../../src/content/files/write/write.ts'
import { WrittenPieces } from '../../../src/content/files/write/written-pieces.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import type { BlockReader } from '../../../src/core/ports.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { piecesDeps } from './pieces.ts'
import { temporaryFolder } from './trees.ts'

/** A folder of 300 files, whose links claim what `claimed` says. */
async function scene(context: TestContext, claimed = (sizeBytes: number) => sizeBytes) {
  const path = join(await temporaryFolder(context), 'got')
  const leaves = Array.from({ length: 300 }, (_, at) => Block.of(codecs.raw, Buffer.from(`file ${at}`)))
  const links = leaves.map(({ cid, bytes }, at) => ({ name: `é${1_000 + at}`, cid, tsize: claimed(bytes.length) }))
  const root = Block.of(codecs.dagPb, encodePb(Uint8Array.of(8, 1), links))
  const blocks = new MemoryBlocks()
  for (const block of [root, ...leaves]) await blocks.put(block)
  const asked = { together: [] as CID[], alone: [] as CID[] }
  const reader: BlockReader = {
    get(cid) {
      if (cid.code === codecs.raw) asked.alone.push(cid)
      return blocks.get(cid)
    },
    async fetchAll(cids, { isKept, onLeaf } = {}) {
      if (isKept !== false) return
      asked.together.push(...cids)
      for (const cid of cids) onLeaf?.(cid, await blocks.get(cid))
    },
  }
  const deps = await piecesDeps(seededRandom(1))
  const get = () => writeTo({ ...deps, reader, pieces: new WrittenPieces(deps) }, root.cid, path, {})
  const pathOf = (at: number) => join(path, links[at]!.name)
  const assertAll = async () => {
    assert.equal((await readdir(path)).length, leaves.length)
    for (const [at, { bytes }] of leaves.entries()) assert.deepEqual(await readFile(pathOf(at)), bytes)
  }
  return { path, leaves, blocks, asked, deps, get, pathOf, assertAll }
}

test('small files are fetched together, and read from their paths while they are unchanged', async (context) => {
  const { leaves, asked, deps, get, pathOf, assertAll } = await scene(context)
  await get()
  await assertAll()
  assert.deepEqual([asked.together.length, asked.alone.length], [300, 0])
  for (const { cid, bytes } of leaves) assert.deepEqual(await deps.read(cid), bytes)
  await writeFile(pathOf(1), 'secret')
  await rm(pathOf(2))
  for (const { cid } of leaves.slice(1, 3))
    assert.deepEqual([await deps.read(cid), deps.readable.sizeOf(cid)], [undefined, undefined])
})

test('files that arrived before a failure are kept and not requested again', async (context) => {
  const { leaves, blocks, asked, get, assertAll } = await scene(context)
  blocks.delete(leaves[299]!.cid)
  await assert.rejects(get(), { code: 'NOT_FOUND' })
  await blocks.put(leaves[299]!)
  asked.together.length = 0
  const { files, kept } = await get()
  assert.deepEqual([files, kept, asked.together], [300, 299, [leaves[299]!.cid]])
  await assertAll()
})

test('an existing file of the same size with other content is neither accepted nor replaced', async (context) => {
  const { path, get, pathOf } = await scene(context)
  await mkdir(path)
  await writeFile(pathOf(1), 'my own')
  await assert.rejects(get(), { code: 'TARGET_EXISTS' })
  assert.equal(await readFile(pathOf(1), 'utf8'), 'my own')
})

test('files that are larger than their links say are not kept in memory together', async (context) => {
  const { asked, get, assertAll } = await scene(context, () => 1)
  await get()
  assert.equal(asked.alone.length, 300)
  await assertAll()
})
