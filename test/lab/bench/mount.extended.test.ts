// `bench mount` at a tiny size: two rows give their figures, and the laptop really fetches what it reads.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { benchMount } from '../../../src/lab/bench/mount.ts'
import { noFuse } from '../../peer/fuse/fuse.ts'

const skip = process.platform === 'linux' ? noFuse : 'it needs Linux'

test('bench mount measures cold peers', { skip }, async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-bench-'))
  context.after(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }))
  const options = { directory, files: 20, sizeBytes: 4e6, runs: 1, signal: context.signal, say: () => {} }
  const { figures } = await benchMount({ ...options, rows: ['seek', 'change'] })
  assert.equal(figures.map(({ unit }) => unit).join(' '), 'MB s')
  for (const { what, values, others } of figures)
    for (const [value] of [values, ...others.map((other) => other.values)]) assert.ok(value > 0, what)
  assert.ok(figures[0].values[0] > 1, 'the seek starts with an empty cache')
  await assert.rejects(benchMount({ ...options, rows: ['other'] }), { code: 'REQUEST_INVALID' })
})
