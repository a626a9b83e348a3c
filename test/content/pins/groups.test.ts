// The pure parts of groups: manifests, the block index, merging records, placement, and what reports add up to.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { chooseHolders } from '../../../src/content/pins/choose.ts'
import { groupLimits } from '../../../src/content/pins/groups/limits.ts'
import {
  appendToManifest,
  buildManifest,
  compareManifests,
  entryOf,
  noContents,
  readManifest,
  sampleManifest,
} from '../../../src/content/pins/groups/manifest.ts'
import { groupBytesOf, initialPlaces, walkOfGroup } from '../../../src/content/pins/groups/placement.ts'
import { decodePinOf, encodePin, mergePins } from '../../../src/content/pins/pin.ts'
import { isDown, summarize } from '../../../src/content/pins/verdict.ts'
import { viewOf } from '../../../src/content/placement/ring.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { BlockIndex } from '../../../src/core/block-index.ts'
import { encodeCbor } from '../../../src/core/cbor.ts'
import { walkBlocks } from '../../../src/core/walk.ts'

const holds = (arbitrary, check, numRuns = 50) => fc.assert(fc.property(arbitrary, check), { seed: 1, numRuns })
const leaf = (number) => Block.of(codecs.raw, Buffer.from(`block ${number}`))
const entries = (from, count) => Array.from({ length: count }, (_, at) => entryOf(leaf(from + at).cid, from + at))
const sizes = (some) => some.map(({ sizeBytes }) => sizeBytes)
const basis = Uint8Array.of(7)

function shelf() {
  const blocks = new Map()
  const store = {
    reads: 0,
    put(...some) {
      for (const block of some) blocks.set(`${block.cid}`, block)
    },
    has: (cid) => blocks.has(`${cid}`),
    async get(cid) {
      store.reads++
      return blocks.get(`${cid}`) ?? assert.fail(`no block ${cid}`)
    },
    keep({ root, blocks }) {
      store.put(...blocks)
      return root
    },
  }
  return store
}

test('appending in any steps gives the manifest of building it at once, and each step is its difference', () =>
  holds(
    fc.array(fc.integer({ min: 1, max: 700 }), { minLength: 1, maxLength: 5 }),
    async (steps) => {
      const store = shelf()
      let [root, count] = [undefined, 0]
      for (const step of steps) {
        const next = store.keep(await appendToManifest(store, root, { live: entries(count, step), basis }))
        const { added, removed } = await compareManifests(store, root, next)
        assert.deepEqual([sizes(added.live), removed.live], [sizes(entries(count, step)), []])
        ;[root, count] = [next, count + step]
      }
      assert.equal(`${root}`, `${buildManifest({ ...noContents, live: entries(0, count) }, basis).root}`)
    },
    15,
  ))

test('one more block in a full-sized group writes and reads a few small nodes', async () => {
  const store = shelf()
  const count = groupLimits.blocksMax - 1
  const before = store.keep(buildManifest({ ...noContents, live: entries(0, count) }))
  const built = await appendToManifest(store, before, { live: entries(count, 1), basis })
  assert.ok(built.blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0) < 4_096)
  store.reads = 0
  assert.deepEqual(sizes((await compareManifests(store, before, store.keep(built))).added.live), [count])
  assert.equal(store.reads, 6)
})

test('a manifest keeps all its sections, and audits ask only for live blocks', async () => {
  const store = shelf()
  const contents = { live: entries(0, 40), retired: entries(40, 40), missing: entries(80, 3) }
  const root = store.keep(buildManifest(contents, basis))
  const read = await readManifest(store, root)
  assert.deepEqual([read.live, read.retired, read.missing].map(sizes), Object.values(contents).map(sizes))
  const linked = []
  await walkBlocks({ readable: store, linksOf, clock: systemClock, random: seededRandom(1) }, root, (cid) => {
    if (cid.code === codecs.raw) linked.push(cid)
  })
  assert.equal(linked.length, 83)
  store.put(...Array.from({ length: 40 }, (_, at) => leaf(at)))
  const random = seededRandom(1)
  const sampled = new Set()
  for (let draws = 0; draws < 600; draws++) sampled.add(`${(await sampleManifest(store.get, root, random)).cid}`)
  assert.equal(sampled.size, 40)
  assert.equal(`${(await sampleManifest(store.get, root, undefined)).cid}`, `${leaf(39).cid}`)
})

