// The pure decisions of uploads, batches and listings.

import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { foldedName } from '../../../../src/content/files/write/names.ts'
import { Contents, placeArrival } from '../../../../src/peer/ground/folders/naming.ts'
import { outermost } from '../../../../src/peer/operations/folders/batches.ts'
import { sortEntries } from '../../../../src/peer/operations/folders/browse.ts'

const options = { seed: 1, numRuns: 500 }
const name = fc.constantFrom(
  'image.jpg',
  'image (2).jpg',
  'image (3).jpg',
  'IMAGE.JPG',
  '\u00e9',
  'e\u0301',
  'a',
  '.a',
  `${'é'.repeat(125)}.jpg`,
)
const arrival = fc.record({ name, cid: fc.constantFrom('1', '2', '3', '4', '5'), anyName: fc.boolean() })

test('no uploaded file hides another, and uploading the same files again skips them all', async () => {
  const property = fc.property(fc.array(arrival, { maxLength: 20 }), name, (arrivals, directory) => {
    const contents = new Contents(new Map([[directory, { type: 'folder', cid: '1' }]]))
    const folded = new Set([foldedName(directory)])
    for (const one of arrivals) {
      const { name, outcome } = placeArrival(contents, one)
      assert.equal(folded.has(foldedName(name)), outcome === 'skipped')
      assert.ok(Buffer.byteLength(name) <= 255)
      if (outcome === 'skipped') assert.deepEqual(contents.find(name), { name, type: 'file', cid: one.cid })
      else assert.equal(outcome, folded.has(foldedName(one.name)) ? 'renamed' : 'added')
      contents.add(name, { type: 'file', cid: one.cid })
      folded.add(foldedName(name))
    }
    for (const one of arrivals.toReversed()) assert.equal(placeArrival(contents, one).outcome, 'skipped')
    assert.equal(placeArrival(contents, { name: directory, cid: 'new', replace: true }).outcome, 'renamed')
  })
  await fc.assert(property, options)
})

test('a batch covers each path exactly once', async () => {
  const path = fc.array(fc.constantFrom('a', 'ab', 'b'), { minLength: 1, maxLength: 3 }).map((names) => names.join('/'))
  const property = fc.property(fc.array(path), (paths) => {
    const kept = outermost(paths.map((path) => `./${path}/`))
    assert.ok(kept.every((path) => paths.includes(path)))
    for (const path of paths) assert.equal(kept.filter((one) => `${path}/`.startsWith(`${one}/`)).length, 1)
  })
  await fc.assert(property, options)
})

test('the order of a listing does not depend on the order in which it was read', async () => {
  const entry = fc.record({
    name: fc.constantFrom('a', 'A', 'á', 'photo 2', 'photo 02', 'photo 10'),
    type: fc.constantFrom('file', 'folder'),
    size: fc.nat(2),
    changedMs: fc.nat(2),
  })
  const entries = fc.uniqueArray(entry, { selector: ({ name }) => name })
  const property = fc.property(entries, fc.constantFrom('name', 'date', 'size'), fc.boolean(), (all, sort, down) => {
    const sorted = sortEntries(all, sort, down)
    assert.deepEqual(sortEntries(all.toReversed(), sort, down), sorted)
    const value = (one) => ({ date: one.changedMs, size: one.size, name: Number(/\d+/.exec(one.name) ?? 0) })[sort]
    const ranks = sorted.map((one) => (one.type === 'file' ? 100 : 0) + (down ? -value(one) : value(one)))
    assert.deepEqual(
      ranks,
      ranks.toSorted((a, b) => a - b),
    )
  })
  await fc.assert(property, options)
})
