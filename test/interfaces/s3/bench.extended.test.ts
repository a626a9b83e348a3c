// A short run of `bench s3` reports measurements. Their values are not checked.
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { benchS3 } from '../../../src/lab/bench/s3.ts'

test('bench s3 gives figures', async ({ signal }) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-bench-'))
  const small = { runs: 1, sizeBytes: 100_000, files: 20, durationMs: 50 }
  const { figures } = await benchS3({ ...small, directory: directory.path, signal, say: () => {} })
  assert.ok(figures.length >= 7 && figures.every(({ values }) => values.length === 1 && values[0] > 0))
})