test('manifests of a later format, or with links that would keep whole DAGs, are refused', async () => {
  const store = shelf()
  const node = (value) => {
    const block = Block.of(codecs.dagCbor, encodeCbor(value))
    store.put(block)
    return block.cid
  }
  const rootOf = (format, live) => node({ format, live, retired: [], missing: [], basis })
  await assert.rejects(readManifest(store, rootOf(2, [])), { code: 'PIN_INVALID' })
  await assert.rejects(readManifest(store, rootOf(1, [node([node([node('a node'), 1])])])), { code: 'PIN_INVALID' })
  await assert.rejects(readManifest(store, rootOf(1, Array(17).fill(node([])))), { code: 'PIN_INVALID' })
})

test('the block index answers like a map', () => {
  const index = new BlockIndex(seededRandom(1))
  const cids = Array.from({ length: 6_000 }, (_, at) => leaf(at).cid)
  for (const [at, cid] of cids.slice(0, 3_000).entries()) index.set(cid, at % 7)
  index.set(cids[0], 9)
  assert.equal(index.size, 3_000)
  assert.deepEqual(
    cids.map((cid) => index.get(cid)),
    cids.map((_, at) => (at === 0 ? 9 : at < 3_000 ? at % 7 : undefined)),
  )
})

test('a walk from an earlier DAG finds every new block, and reads little of what the two share', () =>
  holds(
    fc.uniqueArray(fc.nat(511), { minLength: 1, maxLength: 3 }),
    async (changed) => {
      const store = shelf()
      const treeOf = (numberAt) => {
        let level = Array.from({ length: 512 }, (_, at) => leaf(numberAt(at)))
        const all = [...level]
        while (level.length > 1) {
          const below = level
          level = Array.from({ length: below.length / 8 }, (_, at) =>
            Block.of(codecs.dagCbor, encodeCbor(below.slice(8 * at, 8 * at + 8).map(({ cid }) => cid))),
          )
          all.push(...level)
        }
        store.put(...all)
        return { root: level[0].cid, cids: new Set(all.map(({ cid }) => `${cid}`)) }
      }
      const [before, after] = [treeOf((at) => at), treeOf((at) => (changed.includes(at) ? 1_000 + at : at))]
      const visited = new Set()
      const deps = { readable: store, linksOf, clock: systemClock, random: seededRandom(1) }
      await walkBlocks(deps, after.root, (cid) => void visited.add(`${cid}`), { base: before.root })
      assert.ok(visited.isSupersetOf(after.cids.difference(before.cids)))
      assert.ok(store.reads <= 9 * changed.length, `${store.reads} reads`)
    },
    10,
  ))

const placement = {
  stamp: 0,
  series: 'set',
  setBytes: 0,
  first: [],
  crowded: [],
  preferred: [],
  excluded: [],
  copies: 0,
}
const groupOf = (more = {}) => ({
  kind: 'data',
  revision: 1,
  rewrites: 0,
  blocks: 1,
  missing: 0,
  retired: 0,
  placement,
  ...more,
})
const pinRequest = { id: 'w', by: 'A', copies: 2, expiresMs: undefined, offload: false }

