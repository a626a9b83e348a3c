// Watching an IPNS name, and the TTL of its record, on a simulated DHT in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { Ipns } from '../../../src/network/routing/ipns.ts'
import { watchIpns } from '../../../src/network/routing/ipns-watch.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const hourMs = 3_600_000
const one = '/ipfs/bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'
const two = '/ipfs/bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e'

function setUp() {
  const clock = new VirtualClock()
  const dht = new SimulatedDht(clock)
  dht.addServers(3, seededRandom(1))
  const signer = new Ed25519Signer(newIdentity())
  const open = (by = signer, table = new MemoryTable()) =>
    new Ipns({ dht: dht.portOf(by.self), table, signer: by, clock, log: silentLog })
  const reader = open(new Ed25519Signer(newIdentity()))

  function watch(ipns = reader) {
    const stop = new AbortController()
    const values = []
    const records = watchIpns({ follow: (attach) => attach(ipns), clock, log: silentLog }, signer.self, stop.signal)
    const ended = assert.rejects(
      Array.fromAsync(records, ({ value }) => values.push(value)),
      { name: 'AbortError' },
    )
    const end = () => {
      stop.abort()
      return ended
    }
    return { values, end }
  }
  return { clock, signer, open, reader, watch }
}

test('a TTL survives a restart, applies to one publication, and is at most the lifetime', async () => {
  const { signer, open, reader } = setUp()
  const table = new MemoryTable()
  await open(signer, table).publish(one, { ttlMs: 0 })
  assert.equal((await reader.resolve(signer.self)).ttlMs, 0)

  await open(signer, table).publish(one, { ttlMs: 7_000 })
  const restarted = open(signer, table)
  assert.equal((await open(new Ed25519Signer(newIdentity())).resolve(signer.self)).ttlMs, 7_000)
  await restarted.announcer.step(new AbortController().signal)
  assert.equal((await restarted.resolve(signer.self)).ttlMs, 7_000)

  assert.equal((await restarted.publish(one)).record.ttlMs, 300_000)
  assert.equal((await restarted.publish(one, { ttlMs: 2 * hourMs, lifetimeMs: hourMs })).record.ttlMs, hourMs)
})

test('a watch waits for the first value, and yields each later one once, but no renewal', async () => {
  const { clock, signer, open, reader, watch } = setUp()
  const publisher = open()
  // The library of records is loaded on first use, which takes real time.
  await open(new Ed25519Signer(newIdentity())).publish(one)
  const { values, end } = watch()
  await clock.advance(hourMs)
  assert.deepEqual(values, [])

  await publisher.publish(one, { ttlMs: 1 })
  await clock.advance(60_000)
  await publisher.follow(new AbortController().signal)
  await clock.advance(60_000)
  assert.deepEqual(values, [one])

  await publisher.publish(two)
  await clock.advance(10_000)
  assert.deepEqual(values, [one, two])
  assert.equal((await reader.resolve(signer.self)).value, two)
  await end()
})

for (const [ttlMs, lookups] of [
  [0, 60],
  [30_000, 20],
  [hourMs, 10],
])
  test(`a name with a TTL of ${ttlMs} ms is looked up ${lookups} times in ten minutes, and not afterwards`, async (t) => {
    const { clock, open, reader, watch } = setUp()
    await open().publish(one, { ttlMs })
    const resolve = t.mock.method(reader, 'resolve').mock
    const { end } = watch()
    await clock.advance(599_000)
    await end()
    await clock.advance(hourMs)
    assert.equal(resolve.callCount(), lookups)
  })

test('a watch outlasts an expired record, and follows a publisher that starts its sequence again', async () => {
  const { clock, open, watch } = setUp()
  const publisher = open()
  for (const value of [two, one]) await publisher.publish(value, { lifetimeMs: 120_000 })
  const { values, end } = watch()
  await clock.advance(600_000)
  assert.equal((await open().publish(two)).record.sequence, 0n)
  await clock.advance(60_000)
  assert.deepEqual(values, [one, two])
  await end()
})

test('the publisher sees its own values without waiting', async () => {
  const { clock, open, watch } = setUp()
  const publisher = open()
  const { values, end } = watch(publisher)
  for (const value of [one, two]) {
    await publisher.publish(value)
    await clock.advance(1)
  }
  assert.deepEqual(values, [one, two])
  await end()
})
