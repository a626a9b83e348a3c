// Reading the subpaths of a partial folder.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parseSelection } from '../../src/folders/open/selection.ts'

const covers = (paths: readonly string[], path: string) => paths.some((one) => `${path}/`.startsWith(`${one}/`))

test('a selection covers the same paths as what was typed, with no entry inside another', async () => {
  const names = fc.array(fc.constantFrom('a', 'ab', 'a b', 'ä', '...'), { minLength: 1, maxLength: 3 })
  const typed = fc.tuple(fc.constantFrom('', './'), names, fc.constantFrom('/', '//', '/./'), fc.constantFrom('', '/'))
  const property = fc.property(fc.array(typed, { minLength: 1 }), names, (all, probe) => {
    const selection = parseSelection(all.map(([start, names, between, end]) => start + names.join(between) + end))!
    const meant = all.map(([, names]) => names.join('/'))
    assert.equal(covers(selection, probe.join('/')), covers(meant, probe.join('/')))
    for (const [at, path] of selection.entries()) assert.ok(!covers(selection.toSpliced(at, 1), path))
    assert.deepEqual(parseSelection(selection.toReversed()), selection)
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

test('the top of the folder selects all of it', () => {
  assert.equal(parseSelection(['a', './']), undefined)
})

test('paths that leave the folder or cannot exist are refused, and so are too many', () => {
  const many = Array.from({ length: 1_001 }, (_, at) => `d/${at}`)
  for (const bad of [[], [''], ['/a'], ['/'], ['a/../b'], ['a\0'], ['\ud800'], ['x'.repeat(256)], [1], 'a', many])
    assert.throws(() => parseSelection(bad as string[]), { code: 'SELECTION_INVALID' }, String(bad))
  assert.deepEqual(parseSelection([...many, 'd']), ['d'])
})
