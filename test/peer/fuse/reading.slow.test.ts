// The read path of a mount without FUSE, between simulated peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RemoteReader } from '../../../src/peer/fuse/remote-reader.ts'
import { MountContent } from '../../../src/peer/mounts/content.ts'
import { worldOf } from '../../content/pool/world.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { bytesOf, MiB } from '../../twins/cluster.ts'

const { signal } = new AbortController()

async function laptopWith(files) {
  const world = await worldOf([{ role: 'bare' }, { role: 'bare', capacity: 0 }], { copies: 1 })
  const [nas, laptop] = world
  const { time } = world.cluster
  for (const [path, bytes] of Object.entries(files)) await world.call(nas.program.put(path, bytes))
  await time.run(15_000)
  const { clock } = laptop.peer.run
  const patience = { hasHolder: () => true, isOnline: () => true, beforeSleep: () => () => {} }
  const content = new MountContent({ clock, store: laptop.program.store, patienceFor: () => patience })
  const peer = { read: (range) => content.read(laptop.program.folder, range, signal) }
  const reader = new RemoteReader({ clock, peer })
  const itemAt = async (path) => {
    const { nodes, state } = laptop.program.folder.state
    return (await nodes.shownAt(state.top, path.split('/'))).item
  }
  const read = async (path, offset = 0, length = files[path].length) => {
    const [{ cid, sizeBytes }, into] = [await itemAt(path), Buffer.alloc(length)]
    await reader.read(1, { cid: `${cid}`, offset, end: sizeBytes }, into)
    assert.ok(into.equals(files[path].subarray(offset, offset + length)))
  }
  return Object.assign(world, { nas, laptop, time, read, itemAt, patience })
}

test('a header costs one leaf, and a sequence is read ahead', async () => {
  using world = await laptopWith({ film: bytesOf(10 * MiB, 1) })
  const leavesAfter = async (offset, length) => {
    await world.call(world.read('film', offset, length))
    await world.time.run(5_000)
    return Math.floor(world.laptop.program.store.stats().fileBytes / MiB)
  }
  assert.equal(await leavesAfter(0, 65_536), 1)
  assert.equal(await leavesAfter(4 * MiB + 7, MiB), 4)
})

test('a slow link does not fail a read', async () => {
  using world = await laptopWith({ photo: bytesOf(MiB, 1) })
  await world.call(world.nas.program.peer.config('limit.upload', '20kB'))
  let isRead = false
  const reading = world.read('photo').then(() => (isRead = true))
  await world.time.run(20_000)
  assert.equal(isRead, false)
  await world.call(reading)
})

test('a read outlasts a holder that pauses for 30 s, but not a suspend of this machine', async () => {
  using world = await laptopWith({ a: bytesOf(500, 1), b: bytesOf(500, 2) })
  const outcomes = []
  const read = (path) =>
    world.read(path).then(
      () => outcomes.push(path),
      () => outcomes.push('failed'),
    )
  let announce = () => {}
  world.patience.beforeSleep = (onSleep) => {
    announce = onSleep
    return () => {}
  }
  world.cluster.sleep(world.nas.peer)
  void read('a')
  await world.time.run(30_000)
  world.cluster.wake(world.nas.peer)
  await world.time.run(10_000)
  assert.deepEqual(outcomes, ['a'])
  world.cluster.sleep(world.nas.peer)
  void read('b')
  await world.time.run(10_000)
  announce()
  await world.time.run(500)
  assert.deepEqual(outcomes, ['a', 'failed'])
})

test('reads of an offline machine free the workers, fail within five seconds, and work when it is back', async () => {
  const files = Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`f${at}`, bytesOf(500, at)]))
  using world = await laptopWith(files)
  world.cluster.sleep(world.nas.peer)
  world.patience.isOnline = () => false
  let waiting = 50
  // The kernel tries twice.
  for (const path of Object.keys(files))
    void world
      .read(path)
      .catch(() => world.read(path))
      .catch(() => waiting--)
  await world.time.run(1_600)
  assert.ok(waiting <= 32)
  await world.time.run(3_400)
  assert.equal(waiting, 0)
  world.cluster.wake(world.nas.peer)
  await world.time.run(2_000)
  await world.call(Promise.all(Object.keys(files).map((path) => world.read(path))))
})

test('a hung peer fails a read', async () => {
  const clock = new VirtualClock()
  const reader = new RemoteReader({ clock, peer: { read: () => new Promise(() => {}) } })
  const failing = assert.rejects(reader.read(1, { cid: 'c', offset: 0, end: 1 }, Buffer.alloc(1)))
  await clock.advance(10_000)
  await failing
})

test('a read waits for a slow disk, and fails if the disk hangs', async (t) => {
  using world = await laptopWith({ note: bytesOf(500, 1) })
  const { folders } = world.laptop.program.peer
  await world.call(folders.select(world.laptop.program.folder.options.name, { only: ['note'] }))
  await world.time.run(5_000)
  const { readable } = world.laptop.program.store
  const [disk, release, failures] = [Promise.withResolvers(), t.mock.fn(), []]
  const get = t.mock.method(readable, 'get', () => disk.promise)
  world.read('note').catch(({ code }) => failures.push(code))
  await world.time.run(45_000)
  assert.deepEqual(failures, [])
  await world.time.run(20_000)
  assert.deepEqual(failures, ['TIMED_OUT'])
  get.mock.restore()
  disk.resolve({ memory: { release } })
  await world.call(world.read('note'))
  assert.equal(release.mock.callCount(), 1, 'the memory of a late block is released')
})

test('selected files are reported while missing, followed, and released', async () => {
  using world = await laptopWith({ 'trip/a': bytesOf(500, 1), other: bytesOf(500, 2) })
  const { nas, laptop, call, time } = world
  const [{ folders }, { name }] = [laptop.program.peer, laptop.program.folder.options]
  const has = async (path) => laptop.holds((await call(world.itemAt(path))).cid)
  world.cluster.sleep(nas.peer)
  await call(folders.select(name, { only: ['trip'] }))
  await time.run(10_000)
  assert.partialDeepStrictEqual(laptop.program.folder.disk.status().missing, { files: 1, bytes: 500 })
  world.cluster.wake(nas.peer)
  await world.pass(0, 2)
  assert.deepEqual([await has('trip/a'), await has('other')], [true, false])
  const before = await call(world.itemAt('trip/a'))
  await call(nas.program.put('trip/a', bytesOf(500, 3)))
  await world.pass(0, 2)
  assert.deepEqual([await has('trip/a'), laptop.holds(before.cid)], [true, false])
  for (const [only, isKept] of [
    [['.'], true],
    [[], false],
  ]) {
    await call(folders.select(name, { only }))
    assert.deepEqual((await call(folders.select(name))).only, isKept ? null : [])
    await world.pass(0, 2)
    assert.deepEqual([await has('trip/a'), await has('other')], [isKept, isKept])
  }
})
