// Writes are gossiped promptly while there are few, and batched into few messages under load.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newsPauseMs } from '../../../src/content/records/gossip.ts'

function settledPauseMs(perSecond, members) {
  let pauseMs = newsPauseMs(1, members)
  for (let round = 0; round < 20; round++) pauseMs = newsPauseMs((pauseMs * perSecond) / 1_000, members)
  return pauseMs
}

test('the gossip pause is short in a quiet cluster, and long in a busy or large one', () => {
  assert.deepEqual([settledPauseMs(50, 5), settledPauseMs(300, 5), settledPauseMs(1, 500)], [40, 800, 800])
})
