// One writer on a machine that is starved of time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runBusy } from '../../../src/lab/sim/folders/busy.ts'
import { peerStoryOf } from '../../../src/lab/sim/peer/run.ts'
import { assertFound } from './seeds.ts'

const run = (seed, bug?) => runBusy({ seed, peers: 2, steps: 60, bug })

const bugs = [
  { bug: 'indexes-later', seed: 10, finding: /conflict of p1/ },
  { bug: 'trusts-early-stats', seed: 26, finding: /as suspect/ },
  { bug: 'trusts-early-directories', seed: 4, finding: /as rolledBack/ },
]

for (const { bug, seed, finding } of bugs) {
  test(`the bug ${bug} is found`, () =>
    assertFound(
      seed,
      async (each) => (await run(each, bug)).findings.some(({ sentence }) => finding.test(sentence)),
      50,
    ))

  test(`the seed that finds ${bug} passes without it`, async () => {
    const result = await run(seed)
    assert.equal(result.findings.length, 0, peerStoryOf(result).join('\n'))
  })
}

test('a receiver that is killed between a change and its commit makes no edit', async () => {
  const result = await run(7)
  assert.equal(result.findings.length, 0, peerStoryOf(result).join('\n'))
})
