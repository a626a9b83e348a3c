// The DHT self-lookup: it runs once a server is known, again after a delay, and again after all servers were lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SelfLookup } from '../../../../src/network/p2p/dht/self-lookup.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'

test('the self-lookup runs a fixed number of times, and starts over after all servers were lost', async () => {
  let size = 0
  let lookups = 0
  const closest = async () => {
    lookups++
    return []
  }
  const worker = new SelfLookup({
    dht: { size: () => size, closest },
    self: Uint8Array.of(1),
    clock: new VirtualClock(),
  })
  const steps = async (count: number) => {
    for (let step = 0; step < count; step++) await worker.step(new AbortController().signal)
    return lookups
  }
  assert.equal(await steps(3), 0)
  size = 1
  assert.equal(await steps(1), 1)
  assert.equal(await steps(5), networkLimits.neighbourLookups)
  size = 0
  assert.equal(await steps(1), networkLimits.neighbourLookups)
  size = 4
  assert.equal(await steps(5), 2 * networkLimits.neighbourLookups)
})
