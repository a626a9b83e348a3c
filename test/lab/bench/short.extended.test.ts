// Runs each file benchmark at a tiny size, and checks that it reports figures, whatever their values.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { benchAdd } from '../../../src/lab/bench/add.ts'
import { benchCompare } from '../../../src/lab/bench/compare.ts'
import { benchFetch } from '../../../src/lab/bench/fetch.ts'
import { benchLine } from '../../../src/lab/bench/line.ts'
import { benchReach } from '../../../src/lab/bench/reach.ts'
import { lines } from '../../../src/lab/bench/report.ts'
import { benchRest } from '../../../src/lab/bench/rest.ts'

for (const [name, bench] of Object.entries({
  add: benchAdd,
  fetch: benchFetch,
  compare: benchCompare,
  line: benchLine,
  reach: benchReach,
  rest: benchRest,
}))
  test(`bench ${name} gives figures`, async (context) => {
    const directory = await mkdtemp(join(tmpdir(), 'potluck-bench-'))
    context.after(() => rm(directory, { recursive: true, force: true }))
    const small = { directory, runs: 1, sizeBytes: 3_000_000, files: 20 }
    const result = await bench({ ...small, signal: context.signal, say: () => {} })
    const measured = result.figures.flatMap(({ values, ceiling, others = [] }) =>
      [values, ...[ceiling ?? [], others].flat().map((beside) => beside.values)].map((each) => each.length),
    )
    assert.ok(measured.length > 0 && measured.every((count) => count === 1))
    assert.equal(lines(result).length, result.figures.length + 1)
  })
