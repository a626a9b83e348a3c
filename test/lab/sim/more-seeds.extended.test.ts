// Further seeds of records.test.ts, which keeps the first seeds and all that have found a fault.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPeer } from '../../../src/lab/sim/records/peer.ts'
import { recordsStoryOf, runRecords } from '../../../src/lab/sim/records/run.ts'

for (let seed = 11; seed <= 25; seed++)
  test(`records: seed ${seed} finds no violation`, async () => {
    const options = { seed, peers: 5, steps: 200, disksLie: false }
    const result = await runRecords((ports) => startPeer(ports, { copies: 3 }), options)
    assert.equal(result.findings.length, 0, recordsStoryOf(result).join('\n'))
  })
