// The faults of porcupine.slow.test.ts in a longer sequence, which grows the cluster to five members.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judge, skip } from './judge.ts'

test('strict operations are linearizable under repeated splits, kills and joins', { skip }, async (context) => {
  const verdicts = await judge(context, 'split,join,kill,join,split,forget,kill')
  assert.deepEqual(new Set(Object.values(verdicts)), new Set(['Ok']))
})
