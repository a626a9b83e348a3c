// Everything that the last release offered to programs is still there. If this fails, restore what went missing: the
// record is generated from the release by record.ts and is never edited.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { lastRelease } from '../twins/last-release.ts'
import { breakingChanges, Facts } from './facts.ts'
import { readSurface, recordOf } from './surface.ts'

/** The breaks from which users gain. Each has its upgrade step in the changelog. */
const intended: RegExp[] = []

test(`the public surface of ${lastRelease} is complete`, async () => {
  const recorded = Facts.parse(await readFile(recordOf(lastRelease), 'utf8'))
  const present = await readSurface(join(import.meta.dirname, '../..'))

  assert.ok(recorded.subjects.size > 100)
  const changes = breakingChanges(recorded, present)
  const unintended = changes.filter((change) => !intended.some((pattern) => pattern.test(change)))
  const unmatched = intended.filter((pattern) => !changes.some((change) => pattern.test(change)))
  assert.deepEqual({ unintended, unmatched }, { unintended: [], unmatched: [] })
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
