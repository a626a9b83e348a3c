// The checks of the simulator of records find each injected bug, and raise no false alarm.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordBugs } from '../../../src/lab/sim/records/injected-bugs.ts'
import { startPeer } from '../../../src/lab/sim/records/peer.ts'
import { recordsStoryOf, runRecords } from '../../../src/lab/sim/records/run.ts'
import { assertFound } from './seeds.ts'

const recordSeeds = {
  'ack-before-fsync': 14,
  'wall-clock-wins': 1,
  'no-overlap': 44,
  'dots-per-key': 57,
  'two-proofs': 34,
  'minority-votes': 2,
  'local-context': 2,
}

for (const bug of recordBugs) {
  const finds = async (seed) => {
    const options = { seed, peers: 5, steps: 200, disksLie: bug === 'ack-before-fsync' }
    return (await runRecords((ports) => startPeer(ports, { copies: 3, bug }), options)).findings.length > 0
  }
  test(`records: an injected bug is caught: ${bug}`, () => assertFound(recordSeeds[bug], finds, 60))
}

// Each of these found a bug in the simulation: it judged while a member was yet to be forgotten, or to come back, took a write for
// lost that was replaced by one which its client had given up, and had nobody forget a new disk that left unheard.
test('records: seeds that raised a false alarm find no violation', async () => {
  for (const seed of [6250, 6340, 7194, 7008, 20150, 20969, 30805]) {
    const options = { seed, peers: 5, steps: 200, disksLie: false }
    const result = await runRecords((ports) => startPeer(ports, { copies: 3 }), options)
    assert.equal(result.findings.length, 0, `seed ${seed}\n${recordsStoryOf(result).join('\n')}`)
  }
})
