// The decisions of making a folder private: whose announcement counts, and which machines the plain groups wait for.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { awaitedMachines } from '../../../src/folders/conversion/awaited.ts'
import { definitionOf, definitions, replacedBySharing } from '../../../src/folders/registry/definitions.ts'

const converted = { ids: ['old'], to: 'private-1' }
const written = (author, defined) => ({ author, value: definitions.encode({ keepMs: 1, ...defined }) })
const read = (...siblings) => definitionOf({ key: 'folder/a', siblings, context: 'v' }, (author) => author === 'admin')

test("an admin's announcement ends the plain folder, also beside a concurrent definition of it", () => {
  const found = read(written('admin', { id: 'old', converted }), written('member', { id: 'old' }))
  assert.deepEqual([found.isEnded, found.ids, found.converted], [true, [], [converted]])
  assert.equal(replacedBySharing(found), undefined)
})

test("a member's announcement is an ordinary definition", () => {
  const found = read(written('member', { id: 'old', converted }))
  assert.deepEqual([found.isEnded, found.ids, found.converted], [false, ['old'], []])
})

test('the announcement stays beside a new folder of that name', () => {
  const found = read(written('admin', { id: 'old', converted }), written('member', { id: 'new' }))
  assert.deepEqual([found.isEnded, found.ids, found.converted], [false, ['new'], [converted]])
})

test('only absent machines with the whole folder, and those that may not write, are not waited for', async () => {
  const keeps = fc.constantFrom('all', 'files', 'nothing', undefined)
  const head = fc.record({ peer: fc.uuid(), keeps, isAway: fc.boolean(), isExcluded: fc.boolean() })
  const property = fc.property(fc.uniqueArray(head, { selector: ({ peer }) => peer }), (heads) => {
    const awaited = awaitedMachines(heads, [], heads.length + 1)
    for (const { peer, keeps, isAway, isExcluded } of heads) {
      const hasItAll = keeps === 'all' || keeps === undefined
      assert.equal(!awaited.includes(peer), isExcluded || (isAway && hasItAll))
    }
  })
  await fc.assert(property, { seed: Number(process.env.POTLUCK_TEST_SEED ?? 1) })
})

test('without a majority, unreachable members are waited for', () => {
  assert.deepEqual([awaitedMachines([], ['a'], 3), awaitedMachines([], ['b', 'a'], 4)], [[], ['a', 'b']])
})
