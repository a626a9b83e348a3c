// Which files a `send` copies. The budget is tried with random sizes, in an order that is bad for the index of git.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../../src/base/random.ts'
import { guestLimits } from '../../../../src/peer/sharing/tickets/limits.ts'
import { CopyBudget } from '../../../../src/peer/sharing/tickets/owner/copy-budget.ts'

test("the copies stay within the limit, and no number of a user's files or git objects displaces git's index", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed)
    const budget = new CopyBudget()
    const kinds = [
      { path: 'src/file', mode: 0o644 },
      { path: '.git/objects/ab/cdef', mode: 0o444 },
      { path: '.venv/lib/python/site-packages/file', mode: 0o644 },
    ]

    let copiedBytes = 0
    for (let count = 0; count < 2_000; count++) {
      const file = { ...kinds[count % kinds.length], sizeBytes: Math.floor(2 ** (24 * random.unit())) }
      if (budget.takes(file)) copiedBytes += file.sizeBytes
    }

    const index = { path: 'repo/.git/index', mode: 0o644, sizeBytes: guestLimits.copiedStateBytesMax }
    assert.ok(budget.takes(index))
    while (budget.takes(index)) copiedBytes += index.sizeBytes
    assert.ok(copiedBytes + index.sizeBytes <= guestLimits.copiedBytesMax)
  }
})
