// Provider and IPNS records while the servers of a simulated DHT are replaced, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog as log } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { ipnsKeyOf } from '../../../src/core/ipns-name.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { openAnnouncer } from '../../../src/network/routing/announcer.ts'
import { Ipns } from '../../../src/network/routing/ipns.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId, SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const minuteMs = 60_000

async function publishing(t, servers, { isConnected = true } = {}) {
  const [clock, random, table] = [new VirtualClock(), seededRandom(servers), new MemoryTable()]
  const [dht, signer, self] = [new SimulatedDht(clock), new Ed25519Signer(newIdentity()), newPeerId(random)]
  dht.addServers(servers, random)
  const deps = { dht: dht.portOf(self), self, signer, clock, random, log }
  const ipns = new Ipns({ ...deps, table: new MemoryTable() })
  const [listeners, loops] = [[], []]
  const watch = { onChange: (listen) => listeners.push(listen), isConnected: () => isConnected }
  const stop = () => Promise.all(loops.splice(0).map((loop) => loop.stop()))
  t.after(stop)
  const start = async () => {
    const announcer = await openAnnouncer({
      ...deps,
      table,
      following: { servers: watch, followName: (signal) => ipns.follow(signal) },
    })
    for (const worker of [announcer.worker, announcer.newRoots, announcer.follower])
      loops.push(new WorkerLoop({ worker, clock, log }))
    for (const loop of loops) loop.start()
    return announcer
  }
  const roots = Array.from({ length: 100 }, () => Block.of(codecs.raw, random.bytes(64)).cid)
  await ipns.publish(`/ipfs/${roots[0]}`)
  await Promise.all(roots.map((await start()).announce))
  await clock.advance(5 * minuteMs)
  const replace = (gone, added = gone) => {
    for (const peer of [...dht.servers.keys()].slice(0, gone)) dht.servers.delete(peer)
    dht.addServers(added, random)
    if (isConnected) listeners.at(-1)()
  }
  const assertFindable = async () => {
    await clock.advance(3 * minuteMs)
    const assertHeld = (key, holds) =>
      assert.ok(dht.nearest(key).filter(holds).length >= 0.75 * dht.nearest(key).length)
    for (const {
      multihash: { bytes },
    } of roots)
      assertHeld(bytes, ({ peer }) => dht.toldMs(peer, bytes, self) !== undefined)
    assertHeld(ipnsKeyOf(signer.self), ({ values }) => values.size > 0)
  }
  return { clock, dht, start, stop, replace, assertFindable }
}

for (const servers of [1, 4, 23, 100])
  test(`records follow when all of ${servers} servers are replaced, at a cost that follows the change`, async (t) => {
    const { clock, dht, replace, assertFindable } = await publishing(t, servers)
    const [first, step] = [dht.records, Math.ceil(servers / 8)]
    for (let replaced = 0; replaced < servers; replaced += step) {
      replace(step)
      await assertFindable()
    }
    assert.ok(dht.records - first <= 1.6 * first, `${dht.records - first} records after ${first}`)
    const { lookups } = dht
    await clock.advance(10 * minuteMs)
    assert.equal(dht.lookups, lookups, 'nothing is sent while nothing changes')
  })

test('records move to nearer servers, also if nothing reports them', async (t) => {
  const { replace, assertFindable } = await publishing(t, 5, { isConnected: false })
  replace(0, 100)
  await assertFindable()
})

test('a restart sends records only if the servers have changed meanwhile', async (t) => {
  const { dht, start, stop, replace, assertFindable } = await publishing(t, 30)
  const { records } = dht
  await stop().then(start)
  await assertFindable()
  assert.equal(dht.records, records)
  await stop()
  replace(30)
  await start()
  await assertFindable()
})

test('a server that returns without its records gets them again', async (t) => {
  const { dht, replace, assertFindable } = await publishing(t, 1)
  dht.addServer([...dht.servers.keys()][0])
  replace(0)
  await assertFindable()
})
