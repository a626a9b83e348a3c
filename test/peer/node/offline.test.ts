// Reading content without a running peer, and which of its blocks are copied into the store.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { addStream } from '../../../src/content/files/add/add.ts'
import { linksBesidesPieces } from '../../../src/content/files/write/leaf-groups.ts'
import type { BlockStore, Lease } from '../../../src/core/ports.ts'
import { contentOf } from '../../../src/peer/ground/reading/content.ts'
import { tinyV1 } from '../../content/files/trees.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

test('pieces in user files are copied into the store only if the caller asks for that', async () => {
  const [readable, kept] = [new MemoryBlocks(), new MemoryBlocks()]
  const bytes = Buffer.from('twenty bytes of text')
  const { cid: root } = await addStream({ writer: readable }, Readable.from([bytes]), { profile: tinyV1 })
  const sizeOf = (cid: CID) => (readable.has(cid) ? 10 : undefined)
  const store = { get: readable.get.bind(readable), sizeOf, writer: () => kept } as Partial<BlockStore> as BlockStore
  await using content = contentOf({ store, online: undefined }, { root, lease: {} as Lease })
  await content.fetchDag(root, { linksOf: linksBesidesPieces })
  assert.equal(kept.size, 1, 'the root')
  await content.fetchDag(root)
  assert.equal(kept.size, readable.size)
})
