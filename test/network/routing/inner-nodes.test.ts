// Inner nodes and `provide` on a simulated DHT, in virtual time: what is announced, at which cost, and on what evidence.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { codecs } from '../../../src/core/block.ts'
import { openAnnouncer } from '../../../src/network/routing/announcer.ts'
import { routingTimes } from '../../../src/network/routing/limits.ts'
import { provideLimits, provideTimes } from '../../../src/network/routing/provide-limits.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId, SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

async function setUp({ servers = 1, scope = 'files' } = {}) {
  const random = seededRandom(1)
  const clock = new VirtualClock()
  const dht = new SimulatedDht(clock)
  dht.addServers(servers, random)
  const self = newPeerId(random)
  const table = new MemoryTable()
  const blocks = new Map()
  const following = { servers: { onChange: () => () => {}, isConnected: () => true }, followName: async () => [] }

  const newCid = (code) => CID.createV1(code, Digest.create(0x12, random.bytes(32)))
  const world = {
    clock,
    dht,
    random,
    table,
    blocks,
    reads: 0,
    file: () => newCid(codecs.raw),
    files: (count) => Array.from({ length: count }, world.file),
    directory(children) {
      const cid = newCid(codecs.dagPb)
      blocks.set(`${cid}`, children)
      return cid
    },
    toldMs: ({ multihash: { bytes } }) => dht.toldMs(dht.nearest(bytes)[0].peer, bytes, self),
    async restart() {
      const childrenOf = async (cid) => {
        world.reads++
        return blocks.get(`${cid}`)
      }
      const deps = { dht: dht.portOf(self), table, clock, random, log: silentLog, self, following }
      world.announcer = await openAnnouncer(deps, { inner: { childrenOf, scope } })
    },
    async run(forMs) {
      const loops = world.announcer.workers.map((worker) => new WorkerLoop({ worker, clock, log: silentLog }))
      for (const loop of loops) loop.start()
      await clock.advance(forMs)
      await Promise.all(loops.map((loop) => loop.stop()))
    },
  }
  await world.restart()
  return world
}

test('exactly the nodes below the current roots are renewed, across restarts and failed writes', async () => {
  const index = fc.nat(11)
  const shapes = fc.array(fc.array(index, { maxLength: 4 }), { minLength: 8, maxLength: 8 })
  const actions = fc.array(fc.tuple(fc.constantFrom('pin', 'pin', 'unpin', 'run', 'crash'), index), { size: 'medium' })

  await fc.assert(
    fc.property(shapes, actions, async (shapes, actions) => {
      const world = await setUp()
      const nodes = world.files(4)
      for (const links of shapes) nodes.push(world.directory(links.map((at) => nodes[at % nodes.length])))

      const write = world.table.write.bind(world.table)
      let writesLeft = Number.POSITIVE_INFINITY
      world.table.write = (operations) => (writesLeft-- > 0 ? write(operations) : Promise.reject(new Error('no power')))

      const pinned = new Set()
      for (const [action, at] of actions) {
        if (action === 'pin') {
          pinned.add(nodes[at])
          await world.announcer.announce(nodes[at])
        } else if (action === 'unpin') {
          pinned.delete(nodes[at])
          await world.announcer.withdraw(nodes[at])
        } else {
          if (action === 'crash') writesLeft = at
          await world.run(100)
          writesLeft = Number.POSITIVE_INFINITY
          await world.restart()
        }
      }
      await world.run(120_000)

      const expected = new Set(pinned)
      for (const cid of expected) for (const child of world.blocks.get(`${cid}`) ?? []) expected.add(child)
      for (const cid of nodes) {
        assert.equal(world.announcer.renews(cid), expected.has(cid))
        assert.equal(world.announcer.isAnnounced(cid), expected.has(cid))
      }

      for (const cid of pinned) await world.announcer.withdraw(cid)
      await world.run(1_000)
      const rows = Array.from(world.table.range({}), ([row]) => row)
      assert.deepEqual(
        rows.filter((row) => !row.endsWith('counts')),
        [],
      )
    }),
    { numRuns: 100 },
  )
})

test('a new version costs only its change, and a restart nothing', async () => {
  const world = await setUp()
  const parts = Array.from({ length: 20 }, () => world.directory(world.files(20)))
  const first = world.directory(parts)
  await world.announcer.announce(first)
  await world.run(5_000)
  assert.deepEqual([world.dht.records, world.reads], [421, 21])

  const second = world.directory([...parts.slice(1), world.directory(world.files(1))])
  await world.announcer.withdraw(first)
  await world.announcer.announce(second)
  world.blocks.delete(`${first}`)
  await world.run(5_000)
  assert.deepEqual([world.dht.records, world.reads], [424, 23])
  assert.equal(world.announcer.isAnnounced(parts[0]), false)

  await world.restart()
  await world.announcer.announce(second)
  await world.run(60_000)
  assert.deepEqual([world.dht.records, world.reads], [424, 23])
  assert.equal(world.announcer.isAnnounced(parts[1]), true)
})

