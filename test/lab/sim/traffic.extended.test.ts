// Membership traffic per member is the same in a small and a medium cluster, once gossip about joins has ended. Also
// checks how fast a lost machine is detected, and that no healthy one is suspected.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMember } from '../../../src/lab/sim/records/peer.ts'
import { simulateMembers } from '../../../src/lab/sim/traffic.ts'

test('bytes per member and second do not grow with the cluster', async () => {
  const { signal } = new AbortController()
  const points = await simulateMembers(startMember, { sizes: [5, 20, 70], seed: 1, signal, say: () => {} })
  const rates = points.map(({ bytesPerSecond }) => bytesPerSecond)
  assert.ok(Math.min(...rates) > 100, `${rates}`)
  assert.ok(Math.max(...rates) < 1.3 * Math.min(...rates), `${rates}`)
  assert.deepEqual(
    points.slice(0, 2).map(({ lines }) => lines),
    [4, 19],
  )
  assert.ok(points[2]!.lines < 55, `${points[2]!.lines} lines`)
  for (const { bytesPerSecondMost, falseAlarms, noticedByAllSeconds } of points) {
    assert.ok(bytesPerSecondMost < 1.5 * Math.min(...rates), `${bytesPerSecondMost}`)
    assert.equal(falseAlarms, 0)
    assert.ok(noticedByAllSeconds < 10, `${noticedByAllSeconds}`)
  }
})

test('an abort stops the simulation early', async () => {
  const stopping = new AbortController()
  const gauge = {
    cpuMs: () => 0,
    memoryBytes: () => {
      stopping.abort(new Error('stopped'))
      return 0
    },
  }
  const options = { sizes: [5], seed: 1, signal: stopping.signal, say: () => {}, gauge }
  await assert.rejects(simulateMembers(startMember, options), { message: 'stopped' })
})
