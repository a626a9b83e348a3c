// `bench idle` at a tiny size: it sets up its cluster, and its counters see the peers.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { platform } from '../../../src/base/platform.ts'
import { benchIdle } from '../../../src/lab/bench/idle.ts'

const skip = !platform.hasLinuxCalls && 'it needs Linux'

test('bench idle gives each figure for each run', { skip }, async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-bench-'))
  context.after(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }))
  const options = { directory, folders: 2, files: 4, runs: 2, periodMs: 500, signal: context.signal, say: () => {} }
  const { figures } = await benchIdle(options)
  assert.deepEqual(
    figures.map(({ unit, values }) => [unit, values.length]),
    [
      ['%', 2],
      ['kB/h', 2],
      ['kB/h', 2],
      ['%', 2],
      ['kB/h', 2],
      ['kB/h', 2],
    ],
  )
  assert.ok(figures[0].values.every((percent) => percent > 0))
  await assert.rejects(benchIdle({ ...options, periodMs: 0 }), { code: 'REQUEST_INVALID' })
})
