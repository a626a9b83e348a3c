// A machine returns after a year with copies of which the cluster has no record. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { ContentMaker } from '../../../src/lab/sim/pins/content.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { contentOf, dayMs, fileOf, hourMs, worldOf } from './world.ts'

async function returnAlone(world, away, { keepsSecret = false } = {}) {
  const { cluster, call, pass } = world
  const lost = world.filter((machine) => machine !== away)
  await call(cluster.stop(away.peer))
  for (const { peer } of lost) cluster.wipe(peer)
  cluster.skip(365 * dayMs)
  await cluster.startAll([away.peer])
  await pass()
  // Simulated machines join with the first secret, which the operation would end.
  const forgetter = keepsSecret ? away.program.components.members : away.program.peer
  for (const { peer } of lost) await call(forgetter.forget(peer.peer))
  await pass(hourMs, 3)
}

test('the last machine keeps its replicas unpublished until an admin releases or restores them', async () => {
  using world = await worldOf([{}, {}, {}, {}, {}], { copies: 2 })
  const { cluster, call, pass } = world
  const away = world.at(-1)
  const maker = new ContentMaker(seededRandom(1))
  const dags = Array.from({ length: 12 }, () => maker.make({ leavesMost: 16 }))
  for (const dag of dags) await call(world[0].program.pin(dag, { copies: 2 }))
  await pass(0, 2)
  const users = Map.groupBy(
    dags.flatMap(({ blocks }) => blocks),
    ({ cid }) => cid.toString(),
  )
  /** Counts only blocks that no other pin has. */
  const blocksAt = (machine, { blocks }) =>
    blocks.filter(({ cid }) => users.get(cid.toString()).length === 1 && machine.holds(cid)).length
  const stored = () => dags.map((dag) => blocksAt(away, dag))
  const before = stored()
  await returnAlone(world, away)
  assert.deepEqual(stored(), before)

  const admin = await world.add({})
  await pass(dayMs, 2)
  const orphansAfter = async (ruling) => (await call(admin.program.peer.pinOrphans(ruling))).orphans
  const orphans = await orphansAfter()
  assert.ok(orphans.length >= 2, `${orphans.length} orphans`)
  assert.ok(orphans.every(({ peerId }) => peerId === away.peer.peer))
  cluster.crash(away.peer, { power: true })
  await cluster.startAll([away.peer])
  await pass(hourMs, 3)
  assert.deepEqual(new Set(await orphansAfter()), new Set(orphans))
  assert.deepEqual(stored(), before)
  for (const { program } of [away, admin])
    assert.ok((await call(program.peer.status())).problems.some(({ kind }) => kind === 'orphans'))

  const replicated = dags.map((dag) => blocksAt(admin, dag))
  const bySize = orphans.toSorted((a, b) => b.size - a.size)
  const released = bySize.find(({ cid }) => cid === undefined)
  const restored = bySize.find((orphan) => orphan !== released)
  const refused = { code: 'REQUEST_INVALID' }
  await assert.rejects(orphansAfter({ release: 'unknown' }), { code: 'REF_NOT_FOUND' })
  await assert.rejects(orphansAfter({ release: released.id, restore: released.id }), refused)
  // Only the record of a group was lost, and that group does not name its pin.
  const { message } = await orphansAfter({ release: released.id }).catch((error) => error)
  assert.match(message, /still exists and may need this orphan/)
  await call(admin.program.peer.pinRemove(message.split("'")[1], { now: true, force: true }))
  await orphansAfter({ release: released.id })
  assert.equal((await orphansAfter({ restore: restored.id })).length, orphans.length - 2)
  await pass(hourMs, 3)
  const fewer = dags.filter((dag, at) => blocksAt(away, dag) < before[at])
  const more = dags.filter((dag, at) => blocksAt(admin, dag) > replicated[at])
  assert.deepEqual([fewer.length, more.length], [1, 1])
  assert.notEqual(fewer[0], more[0])
  assert.equal(blocksAt(away, fewer[0]), 0)
  assert.equal(blocksAt(admin, more[0]), blocksAt(away, more[0]))
})

