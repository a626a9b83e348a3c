// The simulation of rights finds each bug that is injected.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type RightsBug, rightsBugs } from '../../src/sim/rights/injected-bugs.ts'
import { runRights } from '../../src/sim/rights/run.ts'

const size = { peers: 5, steps: 20 }
/** Seeds that are tried before a bug counts as missed, starting with one that has found it. */
const tries = 20
const expected: Record<RightsBug, { seed: number; checker: string }> = {
  'keeps-old-key': { seed: 4, checker: 'the keys of a revoked machine open nothing newer' },
  'ignores-read-only': { seed: 1, checker: 'rejected edits reach nobody' },
  'trusts-storage': { seed: 4, checker: 'plain content stays off storage machines' },
  'asks-by-plain-cid': { seed: 4, checker: 'no message shows the private folder' },
}

for (const bug of rightsBugs) {
  test(`an injected bug is caught: ${bug}`, async () => {
    const { seed: first, checker } = expected[bug]
    for (let seed = first; seed < first + tries; seed++) {
      const { findings } = await runRights({ ...size, seed, bug })
      if (findings.some((finding) => finding.checker === checker)) return
    }
    assert.fail(`'${checker}' found nothing in ${tries} seeds`)
  })
}

test('a read-only machine gives up a purge that no writer has accepted', async () => {
  assert.deepEqual((await runRights({ seed: 199, peers: 6, steps: 25 })).findings, [])
})
