// The names of conflict copies: every file name yields one that a disk can store.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { nameBeside } from '../../src/folders/map/conflict-names.ts'
import { emptyRow } from '../../src/folders/map/entries.ts'
import { isShortName } from '../../src/folders/map/names.ts'
import { shownIn } from '../../src/folders/map/shown.ts'
import { fileOf } from './machines.ts'

const tail = 'conflict of ben, 2026-12-24 18.05.11'

test('the extension stays at the end', () => {
  assert.equal(nameBeside('notes.txt', tail), `notes (${tail}).txt`)
})

test('a long name is truncated, wherever its last dot is', async () => {
  await fc.assert(
    fc.property(fc.nat(84), fc.constantFrom('aaa', '字'), (before, letters) => {
      const beside = nameBeside(`${letters.repeat(before)}.${letters.repeat(84 - before)}`, tail)
      assert.ok(isShortName(beside) && beside.includes(tail), beside)
    }),
    { examples: [[1, 'aaa']] },
  )
})

test('copies of long names that differ only at their ends have names of their own', () => {
  const live = ['anna', 'ben'].map((writer) => ({
    dot: { writer, count: 1 },
    item: fileOf(writer),
    atMs: 0,
    isCopy: false,
  }))
  const shown = shownIn([...'abcd'].map((last) => ['s'.repeat(254) + last, { ...emptyRow, live }]))
  assert.equal(new Set(shown.map(({ name }) => name)).size, 8)
})
