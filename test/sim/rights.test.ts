// Roles and a private folder in a simulated cluster: some seeds keep every promise, and every checker has cases to judge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolStoryOf } from '../../src/sim/pool/run.ts'
import { runRights } from '../../src/sim/rights/run.ts'

test('short runs keep every promise, and give every checker cases', async () => {
  const judged: Record<string, number> = {}
  for (const seed of [1, 4]) {
    const result = await runRights({ seed, peers: 5, steps: 20 })
    assert.equal(result.findings.length, 0, [`seed ${seed}`, ...poolStoryOf(result)].join('\n'))
    for (const [checker, cases] of Object.entries(result.judged)) judged[checker] = (judged[checker] ?? 0) + cases
  }
  // Nobody leaves in this simulation.
  assert.deepEqual(
    Object.keys(judged).filter((checker) => judged[checker] === 0),
    ['leaving ends'],
  )
})
