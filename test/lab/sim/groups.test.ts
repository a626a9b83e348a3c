// The cost of many groups, at a small size: every lost copy is replaced, many members share that, and nothing is left uncounted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateGroups } from '../../../src/lab/sim/scale/groups.ts'

test('all members share the repair of a lost one, and audits and metadata are counted', async () => {
  const gauge = { cpuMs: () => 0, memoryBytes: () => 0 }
  const { signal } = new AbortController()
  const { repair, audit, ...cost } = await simulateGroups({ groups: 200, members: 10, seed: 1, signal, gauge })
  assert.ok(repair.lostCopies > 30 && repair.newCopies >= repair.lostCopies, JSON.stringify(repair))
  assert.ok(repair.targets >= 8 && repair.sources >= 8, JSON.stringify(repair))
  assert.ok(cost.fullest >= 1 && cost.fullest < 1.5, `${cost.fullest}`)
  assert.ok(audit.sampledBytes > 0 && audit.readBytes > 2 * audit.sampledBytes && audit.messageBytes > 0)
  assert.ok(cost.recordBytes > 0 && cost.manifestBytes > cost.recordBytes)
})
