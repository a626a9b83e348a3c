// The announcer over real libp2p: many roots reach the servers of a real DHT with a few lookups, even across a restart,
// and other peers find them after half of the servers have stopped.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom, systemRandom } from '../../../src/base/random.ts'
import { Scope } from '../../../src/base/scope.ts'
import { runWorkers } from '../../../src/base/worker.ts'
import { openAnnouncer } from '../../../src/network/routing/announcer.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'
import { star } from '../p2p/hosts.ts'

test('many roots are announced to real peers and found, also when half of these are gone', async () => {
  await using scope = new Scope()
  const [hub, provider, ...others] = await star((host) => scope.use(host), 8)
  const { dht, network } = provider!
  const answers = () =>
    dht.closest(Buffer.from('anything')).then(
      (servers) => servers.length === 7,
      () => false,
    )
  await until('lookups find everybody', answers, { everyMs: 100 })
  let lookups = 0
  // What is added while nobody is there goes with the sweep.
  let isAlone = true
  const counted = {
    size: () => (isAlone ? 0 : dht.size()),
    closest: (...asked: Parameters<typeof dht.closest>) => {
      lookups++
      return dht.closest(...asked)
    },
    addProviders: dht.addProviders.bind(dht),
  }
  const deps = {
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    self: network.self,
    table: new MemoryTable(),
  }
  const random = seededRandom(1)
  const cids = Array.from({ length: 600 }, () => CID.createV1(0x55, Digest.create(0x12, random.bytes(32))))

  const first = await openAnnouncer({ ...deps, dht: counted })
  await Promise.all(cids.slice(0, 300).map((cid) => first.announce(cid)))
  isAlone = false
  await first.worker.step(new AbortController().signal)
  assert.match(first.worker.status(), /^announced 300 of 300 /)

  const again = await openAnnouncer({ ...deps, dht: counted })
  await Promise.all(cids.slice(300).map((cid) => again.announce(cid)))
  runWorkers(scope, deps, [again.worker, again.newRoots])
  await until('all are announced', () => again.worker.status().startsWith('announced 600 of 600'))
  assert.ok(lookups < 30, `${lookups} lookups`)

  const [gone, left] = [others.slice(0, 3), others.slice(3)]
  await Promise.all(gone.map((host) => host[Symbol.asyncDispose]()))
  for (const host of [hub, ...left]) {
    for (const cid of [cids[0]!, cids[300]!, cids.at(-1)!]) {
      const found = await Array.fromAsync(host.dht.findProviders(cid), ({ peer }) => peer)
      assert.deepEqual(found, [network.self])
    }
  }
})
