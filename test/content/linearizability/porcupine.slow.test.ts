// Histories of real peers, judged by Porcupine. FAULTS chooses another sequence for the test of presence.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judge, skip } from './judge.ts'

test('strict operations are linearizable under splits, kills, joins and forgets', {
  skip,
}, async (context) => {
  const verdicts = await judge(context, 'split,join,kill,forget')
  assert.deepEqual(
    Object.entries(verdicts).filter(([, verdict]) => verdict !== 'Ok'),
    [],
  )
})

test('strict operations are linearizable while presence changes', { skip }, async (context) => {
  const verdicts = await judge(context, process.env.FAULTS ?? 'alone,flip')
  assert.deepEqual(new Set(Object.values(verdicts)), new Set(['Ok']))
})
