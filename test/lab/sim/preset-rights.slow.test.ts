// The presets of the whole-peer simulator for roles, private folders and recovery kits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerStoryOf, runPeers } from '../../../src/lab/sim/peer/run.ts'
import { testPreset } from './seeds.ts'

testPreset('rights', { seeds: [1, 3], peers: 5, steps: 20 }, [
  'no message shows the private folder',
  'machines without access store nothing readable',
  'plain content stays off storage machines',
  'a revoked machine gets nothing newer',
  'the keys of a revoked machine open nothing newer',
  'rejected edits reach nobody',
  'rejected edits stay on their disk',
  'all ledgers agree',
  'there is an admin',
  'all readers have the same state',
  'directories follow the state',
  'readers report that they are in step',
  'readers can read every version',
  'no write of a writer is lost',
  'claimed copies exist',
  'the folder gets its copies',
])

testPreset('conversion', { seeds: [1, 2], peers: 4, steps: 20 }, [
  'conversion loses no write',
  'plain copies outlast the making of encrypted ones',
  'plain copies go',
  'directories go on as they were',
  'no message shows a write after the conversion',
  'storage machines see nothing of a converted folder',
])

testPreset('kits', { seeds: [1, 5, 6], peers: 4, steps: 16 }, [
  'no machine keeps or sends the secret of a kit',
  'a kit that is cut off opens nothing newer',
  'a valid kit restores after a fire',
  'a restore that lacks something says so',
])

test('kits: overruled writes neither fail a valid kit nor hide missing data from a kit that lost access', async () => {
  const result = await runPeers('kits', { seed: 187, peers: 4, steps: 16 })
  assert.equal(result.findings.length, 0, peerStoryOf(result).join('\n'))
})
