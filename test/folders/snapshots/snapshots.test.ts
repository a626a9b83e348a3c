// Named and scheduled snapshots in virtual time: what they keep, what they cost, and who can remove them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { idOf, withEntries } from '../../../src/folders/map/snapshots.ts'
import { restrictedWorld } from '../../content/pool/restricted-world.ts'
import { dayMs, fileOf, hourMs } from '../../content/pool/world.ts'
import { snapshotWorld } from './world.ts'

const [draft, letter, photo, later] = ['draft', 'letter', 'photo', 'later'].map((one) => fileOf(one, 5_000))
const signal = new AbortController().signal

test('holders keep and repair what only a snapshot has, and free it when the snapshot is removed', async () => {
  using world = await snapshotWorld([{ role: 'bare', capacity: 0 }, {}, {}], { copies: 2 })
  const [anna, ben, cleo] = world
  const put = (path, file) => world.call(anna.program.put(path, file.bytes))
  await assert.rejects(anna.ask('snapshot', 'empty'), { code: 'SNAPSHOT_INVALID' })
  await put('letter', draft)
  await put('letter', letter)
  await put('d/photo', photo)
  await anna.ask('snapshot', 'first')
  await put('letter', later)
  await put('new', later)
  await anna.ask('delete', 'd')
  await world.pass(20 * dayMs, 4)
  assert.deepEqual(
    [draft, letter, photo].map(({ cid }) => world.holders(cid)),
    [0, 2, 2],
  )
  ben.rot([photo.cid])
  await world.call(ben.program.scrub())
  await world.pass(hourMs)
  assert.ok(ben.holds(photo.cid))
  const changes = await cleo.list('diff', undefined, { snapshot: 'first' })
  assert.deepEqual(
    changes.map(({ change, path }) => `${change} ${path}`),
    ['deleted d/photo', 'changed letter', 'added new'],
  )
  const [{ cid }] = await cleo.list('snapshots')
  assert.equal((await anna.ask('restore', undefined, { snapshot: 'first', file: 'letter' })).files, 1)
  await assert.rejects(anna.ask('restore', undefined, { snapshot: 'first', file: 'new' }), {
    code: 'FOLDER_PATH_UNKNOWN',
  })
  assert.equal((await anna.ask('restore', undefined, { snapshot: 'first' })).files, 2)
  assert.equal((await anna.list('status'))[0].cid, cid)
  await anna.ask('delete', 'd')
  assert.deepEqual((await anna.ask('purge', 'd')).snapshots, ['first'])
  await world.pass(hourMs, 2)
  assert.equal(world.holders(photo.cid), 2)
  await anna.ask('removeSnapshot', 'first')
  await world.pass(hourMs, 3)
  assert.equal(world.holders(photo.cid), 0)
})

test('a snapshot whose file list is lost is reported, and holds up neither changes nor a purge', async () => {
  using world = await snapshotWorld([{ role: 'whole' }])
  const [anna] = world
  anna.write(['a'])
  await anna.ask('snapshot', 'damaged')
  anna.write(['b'])
  await world.pass()
  anna.rot([anna.program.folder.state.state.snapshots[0].top.names])
  await world.call(anna.program.scrub())
  // Until then the node is in the cache.
  await world.restart(anna)
  anna.write(['c'])
  await world.pass(hourMs)
  assert.deepEqual((await anna.ask('purge', 'a')).snapshots, ['damaged'])
  const [{ files, replication }] = await anna.list('status')
  assert.deepEqual([files, replication.lost?.versions], [4, 1])
})

test('labels are checked, and two machines that use one label while apart keep both snapshots', async () => {
  using world = await snapshotWorld([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })
  const [anna, ben] = world
  anna.write(['a'])
  for (const label of ['', ' a', '-a', 'a@b', 'a\nb', 'a\u202eb', 'x'.repeat(101), 'monthly-2026-12', 7])
    await assert.rejects(anna.ask('snapshot', label), { code: 'SNAPSHOT_INVALID' }, String(label))
  assert.equal((await anna.ask('snapshot', 'cafe\u0301 1')).files, 2)
  await assert.rejects(anna.ask('snapshot', 'caf\u00e9 1'), { code: 'SNAPSHOT_EXISTS' })
  await assert.rejects(anna.ask('removeSnapshot', 'none'), { code: 'SNAPSHOT_UNKNOWN' })
  await assert.rejects(anna.ask('dismiss', { snapshot: 'caf\u00e9 1' }), { code: 'REQUEST_INVALID' })
  for (const keepMonthly of [-1, 1.5, 121, '3'])
    await assert.rejects(anna.ask('set', { keepMonthly }), { code: 'REQUEST_INVALID' })
  await world.run(3_000)
  ben.cutOff()
  await world.run(30_000)
  ben.write(['b'])
  await anna.ask('removeSnapshot', 'caf\u00e9 1')
  for (const machine of world) await machine.ask('snapshot', 'same')
  world.reconnect()
  await world.run(90_000)
  assert.equal(anna.program.folder.state.root, ben.program.folder.state.root)
  const labels = await ben.labels()
  assert.match(labels.join(), /^same@\w{8},same@\w{8}$/)
  await assert.rejects(ben.ask('removeSnapshot', 'same'), { code: 'SNAPSHOT_INVALID' })
  await ben.ask('removeSnapshot', labels[0])
  assert.deepEqual(await ben.labels(), ['same'])
})