test('inner nodes keep to their rate, and roots do not wait for them', async () => {
  const world = await setUp({ servers: 20 })
  const files = world.files(8_500)
  await world.announcer.announce(world.directory(files))
  await world.run(5_000)
  const isWaiting = (cid) => world.toldMs(cid) === undefined
  assert.ok(files.some(isWaiting) && !files.every(isWaiting))

  const roots = world.files(50)
  for (const root of roots) await world.announcer.announce(root)
  await world.run(2_000)
  assert.ok(!roots.some(isWaiting))
  assert.ok(files.some(isWaiting))

  await world.run((1_000 * 20 * files.length) / provideLimits.innerRecordRate.perSecond)
  assert.ok(!files.some(isWaiting))
})

test('beyond the limit, directories wait until there is room', async (t) => {
  const { innerNodesMax } = provideLimits
  provideLimits.innerNodesMax = 10
  t.after(() => Object.assign(provideLimits, { innerNodesMax }))

  const world = await setUp()
  const large = world.directory(world.files(10))
  const late = world.file()
  await world.announcer.announce(large)
  await world.announcer.announce(world.directory([late]))
  await world.run(5_000)
  assert.equal(world.toldMs(late), undefined)

  await world.announcer.withdraw(large)
  await world.run(5_000)
  assert.equal(world.announcer.isAnnounced(late), true)
})

test('the scope can change while the workers run', async () => {
  const world = await setUp({ scope: 'roots' })
  const file = world.file()
  await world.announcer.announce(world.directory([file]))

  world.clock.timer(10_000, () => {
    assert.deepEqual([world.dht.records, world.reads], [1, 0])
    world.announcer.changeScope('files')
  })
  await world.run(15_000)
  const toldMs = world.toldMs(file)
  assert.ok(toldMs)

  world.announcer.changeScope('roots')
  await world.run(provideTimes.recordLifetimeMs)
  assert.equal(world.toldMs(file) ?? toldMs, toldMs)
  assert.equal(world.announcer.isAnnounced(file), false)
})

test('a directory that could not be read is tried again after a restart', async () => {
  const world = await setUp()
  const file = world.file()
  const root = world.directory([file])
  world.blocks.clear()
  await world.announcer.announce(root)
  await world.run(5_000)

  world.blocks.set(`${root}`, [file])
  await world.restart()
  await world.run(5_000)
  assert.equal(world.announcer.isAnnounced(file), true)
})

test('announced needs a server that has accepted the record, and ends with the record', async () => {
  const world = await setUp({ servers: 0 })
  const [root, unpinned] = world.files(2)
  await world.announcer.announce(root)
  const refused = assert.rejects(world.announcer.provide(root), { code: 'NOT_ANNOUNCED', message: /is reachable/ })
  await world.run(provideTimes.provideAloneMs)
  await refused
  assert.equal(world.announcer.isAnnounced(root), false)

  const provided = Promise.all([root, unpinned].map((cid) => world.announcer.provide(cid)))
  world.dht.addServers(3, world.random)
  await world.clock.advance(2_000)
  await provided
  for (const cid of [root, unpinned]) assert.ok(world.toldMs(cid) && world.announcer.isAnnounced(cid))
  assert.equal(world.announcer.renews(unpinned), false)

  await world.clock.advance(provideTimes.recordLifetimeMs)
  for (const cid of [root, unpinned]) assert.equal(world.announcer.isAnnounced(cid), false)
  await world.run(1_000)
  assert.deepEqual([world.announcer.isAnnounced(root), world.announcer.isAnnounced(unpinned)], [true, false])
})

test('a root that an earlier release announced counts until its record can have expired', async () => {
  const world = await setUp()
  const root = world.file()
  await world.announcer.announce(root)
  await world.run(1_000)
  await world.table.write(
    Array.from(world.table.range({ from: 'accepted/', to: 'accepted0' }), ([row]) => ({ delete: row })),
  )

  await world.clock.advance(routingTimes.announceEveryMs)
  assert.equal(world.announcer.isAnnounced(root), true)
  await world.clock.advance(provideTimes.recordLifetimeMs - routingTimes.announceEveryMs)
  assert.equal(world.announcer.isAnnounced(root), false)
})
