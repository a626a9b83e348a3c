// What a sequence of small writes to a bucket costs, on three whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { RecordsClient } from '../../../src/content/records/peers.ts'
import { Catalog } from '../../../src/content/store/catalog.ts'
import { PendingWrites } from '../../../src/content/store/pending-writes.ts'
import { commitLimits, commitTimes } from '../../../src/folders/commits/limits.ts'
import { manifestsIn } from '../../../src/folders/commits/register.ts'
import { Staging } from '../../../src/folders/commits/staging.ts'
import { Cluster } from '../../../src/lab/sim/cluster.ts'
import { startLocalPeer } from '../../../src/lab/sim/peer/environment.ts'
import { assemble } from '../../../src/peer/node/assemble.ts'
import { client } from './buckets.ts'

async function open() {
  const machines = []
  const start = async (ports) =>
    Object.assign(machines.at(-1), await startLocalPeer(ports, { settings: {}, assemble, disks: [] })).peer
  const cluster = new Cluster({ start, log: () => silentLog }, { seed: 1, zones: 1 })
  const call = (promise) => cluster.time.until(promise, 600_000)
  while (machines.length < 3) {
    machines.push({ sim: cluster.add({ capacity: 1e10 }) })
    await cluster.startAll([machines.at(-1).sim])
  }
  await cluster.time.run(15_000)
  await call(machines[0].peer.folders.create('bucket'))
  await cluster.time.run(15_000)
  const buckets = machines.map((machine) => client(machine, 'bucket'))
  for (const key of 'abc') await call(buckets[0].put(key, key))
  const crash = (some) => some.map(({ sim }) => cluster.crash(sim, { power: true }))
  return { cluster, machines, buckets, call, crash, [Symbol.dispose]: () => crash(machines) }
}

test('a write that follows another takes one round for the register, and its changes share transactions', async (t) => {
  using world = await open()
  const asked = t.mock.method(RecordsClient.prototype, 'ask')
  /** By catalog, the moments at which it was given blocks or roots. */
  const moments = new Map()
  const { change } = Catalog.prototype
  t.mock.method(Catalog.prototype, 'change', function (work) {
    moments.set(this, (moments.get(this) ?? new Set()).add(world.cluster.time.nowMs))
    return change.call(this, work)
  })
  const costs = []
  // Some of them coincide with background work.
  for (const key of 'defghijk') {
    asked.mock.resetCalls()
    moments.clear()
    await world.call(world.buckets[0].put(key, key))
    const requests = asked.mock.calls.flatMap(({ arguments: [peer, { type }] }) =>
      peer === world.machines[0].sim.peer ? [] : [type],
    )
    costs.push(`${requests.sort()}; ${Array.from(moments.values(), ({ size }) => size)}`)
  }
  // Content, draft and manifest share a transaction. The copies of the register are sent after the answer.
  assert.ok(costs.includes('get,propose,propose,put,put; 1,1'), costs.join('\n'))
})

test('a staged manifest survives a clock jump, and is released once its time has really passed', async (t) => {
  using world = await open()
  const { cluster, machines, buckets, call } = world
  const kept = t.mock.method(Staging.prototype, 'keep')
  await call(buckets[0].put('d', 'd'))
  await cluster.time.run(120_000)
  const [{ this: staging, arguments: given }] = kept.mock.calls
  assert.match(staging.status(), /keeps 0 manifests/)
  await call(staging.keep(given[0]))
  for (const [at, { sim }] of machines.entries()) cluster.skew(sim, (at + 1) * 86_400_000)
  await cluster.time.run(commitTimes.uncommittedMs / 2)
  assert.match(staging.status(), /keeps 1 manifest /)
  await cluster.time.run(commitTimes.uncommittedMs)
  assert.match(staging.status(), /keeps 0 manifests/)
})

test('a member counts the room for content that it fetches to stage', async (t) => {
  using world = await open()
  const claims = t.mock.method(PendingWrites.prototype, 'add').mock
  const { keep } = Staging.prototype
  let claimedBytes = 0
  t.mock.method(Staging.prototype, 'keep', function (...given) {
    claimedBytes = Math.max(claimedBytes, ...claims.calls.map(({ arguments: [, bytes] }) => bytes))
    return keep.apply(this, given)
  })
  await world.call(world.buckets[0].put('large', 'x'.repeat(1_600_000)))
  assert.ok(claimedBytes >= 1_600_000, `${claimedBytes} bytes`)
})

test('a write that follows another reports a lost majority as any other does', async () => {
  using world = await open()
  world.crash(world.machines.splice(1))
  await assert.rejects(world.call(world.buckets[0].put('d', 'd')), { code: 'QUORUM_UNAVAILABLE' })
})

test('a draft that others have staged is not committed if the writer cannot store it', async (t) => {
  using world = await open()
  const { disk, clock } = world.machines[0].sim.run
  // The next commit must be the draft's, and not one that replicates the earlier writes.
  await world.cluster.time.run(100)
  const { mock } = t.mock.method(disk, 'commit')
  const failLate = () => sleep(clock, 1_000).then(() => Promise.reject(new Error('an I/O error')))
  const writing = world.buckets[0].put('a', 'lost', () => mock.mockImplementationOnce(failLate))
  await assert.rejects(world.call(writing), { code: 'STORE_FAILED' })
  for (const bucket of world.buckets) assert.equal(await world.call(bucket.text('a')), 'a')
})

test('a fast writer leaves room in the register, and all that it staged is released', async (t) => {
  using world = await open()
  for (const { sim } of world.machines) sim.disk.faults.slowness = 0
  const noted = t.mock.method(Staging.prototype, 'noteListed')
  for (let count = 0; count < 1.25 * commitLimits.stagedMax; count++)
    await world.call(world.buckets[0].put(`key ${count}`, `value ${count}`))
  const most = Math.max(...noted.mock.calls.map(({ arguments: [register] }) => manifestsIn(register).length))
  assert.ok(most < 0.75 * commitLimits.stagedMax, `${most} manifests`)
  await world.cluster.time.run(20_000)
  for (const bucket of world.buckets) assert.deepEqual(await world.call(bucket.staged()), [])
})
