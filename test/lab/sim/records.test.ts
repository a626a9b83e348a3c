// Clusters with real membership and records under simulated faults. Sample seeds find no violation, and runs are
// deterministic.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPeer } from '../../../src/lab/sim/records/peer.ts'
import { type RecordsResult, recordsStoryOf, runRecords } from '../../../src/lab/sim/records/run.ts'

const run = (seed: number, steps = 200): Promise<RecordsResult> =>
  runRecords((ports) => startPeer(ports, { copies: 3 }), { seed, peers: 5, steps, disksLie: false })

// more-seeds.extended.test.ts goes on from here.
const seedsInAll = 10
const seedsAtATime = 5

for (let from = 1; from <= seedsInAll; from += seedsAtATime) {
  test(`seeds from ${from} on find no violation`, async () => {
    for (let seed = from; seed < from + seedsAtATime; seed++) {
      const result = await run(seed)
      assert.equal(result.findings.length, 0, `seed ${seed}\n${recordsStoryOf(result).join('\n')}`)
      assert.ok(result.history.operations.filter(({ outcome }) => outcome === 'done').length > 50, `seed ${seed}`)
    }
  })
}

// Seed 3 and each of these found a bug once: an update lost by compare-and-set, acknowledged writes that were dropped by a member
// that left (twice) and by a stand-in that had become an owner, and a new member that forgot the others in a crash and decided alone.
test('seeds that once exposed a bug find no violation', async () => {
  for (const seed of [106, 1099, 5993, 6027, 20175]) {
    const result = await run(seed)
    assert.equal(result.findings.length, 0, `seed ${seed}\n${recordsStoryOf(result).join('\n')}`)
  }
})

test('the same seed repeats a run exactly', async () => {
  const [first, second] = [await run(11, 40), await run(11, 40)]
  assert.equal(first.digest, second.digest)
  assert.deepEqual(first.history.operations, second.history.operations)
})
