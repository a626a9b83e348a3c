// Added disks in memory under seeded faults, and the pure division of their space.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noteMounts, onDisk } from '../../../src/base/disk-calls.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { chooseDisk, sharesOf, totalOf } from '../../../src/content/store/disks/shares.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { spareOf } from '../../../src/core/reserves.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { deps, node, putAll, raw } from './stores.ts'

const paths = ['/a', '/b', '/c']

function machine() {
  const disk = new MemoryDisk()
  for (const path of paths) disk.volumes.set(path, { totalBytes: 1e9 })
  return disk
}

async function pin(store, blocks) {
  const root = node(blocks.map(({ cid }) => cid))
  using _lease = store.lease('pinning')
  await putAll(store, [...blocks, root])
  await store.pins.add(root.cid, { recursive: true })
  return root
}

async function run(seed) {
  const [random, disk, pinned] = [seededRandom(seed), machine(), new Map()]
  const pick = (list) => list[Math.floor(random.unit() * list.length)]
  let [writesLeft, cut] = [Number.POSITIVE_INFINITY, Promise.withResolvers()]
  const commit = async () => {
    if (--writesLeft > 0) return
    cut.resolve('cut')
    await new Promise(() => {})
  }
  const clock = { ...deps.clock, timer: (ms, fire) => deps.clock.timer(ms > 1_000 ? ms : 0, fire) }
  let store = await openMemoryStore({ ...deps, clock, disk, commit })
  const steps = [
    async () => {
      const blocks = Array.from({ length: 4 }, () => raw(random.bytes(pick([50, 900, 33_000]))))
      blocks.push(...[...pinned.values()].flat().filter(() => random.unit() < 0.1))
      pinned.set((await pin(store, blocks)).cid, blocks)
    },
    async () => {
      const root = pick([...pinned.keys()])
      if (pinned.delete(root)) await store.pins.remove(root, { kind: 'withdrawn' })
    },
    () => store.gc(),
    () => store.diskChanges.add(pick([...paths, ...paths, '/simulated/home'])),
    () => store.diskChanges.remove(pick([...paths, '/simulated/home'])),
    async () => {
      disk.volumes.get(pick(paths)).fault = pick([undefined, undefined, 'unmounted', 'dead', 'readonly'])
    },
  ]
  const expected = (error) => assert.match(String(error.code), /^(DISK_|STORE_FULL|STORE_FAILED)/, error.stack)
  for (let step = 0; step < 40; step++) {
    writesLeft = random.unit() < 0.3 ? 1 + Math.floor(random.unit() * 8) : Number.POSITIVE_INFINITY
    const together = [pick([steps[0], ...steps]), pick(steps)].map((each) => each().catch(expected))
    if ((await Promise.race([Promise.all(together), cut.promise])) !== 'cut') continue
    disk.losePower(random)
    ;[writesLeft, cut] = [Number.POSITIVE_INFINITY, Promise.withResolvers()]
    store = await openMemoryStore({ ...deps, clock, disk, commit })
    await store.diskChanges.resume()
  }
  writesLeft = Number.POSITIVE_INFINITY
  disk.crash()
  for (const volume of disk.volumes.values()) volume.fault = undefined
  store = await openMemoryStore({ ...deps, disk })
  await store.gc()
  for (const { cid } of [...pinned.values()].flat()) await store.get(cid)
  for (const { path } of store.disks.places()) await store.diskChanges.remove(path)
  assert.equal(store.disks.usedBytes(store.disks.home), store.stats().fileBytes)
  assert.deepEqual((await store.verify()).problems, [])
  for (const { cid } of [...pinned.values()].flat()) await store.get(cid)
}

test('nothing acknowledged is lost by power cuts and by disks that come and go, while disks are added and removed', async () => {
  const seeds = Number(process.env.POTLUCK_TEST_SEEDS ?? 10)
  // In seed 38 a disk is added again just as its removal ends.
  for (const seed of [38, ...Array.from({ length: seeds }, (_, index) => index + 1)])
    await run(seed).catch((error) => assert.fail(`seed ${seed}: ${error.stack}`))
})

