// The preset of the whole-peer simulator for reads in a cluster of more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SilenceJudge } from '../../../src/content/records/silence.ts'
import { runPeers } from '../../../src/lab/sim/peer/run.ts'
import { testPreset } from './seeds.ts'

const size = { peers: 6, steps: 30 }
const checkers = ['unknown is never absent', 'a part is never the whole']

testPreset('reads', { seeds: [39, 45, 375], ...size }, [...checkers, 'a whole cluster answers'])

test('reads that take silence for absence are caught', async (t) => {
  t.mock.method(SilenceJudge.prototype, 'doubt', () => undefined)

  const idle = new Set(checkers)
  for (let seed = 1; seed <= 20 && idle.size > 0; seed++)
    for (const { checker } of (await runPeers('reads', { ...size, seed })).findings) idle.delete(checker)

  assert.deepEqual([...idle], [])
})
