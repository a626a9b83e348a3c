// The mutants that tools/mutate.ts makes, and its table of decisions and their tests.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import decisions from '../../tools/mutants/decisions.json' with { type: 'json' }
import { applyMutant, mutantsOf } from '../../tools/mutants/operators.ts'

const mutated = (code: string): string[] => mutantsOf(code).map((mutant) => applyMutant(code, mutant))

test('each mutant changes one operator', () => {
  assert.deepEqual(mutated('!a || b < c'), ['a || b < c', '!a && b < c', '!a || b <= c', '!a || b >= c'])
  assert.deepEqual(mutated('a.some(() => true)'), ['a.every(() => true)', 'a.some(() => false)'])
})

test('comments and strings are not mutated', () => {
  assert.deepEqual(mutated("('é + b') /* + */ + c"), ["('é + b') /* + */ - c"])
})

test('the table of decisions names files that exist', () => {
  const paths = Object.entries(decisions).flat(2)
  const missing = paths.filter((path) => !existsSync(join(import.meta.dirname, '../..', path)))
  assert.deepEqual(missing, [])
})
