// The simulator of the whole peer with all its workloads at once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runPeers } from '../../../src/lab/sim/peer/run.ts'
import { testPreset } from './seeds.ts'

testPreset('peer', { seeds: [1, 4], peers: 4, steps: 30 }, [
  'claimed copies exist',
  'what status calls safe is safe',
  'status calls safe what is safe',
  'wait returns only when the work is done',
  'wait returns in a healthy cluster',
  'acknowledged objects are on a majority',
  'acknowledged writes are visible through every member',
  'conditional writes have one winner',
  'objects can be read through every member',
  'no message shows the private folder',
  'no write of a writer is lost',
])

test('the same seed repeats a run exactly', async () => {
  const run = () => runPeers('peer', { seed: 1, peers: 4, steps: 5 })
  const [first, second] = [await run(), await run()]
  assert.equal(first.digest, second.digest)
  assert.deepEqual(first.history.operations, second.history.operations)
  assert.deepEqual(first.judged, second.judged)
})
