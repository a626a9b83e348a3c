// The announcer with a thousand simulated servers under churn: its cost, and whether its records are found.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { codeOf } from '../../../src/base/errors.ts'
import { sweepCharts, sweepLines } from '../../../src/lab/sim/sweep/report.ts'
import { checkRoom, simulateSweep } from '../../../src/lab/sim/sweep/run.ts'
import { MemoryTable } from '../../twins/table.ts'

const signal = new AbortController().signal
const options = { servers: 1_000, replaced: 0.5, memoryBytes: () => 0, signal, say: () => {} }

test('the cost of a sweep depends only on the servers; it resumes after a crash, and its records survive churn', async () => {
  const few = await simulateSweep({ ...options, cids: 400, cycles: 0, seed: 1, table: new MemoryTable() })
  const many = await simulateSweep({ ...options, cids: 4_000, cycles: 1, seed: 1, table: new MemoryTable() })
  assert.ok(many.lookups[0]! < 1.2 * few.lookups[0]!, `${few.lookups[0]} and ${many.lookups[0]} lookups`)
  assert.ok(Math.max(...many.lookups) < 0.3 * options.servers, `${many.lookups}`)
  assert.ok(many.searches > 40)
  assert.equal(many.found, many.searches)
  assert.ok(many.holders[0]!.least >= 17, 'at first nearly all of the nearest servers have a record')
  // The first ones come before the announcer knows any servers.
  for (const { firstMs, lastMs } of many.newRoots) assert.ok(firstMs < 4_000 && lastMs < 10_000, `${firstMs} ${lastMs}`)
  assert.ok(many.newRoots.at(-1)!.firstMs < 1_000)
  assert.match(sweepLines([few, many]).join('\n'), /^4,000 +1,000 .*\n.*\n.*\n.*100 %/m)
  for (const svg of sweepCharts([few, many]).values()) assert.doesNotMatch(svg, /NaN|undefined|Infinity/)
})

test('a sweep that is too large is refused before it begins', () => {
  const refusal = (cids: number, servers: number) => {
    try {
      checkRoom({ cids, servers }, { freeMemoryBytes: 1e9, freeDiskBytes: 1e9 })
    } catch (error) {
      assert.equal(codeOf(error), 'REQUEST_INVALID')
      return (error as Error).message
    }
    return 'nothing'
  }
  assert.equal(refusal(1, 1), 'nothing')
  assert.match(refusal(0, 5), /at least 1 CID/)
  assert.match(refusal(5, 0), /1 server/)
  assert.match(refusal(10_000_000, 5), /^10,000,000 CIDs need 9.3 GiB, but only 954 MiB is free/)
  assert.match(refusal(5, 10_000_000), /^10,000,000 servers need/)
})