test('a schedule keeps its last months, and no clock removes one early', async () => {
  using world = await snapshotWorld([{ role: 'whole' }])
  const [anna] = world
  anna.write(['a'])
  await anna.ask('set', { keepMonthly: 2, keepYearly: 1 })
  const first = await anna.labels()
  assert.match(first.toSorted().join(), /^monthly-\d{4}-\d\d,yearly-\d{4}$/)
  for (const years of [3, 3, 3, -20, 11]) {
    world.cluster.skew(anna.peer, years * 365 * dayMs)
    await world.pass(2 * hourMs)
  }
  assert.deepEqual(new Set(first).difference(new Set(await anna.labels())), new Set())
  await world.pass(32 * dayMs, 3)
  const monthly = (await anna.list('snapshots')).filter(({ kind }) => kind === 'monthly')
  const agesDays = monthly.map(({ at }) => Math.round((anna.peer.run.clock.nowMs() - Date.parse(at)) / dayMs))
  assert.deepEqual(agesDays, [32, 0])
  assert.deepEqual(await anna.ask('set', { keepMonthly: 0 }), {
    ...(await anna.ask('set', { keepYearly: 1 })),
    keepMonthly: 0,
  })
  assert.ok((await anna.list('snapshots')).every(({ kind }) => kind === 'yearly'))
})

test('a member can take snapshots and raise the schedule, but cannot drop or lower them by any state or record', async () => {
  using world = await restrictedWorld([
    { role: 'admin', opens: 'bare' },
    { role: 'member', opens: 'bare' },
  ])
  const [admin, member] = world
  const schedule = (monthly) => (folder) =>
    folder.kept.snapshots.setSchedule({ monthly }, { signal, publish: () => folder.publish() })
  await admin.put('photo', photo.text)
  await member.change(({ kept }) => kept.snapshots.take('kept', { signal }))
  await member.change(schedule(6))
  await world.pass()
  await assert.rejects(member.change(schedule(5)), { code: 'ROLE_REFUSED' })
  const { snapshots } = member.folder.kept
  await assert.rejects(world.call(snapshots.list().then((all) => snapshots.remove(all, {}))), { code: 'ROLE_REFUSED' })
  const entries = admin.folder.state.state.snapshots
  await world.call(snapshots.removals.add(entries.map(idOf), {}))
  await member.change(({ state }) =>
    state.update(async (_, { vector, ...now }) => {
      const forged = { ...now, vector: new Map(Array.from(vector, ([writer, count]) => [writer, count + 9])) }
      return withEntries(forged, [{ ...entries.find(({ kind }) => kind === 'schedule'), monthly: 0 }])
    }),
  )
  await world.pass(2 * hourMs)
  const left = admin.folder.state.state.snapshots
  assert.equal(left.length, entries.length + 1)
  assert.deepEqual(admin.folder.kept.snapshots.schedule, { monthly: 6, yearly: 0 })
})

test('a lean machine keeps the content of a snapshot that its holder has not got yet', async () => {
  using world = await snapshotWorld([{ role: 'lean' }, { role: 'holder' }], { copies: 2 })
  const [laptop, nas] = world
  await world.call(world.cluster.stop(nas.peer))
  const { text, cid } = fileOf('as handed in')
  laptop.write(['thesis'], () => text)
  await world.run(3_000)
  await laptop.ask('snapshot', 'handed-in')
  laptop.write(['thesis'], () => 'edited later')
  await world.pass()
  await world.cluster.startAll([nas.peer])
  await world.pass(0, 2)
  assert.ok(nas.holds(cid))
  await laptop.ask('restore', undefined, { snapshot: 'handed-in' })
  await world.run(10_000)
  assert.equal(Buffer.from(laptop.disk.bytesAt('/shared/thesis')).toString(), text)
})

test('the list says which snapshots lack files, and one that could not be restored is refused', async () => {
  using world = await snapshotWorld([{ role: 'bare' }, { role: 'holder' }], { copies: 2 })
  const [anna] = world
  await world.call(anna.program.put('letter', letter.bytes))
  await anna.ask('snapshot', 'first')
  await world.call(anna.program.put('photo', photo.bytes))
  await anna.ask('snapshot', 'second')
  await world.pass()
  for (const machine of world) machine.rot([photo.cid])
  await world.call(Promise.all(world.map(({ program }) => program.scrub())))
  await world.pass(0, 2)
  assert.deepEqual(
    (await anna.list('snapshots')).map(({ lostFiles }) => lostFiles),
    [undefined, 1],
  )
  await assert.rejects(anna.ask('snapshot', 'third'), { code: 'VERSION_UNAVAILABLE' })
})
