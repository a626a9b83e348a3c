// Sync engines on mixed file systems.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runFileSystems } from '../../../src/lab/sim/folders/run.ts'
import { peerStoryOf } from '../../../src/lab/sim/peer/run.ts'
import { assertFound } from './seeds.ts'

const run = (seed, bug?) => runFileSystems({ seed, peers: 3, steps: 40, bug })

test('the seeds that have found faults pass, and cover every personality', async () => {
  const judged = {}
  for (const seed of [1, 2, 7, 10, 83, 103, 115, 165, 200, 226, 339, 381]) {
    const result = await run(seed)
    assert.equal(result.findings.length, 0, [`seed ${seed}`, ...peerStoryOf(result)].join('\n'))
    Object.assign(judged, result.judged)
  }
  for (const name of ['ext4', 'APFS', 'NTFS', 'exFAT', 'HFS+', 'FUSE'])
    assert.ok(judged[`${name} has all that it can store`], name)
})

test('rounded file IDs are found by the content that they swap', () =>
  assertFound(
    2,
    async (seed) =>
      (await run(seed, 'rounds-file-ids')).findings.some(({ sentence }) => /reported 'text/.test(sentence)),
    100,
  ))

test('the same seed repeats a run exactly', async () => {
  assert.equal((await run(1)).digest, (await run(1)).digest)
})
