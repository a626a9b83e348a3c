// Names beside a name: whatever a file is called, there is one that a disk can write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { isName } from '../../src/folders/map/encoding.ts'
import { nameBeside } from '../../src/folders/map/shown.ts'

const tail = 'conflict of ben, 2026-12-24 18.05.11'

test('the extension stays at the end', () => {
  assert.equal(nameBeside('notes.txt', tail), `notes (${tail}).txt`)
})

test('a long name is cut, wherever its last dot is', () => {
  fc.assert(
    fc.property(fc.nat(84), fc.constantFrom('aaa', '字'), (before, letters) => {
      const beside = nameBeside(`${letters.repeat(before)}.${letters.repeat(84 - before)}`, tail)
      assert.ok(isName(beside) && beside.includes(tail), beside)
    }),
    { examples: [[1, 'aaa']] },
  )
})
