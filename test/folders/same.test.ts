// Comparing rows field by field gives the same result as comparing their encodings.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Block, codecs } from '../../src/core/block.ts'
import { rowBytes } from '../../src/folders/map/encoding.ts'
import { isSameRow } from '../../src/folders/map/same.ts'
import type { Row } from '../../src/folders/map/types.ts'

const few = fc.nat(1)
const cid = fc.constantFrom('a', 'b').map((text) => Block.of(codecs.raw, Buffer.from(text)).cid)
const dot = fc.record({ writer: fc.constantFrom('a', 'b'), count: few })
const content = { cid, sizeBytes: few, dagBytes: few }
const item = fc.oneof(
  fc.record({ type: fc.constant('file' as const), ...content, mode: few, mtimeMs: few }),
  fc.record({ type: fc.constant('link' as const), ...content }),
  fc.record({ type: fc.constant('folder' as const), mode: few }),
)
const entry = { dot, item, atMs: few, isCopy: fc.boolean() }
const version = fc.record({ ...entry, untilMs: few, by: fc.option(dot, { nil: undefined }) })
const time = fc.option(few, { nil: undefined })
const sums = { unixfsBytes: few, items: few, files: few, bytes: few, copies: few, odd: few, latestMs: few }
const below = fc.record({ names: cid, unixfsRoot: cid, ...sums, oldestMs: time })
const row: fc.Arbitrary<Row> = fc.record({
  live: fc.array(fc.record(entry), { maxLength: 2 }),
  past: fc.array(version, { maxLength: 2 }),
  purged: fc.array(dot, { maxLength: 2 }),
  below: fc.option(below, { nil: undefined }),
})

/** What is another in one place alone. */
const changed = fc.tuple(row, row, fc.nat(), fc.nat()).map(([a, b, part, at]): [Row, Row] => {
  const keys = ['live', 'past', 'purged', 'below'] as const
  const key = keys[part % keys.length]!
  if (key === 'below') {
    if (!a.below || !b.below) return [a, { ...a }]
    const names = Object.keys(a.below) as (keyof typeof a.below)[]
    const name = names[at % names.length]!
    return [a, { ...a, below: { ...a.below, [name]: b.below[name] } }]
  }
  return [a, { ...a, [key]: b[key] }]
})

test('two rows are equal if their encodings are', async () => {
  const bytes = (row: Row) => Buffer.from(rowBytes.encode(['name', row])).toString('hex')
  const check = ([a, b]: [Row, Row]) => assert.equal(isSameRow(a, b), bytes(a) === bytes(b))
  await fc.assert(fc.property(fc.oneof(changed, fc.tuple(row, row)), check), { numRuns: 2_000 })
})
