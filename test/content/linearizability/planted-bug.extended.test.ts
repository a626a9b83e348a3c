// The recorded histories are strong enough to show a fault.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { judge, skip } from './judge.ts'

test('a planted bug is rejected', { skip }, async (context) => {
  assert.ok(
    Object.values(await judge(context, 'split', join(import.meta.dirname, 'planted-bug.ts'))).includes('Illegal'),
  )
})
