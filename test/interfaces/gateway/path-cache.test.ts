// The cache of resolved paths keeps CIDs, and not the blocks in which they were found.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { directoryBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { PathCache } from '../../../src/interfaces/gateway/path-cache.ts'

test("a cached path does not keep its directory's bytes", async () => {
  const file = Block.of(codecs.raw, Buffer.from('text'))
  const links = Array.from({ length: 500 }, (_, at) => ({ name: `${1000 + at}`, cid: file.cid, tsize: 4 }))
  const directory = directoryBlock(unixfsV1, links)
  const content = { get: async (cid) => Block.known(cid, cid.equals(file.cid) ? file.bytes : directory.bytes) }

  const cache = new PathCache()
  const resolve = () => cache.resolve({ content }, { root: directory.cid, path: ['1007'] })
  await resolve()
  const { cid } = await resolve()

  assert.equal(`${cid}`, `${file.cid}`)
  assert.notEqual(cid.bytes.buffer, directory.bytes.buffer)
})
