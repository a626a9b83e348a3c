// Writes into a file, against a plain buffer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { spliceFile } from '../../../src/content/files/edit/splice-file.ts'
import { readFile } from '../../../src/content/files/read/read.ts'
import { encodePb } from '../../../src/content/files/unixfs/dag-pb.ts'
import { unixfsV0 } from '../../../src/content/files/unixfs/profiles.ts'
import { fileBlock, leafBlock, partOf, unixfsOf } from '../../../src/content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

class File {
  blocks = new MemoryBlocks()
  readCount = 0
  profile
  root

  constructor(rawLeaves = false) {
    this.profile = { ...unixfsV0, chunkBytes: 4, linksMax: 4, rawLeaves }
    this.root = fileBlock(this.profile, [])
  }

  async leaf(text) {
    const block = leafBlock(this.profile, Buffer.from(text))
    await this.blocks.put(block)
    return partOf(block, text.length)
  }

  async write(offset, texts) {
    const get = (cid) => {
      this.readCount++
      return this.blocks.get(cid)
    }
    const leaves = await Promise.all(texts.map((text) => this.leaf(text)))
    const deps = { profile: this.profile, reader: { get }, writer: this.blocks }
    this.root = await this.blocks.get((await spliceFile(deps, this.root, { offset, leaves })).cid)
  }

  async text() {
    return Buffer.concat(await Array.fromAsync(readFile(this.blocks, this.root.cid))).toString()
  }

  async depth(block = this.root) {
    const { links } = unixfsOf(block)
    assert.ok(links.length <= this.profile.linksMax)
    const below = await Promise.all(links.map(async ({ cid }) => this.depth(await this.blocks.get(cid))))
    return 1 + Math.max(0, ...below)
  }
}

/** A root with content of its own before its link, as Kubo makes when it appends to a leaf. */
async function rootWithData(file) {
  const { cid, tsize } = await file.leaf('ijkl')
  const data = Buffer.concat([Buffer.of(0x08, 2, 0x12, 8), Buffer.from('abcdefgh'), Buffer.of(0x18, 12, 0x20, 4)])
  return Block.of(codecs.dagPb, encodePb(data, [{ name: '', cid, tsize }]))
}

const starts = [
  ['', (file) => file.root],
  ['abcdefghi', (file) => leafBlock(file.profile, Buffer.from('abcdefghi'))],
  ['abcdefghijkl', rootWithData],
]

test('a file has what was written last at each offset, and zeros in its gaps', () => {
  const texts = fc.array(fc.string({ unit: fc.constantFrom(...'XYZ'), minLength: 1, maxLength: 4 }), { maxLength: 8 })
  const writes = fc.array(fc.tuple(fc.nat(70), texts), { minLength: 1, maxLength: 12 })

  return fc.assert(
    fc.property(fc.constantFrom(...starts), fc.boolean(), writes, async ([text, rootOf], rawLeaves, all) => {
      const file = new File(rawLeaves)
      file.root = await rootOf(file)

      let model = text
      for (const [offset, leaves] of all) {
        await file.write(offset, leaves)
        const written = leaves.join('')
        model = model.slice(0, offset).padEnd(offset, '\0') + written + model.slice(offset + written.length)
        assert.equal(await file.text(), model)
      }
    }),
  )
})

test('a file stays shallow, and a write reads only the way to its range', async () => {
  for (const offsetOf of [(count) => count, (count) => 400 - count]) {
    const file = new File()
    for (let count = 0; count < 400; count++) await file.write(offsetOf(count), ['x'])

    const depth = await file.depth()
    assert.ok(depth <= 10, `${depth} levels`)

    file.readCount = 0
    await file.write(100, ['yyyy', 'yyyy'])
    assert.ok(file.readCount <= 2 * depth)
  }
})

test('a file whose sizes are wrong, and a huge gap, are refused', async () => {
  const file = new File()
  await assert.rejects(file.write(2 ** 40, ['x']), { code: 'DAG_TOO_LARGE' })

  file.root = fileBlock(file.profile, [{ ...(await file.leaf('abc')), sizeBytes: 4 }])
  await assert.rejects(file.write(1, ['x']), { code: 'DAG_INVALID' })
})
