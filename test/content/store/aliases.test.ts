// The aliases of sealed blocks, added faster than the disk takes them.
import assert from 'node:assert/strict'
import test from 'node:test'
import { Aliases } from '../../../src/content/store/aliases.ts'
import { sha256 } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import { hide, plainCid, sealedCid } from '../../../src/core/sealed.ts'
import { MemoryTable } from '../../twins/table.ts'

test('a backlog of aliases starts one flush, and all of it becomes durable', async ({ mock }) => {
  const table = new MemoryTable()
  const aliases = new Aliases(table, async () => {})
  const flush = mock.method(aliases, 'flush')
  const digests = Array.from({ length: 3 * limits.tableBatchMax }, (_, at) => sha256(Buffer.from(String(at))))
  const aliasOf = (digest) => ({ hidden: hide(plainCid(digest), new Uint8Array(16)), keyId: 'A'.repeat(16) })
  for (const digest of digests) aliases.add(sealedCid(digest), aliasOf(digest))
  assert.equal(flush.mock.callCount(), 1)

  await aliases.flush()
  const reopened = new Aliases(table, async () => {})
  assert.ok(digests.every((digest) => reopened.get(sealedCid(digest))?.hidden.equals(aliasOf(digest).hidden)))
})
