// `bench work` at a tiny size: it sets up its cluster, and its counters see the peers.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { benchWork } from '../../../src/lab/bench/work.ts'

const skip = process.platform !== 'linux' && 'it needs Linux'

test('bench work gives each figure, and refuses bad options', { skip }, async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-work-'))
  context.after(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }))
  const options = { directory, runs: 1, files: 5, periodMs: 1_000, rows: ['plain'], signal: context.signal, say() {} }
  const { figures } = await benchWork(options)
  assert.equal(figures.length, 7)
  for (const { what, values } of figures) assert.ok(values.length === 1 && values[0] > 0, what)
  for (const bad of [{ periodMs: 0 }, { rows: ['other'] }])
    await assert.rejects(benchWork({ ...options, ...bad }), { code: 'REQUEST_INVALID' })
})
