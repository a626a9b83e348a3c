// A stash is a ref and a reflog, and a merge can take them from different machines.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planRepair } from '../../src/folders/git/repair.ts'
import { Repository } from '../../src/folders/git/repository.ts'

const [a, b, none] = ['a', 'b', '0'].map((digit) => digit.repeat(40))
const copy = (path, machine, text) => ({
  path: `${path} (conflict of ${machine}, 2026-12-24 18.05.11)`,
  machine,
  item: { cid: text, sizeBytes: text.length },
})

async function refsAddedFor(...copies) {
  const nodes = { row: async () => undefined }
  const repository = new Repository({ nodes, read: async ({ cid }) => Buffer.from(cid) }, {})
  repository.conflictCopies = async () => copies
  const { edits } = await planRepair(repository)
  return edits.filter(({ path, now }) => now && path.startsWith('refs/')).map(({ path }) => path)
}

test('the latest stash of a losing reflog gets exactly one ref, whichever ref won', async () => {
  const reflog = copy('logs/refs/stash', 'ben', `${none} ${a} older\n${a} ${b} latest\n`)
  const expected = ['refs/stash.conflict-ben-bbbbbbbb']
  assert.deepEqual(await refsAddedFor(reflog), expected)
  assert.deepEqual(await refsAddedFor(reflog, copy('refs/stash', 'ben', `${b}\n`)), expected)
})
