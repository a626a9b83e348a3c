// `bench growth` at a tiny size: every row gives its figures for every size, and the counters see the work.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { platform } from '../../../src/base/platform.ts'
import { benchGrowth, growthLines } from '../../../src/lab/bench/growth/growth.ts'

const skip = !platform.hasLinuxCalls && 'it needs Linux'
const tiny = { files: 20, sizeBytes: 200_000, edits: 1, conflicts: 2, say: () => {} }

test('bench growth measures every row', { skip }, async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-bench-'))
  context.after(() => rm(directory, { recursive: true, force: true }))
  const common = { ...tiny, directory, signal: context.signal }
  const { figures } = await benchGrowth({ ...common, scales: [100], rows: ['edit', 'start', 'add', 'locked'] })
  const value = (what: string) => figures.find((figure) => figure.what === what)!.values[0]!
  assert.ok(figures.every(({ values }) => values.length === 1 && values[0]! >= 0))
  for (const name of ['edit', 'edit beside conflicts']) {
    assert.ok(value(`${name}: sent`) >= 20, 'the edited file goes to two peers')
    assert.ok(value(`${name}: read from files`) >= 10 && value(`${name}: written to files`) >= 20)
  }
  assert.ok(value('locked write in a series: sent') >= 8, 'each object goes to two peers')
  assert.ok(value('start and scan: private memory') > 10)
  assert.ok(value('add on 3 peers: as separate paths') > 0)
  assert.ok(value('add on 3 peers: CPU time per path and peer') > 0)

  const arrivals = await benchGrowth({ ...common, scales: [10], rows: ['file', 'deep'] })
  const [toOne, toTwo, levels, cpuMs] = arrivals.figures.map(({ values }) => values[0])
  assert.ok(toOne >= 100 && toTwo >= 100 && levels === 40 && cpuMs > 0, JSON.stringify(arrivals.figures))

  const result = await benchGrowth({ ...common, scales: [100, 10], rows: ['gc'] })
  const deleted = result.figures[0]!
  assert.ok(Math.min(...deleted.values) > 2_000, `deleted: ${deleted.values} kB`)
  assert.equal(deleted.ratio, deleted.values[1]! / deleted.values[0]!)
  assert.match(growthLines(result)[1]!, /10x +100x +ratio$/)
})

test('bench growth refuses unknown rows and scales, and impossible file sizes', { skip }, async ({ signal }) => {
  for (const wrong of [{ rows: ['edits'] }, { scales: [5] }, { sizeBytes: 10 }])
    await assert.rejects(benchGrowth({ ...tiny, directory: '', signal, ...wrong }), { code: 'REQUEST_INVALID' })
})
