// Everything that a release offered to programs is still there. If this fails, restore what went missing: the records are
// generated from the releases by record.ts and are never edited.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { releases } from '../twins/last-release.ts'
import { breakingChanges, Facts } from './facts.ts'
import { readSurface, recordOf } from './surface.ts'

/** Where releases contradict each other the later one stands; docs/reference/upgrading.md lists these. */
const superseded = ['potluck add: lost --ignore=variadic']

const present = await readSurface(join(import.meta.dirname, '../..'))

for (const commit of releases)
  test(`the public surface of ${commit} is complete`, async () => {
    const recorded = Facts.parse(await readFile(recordOf(commit), 'utf8'))
    assert.ok(recorded.subjects.size > 100)
    assert.deepEqual(
      breakingChanges(recorded, present).filter((change) => !superseded.includes(change)),
      [],
    )
  })

test('removals, changed types and new requirements are breaking; additions and relaxations are not', () => {
  const changes = (before: string, now: string) => breakingChanges(Facts.parse(before), Facts.parse(now))
  assert.deepEqual(changes('a\tx=string|required', 'a, b\tx=string|number y=string'), [])
  assert.deepEqual(changes('a, b\tx=string', 'a\tx=number|required'), [
    'a: lost x=string',
    'a: new x=required',
    'b: lost x=string',
  ])
  assert.deepEqual(changes('json a\tx=1 y=1 z=1', 'json b\tx=1 y=1\njson c\tz=1'), ['json a: lost z=1'])
})
