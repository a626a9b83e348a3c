// A stream is added through memory that the store lends.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { addStream, discardingWriter } from '../../../src/content/files/add/add.ts'
import { defaultProfile as profile } from '../../../src/content/files/unixfs/profiles.ts'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'

const { chunkBytes } = profile

async function* piecesOf(bytes, failure) {
  for (let at = 0; at < bytes.length; at += 70_001) yield bytes.subarray(at, at + 70_001)
  if (failure) throw failure
}

function lendingWriter() {
  const [memory, blocks] = [new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), 2), []]
  const put = async (block) => {
    block.memory?.hold()
    blocks.push(block)
  }
  return { blocks, writer: { ...discardingWriter, put, lend: (sizeBytes) => memory.lend(sizeBytes) } }
}

for (const sizeBytes of [0, 5, chunkBytes, chunkBytes + 1, 4 * chunkBytes + 5])
  test(`the leaves of ${sizeBytes} bytes stay intact while the writer holds them`, async () => {
    const [{ writer, blocks }, content] = [lendingWriter(), randomBytes(sizeBytes)]
    await addStream({ writer }, piecesOf(content), { profile })
    const leaves = sizeBytes > chunkBytes ? blocks.slice(0, -1) : blocks
    assert.ok(content.equals(Buffer.concat(leaves.map(({ bytes }) => bytes))))
    assert.equal(leaves.filter(({ memory }) => memory).length, Math.min(2, Math.floor(sizeBytes / chunkBytes)))
    for (const { memory } of leaves) memory?.release()
    assert.ok(writer.lend(chunkBytes) && writer.lend(chunkBytes))
  })

test('a stream that breaks off returns its memory', async () => {
  const { writer } = lendingWriter()
  await assert.rejects(addStream({ writer }, piecesOf(randomBytes(100), new Error('cut')), { profile }), /cut/)
  assert.ok(writer.lend(chunkBytes) && writer.lend(chunkBytes))
})
