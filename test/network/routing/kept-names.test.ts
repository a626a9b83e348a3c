// A peer that has pinned by somebody's name keeps that name alive, on a simulated DHT in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { Ipns } from '../../../src/network/routing/ipns.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const dayMs = 24 * 3_600_000
const one = CID.parse('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4')
const two = CID.parse('bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e')

/** The author has published `one` for 30 days, and the keeper has pinned it by the name. */
async function setUp() {
  const clock = new VirtualClock()
  const dht = new SimulatedDht(clock)
  const random = seededRandom(1)
  dht.addServers(3, random)

  const open = ({ signer = new Ed25519Signer(newIdentity()), ...deps } = {}) =>
    new Ipns({ dht: dht.portOf(signer.self), table: new MemoryTable(), signer, clock, log: silentLog, ...deps })
  const signer = new Ed25519Signer(newIdentity())
  const name = signer.self
  const author = open({ signer })
  const publish = (cid) => author.publish(`/ipfs/${cid}`, { lifetimeMs: 30 * dayMs })

  const pinned = new Set([one, two].map(String))
  const table = new MemoryTable()
  const startKeeper = () => open({ table, isPinned: (root) => pinned.has(`${root}`) })
  const { record } = await publish(one)
  await startKeeper().keep([{ name, record }], one, {})

  return {
    name,
    record,
    pinned,
    table,
    publish,
    startKeeper,
    valueForNewcomer: async () => (await open().resolve(name)).value,
    replaceServers() {
      dht.servers.clear()
      dht.addServers(3, random)
    },
    async run({ announcer }, forMs) {
      const loop = new WorkerLoop({ worker: announcer, clock, log: silentLog })
      loop.start()
      await clock.advance(forMs)
      await loop.stop()
    },
  }
}

test('the name resolves while its record is valid, also after the keeper has restarted', async () => {
  const { run, startKeeper, valueForNewcomer } = await setUp()
  await run(startKeeper(), 29 * dayMs)
  assert.equal(await valueForNewcomer(), `/ipfs/${one}`)

  await run(startKeeper(), 4 * dayMs)
  await assert.rejects(valueForNewcomer(), { code: 'IPNS_NOT_FOUND' })
})

test('the keeper resolves the name by itself, and tells new servers at once', async () => {
  const { name, run, startKeeper, replaceServers, valueForNewcomer } = await setUp()
  const keeper = startKeeper()
  await run(keeper, 1_000)
  replaceServers()
  await assert.rejects(valueForNewcomer(), { code: 'IPNS_NOT_FOUND' })
  assert.equal((await startKeeper().resolve(name)).value, `/ipfs/${one}`)

  await keeper.follow(new AbortController().signal)
  await run(keeper, 1_000)
  assert.equal(await valueForNewcomer(), `/ipfs/${one}`)
})

test('a newer record replaces the kept one, and an older one does not', async () => {
  const { name, record, run, publish, startKeeper, replaceServers, valueForNewcomer } = await setUp()
  await publish(two)
  await run(startKeeper(), 1_000)
  assert.equal(await valueForNewcomer(), `/ipfs/${two}`)

  // A pin that began before the new version ends after it.
  await startKeeper().keep([{ name, record }], one, {})
  replaceServers()
  await run(startKeeper(), 1_000)
  assert.equal(await valueForNewcomer(), `/ipfs/${two}`)
})

test('the name is released with the last pin that was made by it', async () => {
  const { name, record, pinned, table, run, startKeeper, valueForNewcomer } = await setUp()
  const keeper = startKeeper()
  await keeper.keep([{ name, record }], two, {})

  pinned.delete(`${one}`)
  await run(keeper, 3 * dayMs)
  assert.equal(await valueForNewcomer(), `/ipfs/${one}`)

  pinned.delete(`${two}`)
  await run(keeper, 3 * dayMs)
  await assert.rejects(valueForNewcomer(), { code: 'IPNS_NOT_FOUND' })
  assert.equal(table.size, 0)
})

test('the only server of a DHT renews its own copy of a record', async () => {
  const { run, startKeeper } = await setUp()
  const keeper = startKeeper()
  let puts = 0
  keeper.announcer.use({ size: () => 0, getValues: async () => [], putValue: async () => puts++ && 0 })

  await run(keeper, 9 * 3_600_000)
  assert.equal(puts, 3)
})
