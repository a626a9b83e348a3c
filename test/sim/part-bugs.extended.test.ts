// The checks of the simulators of records and of pins find each injected bug, and raise no false alarm.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pinBugs, pinsWithBug } from '../../src/sim/pins/injected-bugs.ts'
import { startPinPeer } from '../../src/sim/pins/peer.ts'
import { runPins } from '../../src/sim/pins/run.ts'
import { recordBugs } from '../../src/sim/records/injected-bugs.ts'
import { startPeer } from '../../src/sim/records/peer.ts'
import { recordsStoryOf, runRecords } from '../../src/sim/records/run.ts'
import { assertFound } from './seeds.ts'

const recordSeeds = {
  'ack-before-fsync': 13,
  'wall-clock-wins': 1,
  'no-overlap': 10,
  'dots-per-key': 57,
  'two-proofs': 34,
  'minority-votes': 1,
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
test('records: seeds that raised a false alarm keep every promise', async () => {
  for (const seed of [6250, 6340, 7194, 7008, 20150, 20969, 30805]) {
    const options = { seed, peers: 5, steps: 200, disksLie: false }
    const result = await runRecords((ports) => startPeer(ports, { copies: 3 }), options)
    assert.equal(result.findings.length, 0, `seed ${seed}\n${recordsStoryOf(result).join('\n')}`)
  }
})

const pinSeeds = {
  'held-too-soon': { seed: 1, checker: /a copy that is told of is there/ },
  'trims-too-soon': { seed: 1, checker: /a copy that is told of is there|nothing pinned is lost/ },
  // One seed in sixteen: a driver that is cut off must be asked to place something while it is.
  'names-blindly': { seed: 2, checker: /an isolated peer names no new holders/ },
}

for (const bug of pinBugs) {
  const finds = async (seed) => {
    const spoil = pinsWithBug(bug)
    const options = { seed, peers: 5, steps: bug === 'names-blindly' ? 120 : 50 }
    const { findings } = await runPins((ports, graceMs) => startPinPeer(ports, { copies: 3, graceMs, spoil }), options)
    return findings.some((finding) => pinSeeds[bug].checker.test(finding.checker))
  }
  test(`pins: an injected bug is caught: ${bug}`, () => assertFound(pinSeeds[bug].seed, finds))
}
