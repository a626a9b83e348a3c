// The simulation of the pool finds each bug that is injected, and one seed gives one run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type PoolBug, poolBugs } from '../../src/sim/pool/injected-bugs.ts'
import { runPool } from '../../src/sim/pool/run.ts'

const size = { peers: 5, steps: 30 }
/** Seeds that are tried before a bug counts as missed, starting with one that has found it. */
const tries = 20
const expected: Record<PoolBug, { seed: number; checker: string }> = {
  'skips-a-block': { seed: 23, checker: 'claimed copies exist' },
  'drops-own-writes': { seed: 22, checker: 'nothing is lost without a fault' },
  'never-releases': { seed: 23, checker: 'removed content leaves all stores' },
  'ignores-capacity': { seed: 11, checker: 'capacity is respected' },
}

for (const bug of poolBugs) {
  test(`an injected bug is caught: ${bug}`, async () => {
    const { seed: first, checker } = expected[bug]
    for (let seed = first; seed < first + tries; seed++) {
      const { findings } = await runPool({ ...size, seed, bug })
      if (findings.some((finding) => finding.checker === checker)) return
    }
    assert.fail(`'${checker}' found nothing in ${tries} seeds`)
  })
}

test('one seed gives one run', async () => {
  const [first, second] = [await runPool({ ...size, seed: 23 }), await runPool({ ...size, seed: 23 })]
  assert.equal(first.digest, second.digest)
  assert.deepEqual(first.history.operations, second.history.operations)
  assert.deepEqual(first.judged, second.judged)
})
