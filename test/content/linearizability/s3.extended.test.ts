// A history of S3 requests to real peers, judged by Porcupine. FAULTS chooses another sequence.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judge, skip } from './judge.ts'

test('objects are linearizable under splits and kills, and a failed request gets 503', { skip }, async (context) => {
  const verdicts = await judge(context, `s3,${process.env.FAULTS ?? 'split,kill,split,kill'}`)
  assert.deepEqual(new Set(Object.values(verdicts)), new Set(['Ok']))
})