test('records of a group merge alike in any order, an append beats rewrites, and proofs stay with their manifest', () => {
  const record = fc
    .record({
      revision: fc.nat(2),
      rewrites: fc.nat(2),
      number: fc.nat(1),
      stamp: fc.nat(1),
      proven: fc.subarray(['A', 'B']),
      preferred: fc.subarray(['A', 'B']),
    })
    .map(({ revision, rewrites, number, stamp, proven, preferred }) => {
      const group = groupOf({ revision, rewrites, placement: { ...placement, stamp, preferred } })
      const pin = {
        cid: `${leaf(number).cid}`,
        sizeBytes: number,
        pinRequests: [pinRequest],
        ended: [],
        holders: ['A', 'B'],
        proven,
        group,
      }
      return decodePinOf('group/set/0', encodePin(pin))
    })
  return holds(
    fc.tuple(record, record, record),
    async ([a, b, c]) => {
      const merged = mergePins(a, b)
      assert.deepEqual(merged, mergePins(b, a))
      assert.deepEqual(mergePins(merged, c), mergePins(a, mergePins(b, c)))
      if (a.group.revision > b.group.revision) assert.deepEqual([merged.cid, merged.proven], [a.cid, a.proven])
    },
    300,
  )
})

test('a group under the key of a pin is refused, and a pin under the key of a group', () => {
  const pin = { cid: `${leaf(0).cid}`, sizeBytes: 1, pinRequests: [pinRequest], ended: [], holders: [] }
  assert.throws(() => decodePinOf(`pin/${pin.cid}`, encodePin({ ...pin, group: groupOf() })), { code: 'PIN_INVALID' })
  assert.throws(() => decodePinOf('group/set/0', encodePin(pin)), { code: 'PIN_INVALID' })
})

const GB = 2 ** 30
const viewWith = (members) =>
  viewOf(members.map(([capacity, zone = 'home'], at) => ({ peer: `m${at}`, zone, capacity: capacity * GB })))

function holdersOf(view, at, { copies, setBytes, canTake = () => true, kind = 'data', ...more }) {
  const group = { kind, placement: { ...placement, setBytes, ...more } }
  const order = walkOfGroup(view, { key: `group/set/${at}`, group, copies, except: new Set(more.excluded) })
  return chooseHolders(
    order.walk.filter(({ peer }) => canTake(peer)),
    order.copies,
  )
}

test('both of two voters hold a folder before the members that sleep', () => {
  const { members } = viewWith([[100], [100], [100], [100], [100]])
  const view = viewOf(members.map((member, at) => ({ ...member, sleeps: at < 3 })))
  const holders = holdersOf(view, 0, { copies: 3, setBytes: GB, first: ['m0', 'm1', 'm3'] })
  assert.deepEqual(holders.slice(0, 2).sort(), ['m3', 'm4'])
})

test('a mixed cluster fills to 85 % of what its copies and zones allow', () => {
  const member = fc.tuple(fc.constantFrom(2, 4, 5, 10, 16), fc.constantFrom('a', 'b', 'c', 'd'))
  const cluster = fc.record({
    members: fc.array(member, { minLength: 3, maxLength: 9 }),
    copies: fc.integer({ min: 2, max: 3 }),
    hasZones: fc.boolean(),
  })
  return holds(
    cluster,
    async ({ members, copies, hasZones }) => {
      const view = viewWith(members.map(([capacity, zone]) => [capacity, hasZones ? zone : 'home']))
      const zones = [...Map.groupBy(view.members, ({ zone }) => zone).values()]
      // The most content of which each member has one copy at most, and each zone no more than its even share.
      const perZone = Math.ceil(copies / zones.length)
      const roomFor = (bytes) =>
        zones.reduce(
          (sum, zone) =>
            sum +
            Math.min(
              perZone * bytes,
              zone.reduce((room, { capacity }) => room + Math.min(capacity, bytes), 0),
            ),
          0,
        )
      const groupBytes = groupBytesOf(view)
      let allowed = 0
      while (roomFor(allowed + groupBytes) >= copies * (allowed + groupBytes)) allowed += groupBytes
      const free = new Map(view.members.map(({ peer, capacity }) => [peer, capacity]))
      let stored = 0
      for (; ; stored += groupBytes) {
        const holders = holdersOf(view, stored, {
          copies,
          setBytes: 100 * GB,
          canTake: (peer) => free.get(peer) >= groupBytes,
        })
        if (holders.length < copies) break
        for (const peer of holders) free.set(peer, free.get(peer) - groupBytes)
      }
      assert.ok(stored >= 0.85 * allowed, `${stored / allowed}`)
    },
    200,
  )
})

