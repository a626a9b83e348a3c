// The preset of the whole-peer simulator for names that keep their content.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runPeers } from '../../../src/lab/sim/peer/run.ts'
import { NameRelease } from '../../../src/peer/ground/pins/replace/name-release.ts'
import { assertFound, testPreset } from './seeds.ts'

const size = { peers: 5, steps: 30 }

testPreset('names', { seeds: [1, 2], ...size }, [
  'named content is never lost',
  'named content is always pinned',
  'only named content stays pinned',
])

test('writes that release nothing are caught', async (t) => {
  t.mock.method(NameRelease.prototype, 'run', async () => undefined)

  await assertFound(1, async (seed) => {
    const { findings } = await runPeers('names', { ...size, seed })
    return findings.some(({ checker }) => checker === 'only named content stays pinned')
  })
  assert.ok(NameRelease.prototype.run.mock.callCount() > 0)
})