test('a folder that is restored from its orphans can be opened with its versions, beside one that has taken its name', async () => {
  using world = await worldOf([{ role: 'whole' }, {}, {}, {}, {}, {}, {}, {}], { copies: 2 })
  const { call, pass } = world
  const [earlier, later] = [fileOf('earlier'), fileOf('later')]
  for (const { bytes } of [earlier, later]) await call(world[0].program.put('photo', bytes))
  await pass(0, 2)
  await returnAlone(
    world,
    world.slice(1).find((machine) => machine.holds(later.cid)),
  )
  const admin = await world.add({})
  await pass(dayMs, 2)
  const { peer } = admin.program
  const [{ id, label }] = (await call(peer.pinOrphans())).orphans
  assert.equal(label, poolFolder.name)

  await call(peer.folders.create(label))
  const [first, second] = await call(
    Promise.allSettled([peer.pinOrphans({ restore: id }), peer.pinOrphans({ release: id })]),
  )
  assert.deepEqual([first.value, second.reason?.code], [{ orphans: [] }, 'REF_NOT_FOUND'])
  const restored = { ...poolFolder, name: `${label}-restored` }
  await call(admin.program.open(restored, 'whole'))
  await pass(20 * dayMs, 3)
  assert.equal(admin.disk.tree.get('photo'), `${later.cid}`)
  assert.equal(await call(admin.program.readAll(restored, [{ path: 'photo', cid: earlier.cid }])), undefined)
})

test('a folder whose own record was lost with its owners gets it back from its groups', async () => {
  using world = await worldOf([{ role: 'whole' }, {}, {}, {}, {}, {}], { copies: 2 })
  const { cluster, call, pass } = world
  const photo = fileOf('photo')
  await call(world[0].program.put('photo', photo.bytes))
  await pass(0, 2)
  const ownsName = ({ program }) => program.components.records.local().some(({ key }) => key === 'folder/shared')
  const lost = world.filter((machine, at) => at === 0 || ownsName(machine))
  const survivor = world.find((machine) => !lost.includes(machine) && machine.holds(photo.cid))
  for (const { peer } of lost) cluster.wipe(peer)
  await pass()
  for (const { peer } of lost) await call(survivor.program.peer.forget(peer.peer))
  await pass(0, 4)
  await call(survivor.program.open(poolFolder, 'whole'))
  await pass(0, 2)
  assert.equal(survivor.disk.tree.get('photo'), `${photo.cid}`)
})

test('the orphans of a folder that still exists are not released', async () => {
  using world = await worldOf([{ role: 'whole' }, {}, {}, {}, {}, {}, {}, {}], { copies: 2 })
  const photo = fileOf('photo')
  await world.call(world[0].program.put('photo', photo.bytes))
  await world.pass(0, 2)
  const away = world.slice(1).find((machine) => machine.holds(photo.cid))
  await returnAlone(world, away)
  const { peer, online } = away.program
  const [{ id, label }] = (await world.call(peer.pinOrphans())).orphans
  await world.call(online.folders.plain.names.restore({ id, name: label }, {}))
  await assert.rejects(world.call(peer.pinOrphans({ release: id })), /'shared' still exists/)
})

test('a machine that has returned alone hands all its records to those that join', async () => {
  using world = await worldOf([{}, {}], { copies: 2 })
  const names = Array.from({ length: 20 }, (_, at) => `folder-${at}`)
  for (const name of names.slice(0, 10)) await world.call(world[0].program.peer.folders.create(name))
  await world.pass(0, 2)
  await returnAlone(world, world[0], { keepsSecret: true })
  for (const name of names.slice(10)) await world.call(world[0].program.peer.folders.create(name))
  world[0].program.components.records.change({ copies: 1 })
  const joined = await world.add({})
  joined.program.components.records.change({ copies: 1 })
  await world.pass(0, 3)
  const known = await world.call(Array.fromAsync(joined.program.peer.folders.list(), ({ name }) => name))
  assert.deepEqual(new Set(names).difference(new Set(known)), new Set())
})

test('the status of an orphaned pin names the command that settles it', async () => {
  using world = await worldOf([{}, {}, {}, {}, {}], { copies: 2 })
  const dag = contentOf(10_000, 30_000)
  await world.call(world[0].program.pin(dag, { copies: 2 }))
  await world.pass(0, 2)
  const away = world.find(({ program }) => !program.recordVersions.join())
  await world.call(away.program.pin(dag, { copies: 2 }))
  await world.pass(0, 2)
  await returnAlone(world, away)
  assert.match((await world.call(away.program.peer.status(`${dag.root}`))).why, /potluck pin orphans/)
})