test('content that fits has the same holders for all its groups; other content is repaired by many', () => {
  const view = viewWith([[1], [10], [10], [10], [10], [10], [10], [10]])
  const all = (how, on = view) => Array.from({ length: 200 }, (_, at) => holdersOf(on, at, { copies: 2, ...how }))
  const whole = new Set(all({ setBytes: 5 * GB, crowded: ['m1', 'm2'] }).flat())
  assert.equal(whole.size, 2)
  assert.ok(whole.isDisjointFrom(new Set(['m0', 'm1', 'm2'])))
  const before = all({ setBytes: 20 * GB })
  const after = all({ setBytes: 20 * GB }, viewOf(view.members.filter(({ peer }) => peer !== 'm3')))
  const gained = after.flatMap((holders, at) => holders.filter((peer) => !before[at].includes(peer)))
  assert.ok(new Set(gained).size >= 6)
  assert.ok(gained.length <= 1.1 * before.filter((holders) => holders.includes('m3')).length)
  assert.equal(holdersOf(view, 0, { copies: 2, setBytes: 20 * GB, kind: 'index' }).length, 8)
  assert.deepEqual(holdersOf(view, 0, { copies: 2, setBytes: 20 * GB, preferred: ['m0', 'm7'] }), ['m0', 'm7'])
})

test('content that fits goes to members that have it already, then to the emptiest, in different zones', () => {
  const members = [
    [9, 'a'],
    [8, 'a'],
    [5, 'b'],
    [1, 'c'],
    [undefined, 'c'],
  ].map(([freeBytes, zone], at) => ({ peer: `m${at}`, zone, capacity: 10, freeBytes }))
  const places = (...holding) => initialPlaces(members, { setBytes: 4, copies: 2, holding: new Set(holding) })
  assert.deepEqual(places(), { first: ['m0', 'm2'], crowded: ['m3'] })
  assert.deepEqual(places('m1', 'm3'), { first: ['m1', 'm3'], crowded: [] })
  assert.deepEqual(holdersOf(viewOf(members), 0, { copies: 2, setBytes: 4, ...places('m1', 'm3') }).sort(), [
    'm1',
    'm3',
  ])
})

const stateOf = (holders, { possible = 3, proven = [], ...report } = {}) => ({
  key: 'group/set/0',
  pin: { pinRequests: [pinRequest], proven, group: groupOf() },
  report: { possible, holders: Object.entries(holders).map(([peer, state]) => ({ peer, state })), ...report },
})

test('the count of copies on machines that are away is that of the least-replicated group', () => {
  const away = (copiesWithAway) =>
    stateOf({ A: 'held', B: 'away' }, { cause: 'away', why: 'B is away', copiesWithAway })
  assert.equal(summarize([away(4), away(1)], 3).why, 'B is away')
  assert.match(summarize([away(4), away(2)], 3).why, /^B is away; 2 machines have it/)
})

test('the least-replicated group decides, and what nobody reports on has no copy', () => {
  const said = (...states) => {
    const { state, copies, holders } = summarize(states, 2)
    return `${state} ${copies} [${holders}]`
  }
  const good = stateOf({ A: 'held', B: 'held' })
  assert.equal(said(good, stateOf({ B: 'held', C: 'held' })), 'safe 2 [B]')
  assert.equal(said(good, stateOf({ A: 'held', B: 'fetching' })), 'copying 1 [A]')
  assert.equal(said(good, stateOf({ A: 'held', B: 'away' })), 'waiting 1 [A]')
  assert.equal(said(good, { ...good, report: undefined }), 'unknown 0 []')
  assert.equal(said(good, { ...good, report: undefined, isBehind: true }), 'copying 0 []')
  assert.equal(said(stateOf({ A: 'held' }, { possible: 1 })), 'waiting 1 [A]', 'one copy is never safe')
  assert.deepEqual(
    [
      stateOf({ A: 'fetching' }),
      stateOf({ A: 'fetching' }, { proven: ['B'] }),
      stateOf({ A: 'away' }),
      stateOf({ A: 'held' }),
    ].map(isDown),
    [false, true, true, false],
  )
})
