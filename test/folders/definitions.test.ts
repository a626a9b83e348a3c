// Which concurrent definitions of a name are merged into one folder, and how the others are renamed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { isName } from '../../src/content/records/names.ts'
import { definitionOf, definitions } from '../../src/folders/registry/definitions.ts'
import { distinctName } from '../../src/folders/registry/free-name.ts'

const read = (values) => {
  const siblings = values.map(([id, atMs]) => {
    const origin = atMs === undefined ? undefined : { atMs, machine: 'm', hasEntries: false }
    return { value: definitions.encode({ id, keepMs: 1, origin }), author: 'peer' }
  })
  const { ids, rivals } = definitionOf({ key: 'folder/docs', siblings, context: '' })
  return [ids.join(''), rivals.map(({ id }) => id).join('')]
}

test('shared directories stay apart, and any other value makes them one folder', () => {
  assert.deepEqual(
    read([
      ['a', 2],
      ['b', 1],
      ['a', 3],
      ['b', 4],
    ]),
    ['b', 'a'],
  )
  assert.deepEqual(
    read([
      ['a', 2],
      ['b', undefined],
    ]),
    ['ab', ''],
  )
})

test('every machine computes the same result, and no ID is dropped', async () => {
  const value = fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.option(fc.nat(2), { nil: undefined }))
  await fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 5 }), (values) => {
      assert.deepEqual(read(values.toReversed()), read(values))
      assert.deepEqual([...read(values).join('')].sort(), [...new Set(values.map(([id]) => id))].sort())
    }),
    { seed: 1 },
  )
})

test('a distinct name is a valid name', () => {
  assert.equal(distinctName('Documents', "Ben's PC", 2), 'Documents-ben-s-pc-2')
  assert.ok(isName(distinctName('ü'.repeat(2_000), '電腦', 1)))
})
