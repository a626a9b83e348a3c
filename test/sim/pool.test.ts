// Pins and a folder in one simulated cluster: some seeds keep every promise, and every checker has cases to judge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolStoryOf, runPool } from '../../src/sim/pool/run.ts'

test('short runs keep every promise, and give every checker cases', async () => {
  const judged: Record<string, number> = {}
  for (const seed of [10, 11, 28]) {
    const result = await runPool({ seed, peers: 4, steps: 30 })
    assert.equal(result.findings.length, 0, [`seed ${seed}`, ...poolStoryOf(result)].join('\n'))
    for (const [checker, cases] of Object.entries(result.judged)) judged[checker] = (judged[checker] ?? 0) + cases
  }
  const checkers = [
    'claimed copies exist',
    'nothing is lost without a fault',
    'what exists gets its copies',
    'what exists can be read',
    'status names what is gone',
    'removed content leaves all stores',
    'capacity is respected',
    'years of absence',
  ]
  assert.deepEqual(
    checkers.filter((checker) => !judged[checker]),
    [],
  )
})