test('a dead disk costs its own blocks, which are stored again on the others; a read-only one costs none', async () => {
  const [random, disk] = [seededRandom(1), machine()]
  const store = await openMemoryStore({ ...deps, disk })
  for (const path of paths) await store.diskChanges.add(path)
  const blocks = Array.from({ length: 12 }, () => raw(random.bytes(40_000)))
  await pin(store, blocks)
  disk.volumes.get('/a').fault = 'dead'
  disk.volumes.get('/b').fault = 'readonly'
  await store.disks.check()
  assert.equal(blocks.filter(({ cid }) => store.has(cid)).length, 8)
  await putAll(store, blocks)
  assert.deepEqual(
    (await store.disks.statuses()).slice(1).map(({ state, usedBytes }) => [state, usedBytes / 40_000]),
    [
      ['failed', 0],
      ['readonly', 4],
      ['ok', 8],
    ],
  )
  assert.equal((await store.diskChanges.remove('/b')).movedBytes, 160_000)
})

test('a write that waits for a disk that hangs goes to another one, and only that disk fails', async (t) => {
  const [random, disk, clock] = [seededRandom(1), machine(), new VirtualClock()]
  const store = await openMemoryStore({ ...deps, clock, disk })
  for (const path of ['/a', '/b']) await clock.until(store.diskChanges.add(path))
  t.mock.method(store.disks.all()[1].files, 'write', () => new Promise(() => {}))
  const blocks = Array.from({ length: 12 }, () => raw(random.bytes(40_000)))
  const startMs = clock.monotonicMs()
  await clock.until(pin(store, blocks))
  assert.ok(clock.monotonicMs() - startMs < 10_000)
  await clock.advance(60_000)
  assert.deepEqual(
    (await clock.until(store.disks.statuses())).slice(1).map(({ state, usedBytes }) => [state, usedBytes / 40_000]),
    [
      ['failed', 0],
      ['ok', 12],
    ],
  )
})

test('calls to one file system that hangs leave threads for the others', async (t) => {
  t.after(() => noteMounts(new Map()))
  noteMounts(new Map(Object.entries({ '/': 'root', '/mnt/share': 'hanging', '/mnt/share/usb': 'healthy' })))
  const [hang, call] = [Promise.withResolvers(), t.mock.fn(() => hang.promise)]
  const waiting = Array.from({ length: 50 }, (_, at) => onDisk(`/mnt/share/${at}`, call))
  for (const path of ['/mnt/share/usb/a', '/mnt/shared']) assert.equal(await onDisk(path, async () => path), path)
  assert.ok(call.mock.callCount() <= 4)
  hang.resolve()
  await Promise.all(waiting)
})

test('a writer does not acknowledge blocks whose disk has gone since their commit', async () => {
  const disk = machine()
  const store = await openMemoryStore({ ...deps, disk })
  await store.diskChanges.add('/a')
  using lease = store.lease('test')
  await using writer = store.writer(lease)
  await writer.put(raw('first'))
  await writer.flush()
  disk.volumes.get('/a').fault = 'unmounted'
  await store.disks.check()
  await assert.rejects(writer.flush(), { code: 'STORE_FAILED' })
})

test('shares never exceed a limit, and those of one file system never its space', () => {
  const random = seededRandom(1)
  const upTo = (most) => Math.floor(random.unit() * most)
  for (let round = 0; round < 300; round++) {
    const volume = { device: 'one', totalBytes: 1e9, freeBytes: upTo(1e9) }
    const disks = Array.from({ length: 1 + upTo(4) }, () => ({
      ...{ volume, usedBytes: upTo(3e8), sizeBytes: random.unit() < 0.5 ? upTo(1e9) : undefined },
    }))
    const shares = sharesOf(disks)
    assert.ok(totalOf(shares).freeBytes <= volume.freeBytes && spareOf(totalOf(shares)) <= spareOf(volume))
    for (const [at, { sizeBytes = Number.POSITIVE_INFINITY, usedBytes }] of disks.entries())
      assert.ok(shares[at].freeBytes <= Math.max(0, sizeBytes - usedBytes))
    const choice = chooseDisk(shares, Array(shares.length).fill(0), 1e6)
    assert.ok(choice ? shares[choice.index].freeBytes >= 1e6 : shares.every(({ freeBytes }) => freeBytes < 1e6))
  }
})
