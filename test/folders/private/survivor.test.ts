// What a kit gets from a survivor beyond the groups, and what a restore reports. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CoverWorker } from '../../../src/content/pins/groups/cover-worker.ts'
import { QuorumCoordinator } from '../../../src/content/records/coordinator.ts'
import { OpenFolder } from '../../../src/folders/open/open-folder.ts'
import { Doors } from '../../../src/lab/sim/kits/doors.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { fileOf, worldOf } from '../../content/pool/world.ts'
import { client, grant } from '../../peer/buckets/buckets.ts'

const [whole, { name, root }] = [{ role: 'whole' }, poolFolder]
const [old, latest] = [fileOf('old'), fileOf('latest')]

async function started(machines) {
  const world = await worldOf(machines, { isPrivate: true })
  world[0].disk.write('thesis', old.text, { isPrivate: false })
  const { key } = await world.call(world[0].program.peer.folders.key(name))
  await world.cluster.time.run(300_000)
  return Object.assign(world, { key })
}

/** The survivor returns from a power cut without its folder's disk. */
async function leaveOnly(t, { cluster }, survivor) {
  for (const peer of cluster.running()) cluster.crash(peer, { power: true })
  t.mock.restoreAll()
  const { open } = OpenFolder
  t.mock.method(OpenFolder, 'open', (deps, ...rest) =>
    deps.membership.self === survivor.peer.peer ? Promise.reject(new Error('no disk')) : open(deps, ...rest),
  )
  await cluster.startAll([survivor.peer])
  await cluster.time.run(60_000)
}

async function recover({ cluster, call }, key, holder) {
  const fresh = Object.assign(cluster.add(), { invitedBy: [] })
  cluster.fabric.unplugged.add(fresh.machine)
  await cluster.startAll([fresh])
  const { program } = fresh.run
  const got = await call(
    program.peer.folders.recover(key, root, { from: holder.peer.machine.address }).catch((error) => ({ error })),
  )
  const { nodes, state } = program.folder.state
  return { ...got, thesis: `${(await call(nodes.shownAt(state.top, ['thesis']))).item.cid}` }
}

test('a drill fails if the survivor answers the kit, but has not received the latest changes', async () => {
  using world = await started([whole, {}])
  const [[author, holder], { call, pass }] = [world, world]
  const { kits } = author.program.peer
  const { key } = await call(kits.create())
  await call(kits.check(key))
  holder.cutOff()
  author.disk.write('thesis', latest.text, { isPrivate: false })
  await pass()
  await assert.rejects(call(kits.check(key)), {
    code: 'RECOVERY_INCOMPLETE',
    message: /latest changes have not reached/,
  })
  world.reconnect()
  await pass(0, 2)
  await call(kits.check(key))
})

test('a pushed edit is recovered, encrypted, and only with a key that is still valid for new changes', async (t) => {
  using world = await started([whole, whole])
  const [author, survivor] = world
  const own = await world.call(survivor.program.peer.folders.key(name))
  await world.cluster.time.run(300_000)
  author.disk.write('thesis', latest.text, { isPrivate: false })
  await world.cluster.time.run(2_000)
  assert.ok(survivor.program.folder.delaysGroups)
  await leaveOnly(t, world, survivor)
  const visits = t.mock.method(Doors.prototype, 'visitorOf').mock
  const first = await recover(world, world.key, survivor)
  assert.deepEqual([first.error, first.thesis], [undefined, `${latest.cid}`])

  await world.call(survivor.program.peer.forget(author.peer.peer))
  await world.cluster.time.run(5_000)
  const second = await recover(world, own.key, survivor)
  assert.deepEqual([second.error, second.thesis], [undefined, `${latest.cid}`])
  const stale = await recover(world, world.key, survivor)
  assert.deepEqual([stale.error.code, stale.thesis], ['RECOVERY_INCOMPLETE', `${old.cid}`])
  assert.ok(!Buffer.concat(visits.calls[0].this.sent).includes('latest'))
})

test('a commit is recovered from a member that cannot read it, and has only staged it and voted', async (t) => {
  using world = await started([whole, {}, {}])
  const [{ program }, away, survivor] = world
  away.cutOff()
  await world.cluster.time.run(60_000)
  t.mock.method(CoverWorker.prototype, 'step', () => new Promise(() => {}))
  t.mock.method(QuorumCoordinator.prototype, 'replicate', () => new Promise(() => {}))
  const folders = new Map([program.folder.options.id, name].map((one) => [one, true]))
  await world.call(client(program, name, { ...grant, folders }).put('thesis', latest.bytes))
  await leaveOnly(t, world, survivor)
  const { error, thesis, files, lostFiles } = await recover(world, world.key, survivor)
  assert.deepEqual([error, thesis, files, lostFiles], [undefined, `${latest.cid}`, world[0].disk.tree.size, 0])
})

test('a restore counts the files that it wrote, and names the others', async () => {
  using world = await started([whole, {}])
  world[0].disk.write('.potluckignore', 'thesis', { isPrivate: false })
  await world.call(world[0].program.peer.wait())
  const { files, leftOut } = await recover(world, world.key, world[1])
  assert.deepEqual(
    [files, leftOut],
    [world[0].disk.tree.size - 1, { files: 1, listed: [{ path: 'thesis', why: 'an ignore rule excludes it' }] }],
  )
})

test('a drill fails if the only survivor has the files of its blocks, but they are damaged', async (t) => {
  using world = await started([whole, {}])
  const { kits } = world[0].program.peer
  const { key } = await world.call(kits.create())
  await world.call(kits.check(key))

  const { readable } = world[1].program.store
  t.mock.method(readable, 'get', () => Promise.reject(Object.assign(new Error('rotted'), { code: 'CORRUPT' })))
  await assert.rejects(world.call(kits.check(key)), { code: 'RECOVERY_INCOMPLETE' })
})
