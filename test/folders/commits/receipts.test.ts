// The register remembers the latest conditional deletions, for a limited time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '../../../src/core/block.ts'
import { commitLimits, commitTimes } from '../../../src/folders/commits/limits.ts'
import { hasReceipt, withReceipts } from '../../../src/folders/commits/receipts.ts'
import { emptyRegister, registers } from '../../../src/folders/commits/register.ts'

const calls = Array.from({ length: commitLimits.receiptsMax + 2 }, (_, at) => sha256(Buffer.from(`call ${at}`)))

test('the newest receipts are kept, and fit into the register', () => {
  const receipts = withReceipts(withReceipts(undefined, calls.slice(0, 10), 0), calls.slice(10), 1)
  const stored = registers.decode(registers.encode({ ...emptyRegister, receipts })).receipts

  const forgotten = calls.filter((call) => !hasReceipt(stored, call))
  assert.deepEqual(forgotten, calls.slice(0, 2))
})

test('other commits carry the receipts along until they expire', () => {
  const receipts = withReceipts(undefined, calls.slice(0, 1), 0)

  assert.equal(withReceipts(receipts, [], commitTimes.receiptsMs - 1), receipts)
  assert.equal(withReceipts(receipts, [], commitTimes.receiptsMs), undefined)
})
