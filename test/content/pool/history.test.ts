// A member that runs modified code against the history of a folder, and the admin who restores it. In virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildManifest, noContents } from '../../../src/content/pins/groups/manifest.ts'
import { withoutRequests } from '../../../src/content/pins/pin.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { encodeState } from '../../../src/folders/map/encoding.ts'
import { FolderRecords } from '../../../src/folders/registry/records.ts'
import { folderHistory } from '../../../src/peer/operations/folders/history.ts'
import { Machine } from '../../folders/machines.ts'
import { name, restrictedWorld, trashMs } from './restricted-world.ts'
import { dayMs, fileOf, hourMs } from './world.ts'

const [photo, letter, draft, junk] = ['photo', 'letter', 'draft', 'junk'].map((one) => fileOf(one, 5_000))
const original = { photo: String(photo.cid), 'd/letter': String(letter.cid) }
const signal = new AbortController().signal

/** The admin keeps no content, so everything that it restores comes from the holders' custody. */
const machines = [
  { role: 'admin', opens: 'bare', capacity: 0 },
  { role: 'member', opens: 'bare', capacity: 0 },
  { role: 'member' },
  { role: 'member' },
]

async function filledWorld(given: object[] = machines) {
  const world = await restrictedWorld(given)
  await world[0].put('photo', photo.text)
  await world[0].put('d/letter', letter.text)
  await world.pass()
  world.cluster.skip(hourMs)
  return world
}

function operationsOf({ program, peer }) {
  const operations = { run: (_options, work) => work(signal) }
  // This world has only plain folders, whose names are unique.
  const folders = Object.assign(program.folders, { requireUnambiguous: async () => {} })
  return folderHistory({ operations, needFolders: () => folders, clock: peer.run.clock } as never)
}

async function filesOf({ folder }) {
  const { nodes, state } = folder.state
  const shown = await nodes.shownAtAll(state.top, ['photo', 'd/letter', 'draft', 'junk'])
  return Object.fromEntries([...shown].map(([path, { item }]) => [path, String(item.cid)]))
}

async function deleteAll(member) {
  await member.put('photo', junk.text)
  await member.delete('d/letter')
}

const pause = (world, isPaused) => world.call(world[0].program.folders.configure(name, { isPaused }))

const emptied = buildManifest(noContents)
const attacks = {
  async 'purges the versions'(member) {
    await deleteAll(member)
    await member.change(({ state }) => state.purge([]))
  },
  async 'claims that all versions have expired'(member, world) {
    await deleteAll(member)
    await world.pass()
    await member.change(({ state }) => state.forget(Math.round(member.program.clock.nowMs())))
  },
  async 'writes with a clock that is a year behind'(member, world) {
    world.cluster.skew(member.peer, -365 * dayMs)
    await deleteAll(member)
    await member.put('junk', junk.text)
    world.cluster.skew(member.peer, 365 * dayMs)
  },
  async 'publishes an empty state with an inflated vector'(member) {
    const { state } = member.folder.state
    const vector = new Map<string, number>([...state.vector].map(([writer, count]) => [writer, count + 1_000]))
    // Without markers of a purge, a join would keep the files.
    const [forger, blocks] = [new Machine('forger'), []]
    const put = forger.deps.writer.put.bind(forger.deps.writer)
    forger.deps.writer.put = (block) => put(blocks[blocks.push(block) - 1])
    for (const path of Object.keys(original)) {
      await forger.write(path, 'forged')
      await forger.remove(path)
      await forger.purge(path)
    }
    const block = Block.of(codecs.dagCbor, encodeState({ ...state, vector, top: forger.state.top }))
    await member.store([...blocks, block], () => member.folder.state.join(block.cid))
    await member.change(({ state }) => state.purge([]))
  },
  async 'ends the pin requests of all groups'(member, world) {
    await attacks['purges the versions'](member)
    await member.forge((pin) => withoutRequests(pin, () => true, 0))
    await world.pass()
  },
  async 'empties the manifests'(member) {
    await member.store(emptied.blocks, () => member.program.store.pins.keep('attack', emptied.root))
    await member.forge((pin) => {
      const group = { ...pin.group, revision: pin.group.revision + 1, blocks: 0, subject: undefined }
      return { ...pin, cid: String(emptied.root), sizeBytes: 0, proven: [], group }
    })
    await attacks['purges the versions'](member)
  },
}

for (const [what, attack] of Object.entries(attacks))
  test(`an admin restores a folder after a member ${what}`, async () => {
    using world = await filledWorld()
    const [admin, member, holder] = world
    const atMs = admin.program.clock.nowMs()
    await attack(member, world)
    await world.pass()
    await world.restart(holder)
    await world.pass(4 * dayMs)
    assert.notDeepEqual(await world.call(filesOf(admin)), original)
    await world.call(operationsOf(admin).restore(name, atMs))
    assert.deepEqual(await world.call(filesOf(admin)), original)
    if (attack !== attacks['empties the manifests']) return
    await world.pass()
    // By now only the groups keep them.
    await world.pass(31 * dayMs)
    for (const { cid } of [photo, letter]) assert.ok(world.holders(cid) >= 2)
  })

test('a member that makes itself the only holder destroys nothing', async () => {
  using world = await filledWorld(machines.with(1, { role: 'member', opens: 'bare', capacity: 10_000_000 }))
  const [admin, member] = world
  const { self } = member.program.members
  const others = world.map(({ program }) => program.members.self).filter((peer) => peer !== self)
  // The folder's first machine would set the number of copies again.
  await world.call(admin.program.folders.close(name))
  await world.call(member.program.folders.close(name))
  await member.forge((pin) => {
    const placement = { ...pin.group.placement, stamp: 1_000, copies: 1, preferred: [self], excluded: others.sort() }
    return { ...pin, group: { ...pin.group, placement } }
  })
  await world.pass()
  await world.pass(dayMs, 2)
  const honest = world.filter((machine) => machine !== member)
  assert.ok(honest.every(({ program }) => program.pins.summary().pins === 0))
  assert.ok(honest.some(({ holds }) => holds(photo.cid)))
})

test('honest history is restored as it was, also one path of it', async () => {
  using world = await filledWorld()
  const [admin, member] = world
  await member.put('draft', draft.text)
  await member.delete('photo')
  // Before any holder has seen these changes.
  const atMs = member.program.clock.nowMs()
  await world.pass()
  await member.put('draft', junk.text)
  await member.delete('d/letter')
  await world.pass()
  await world.call(operationsOf(admin).restore(name, atMs, { file: 'd' }))
  assert.deepEqual(await world.call(filesOf(admin)), { 'd/letter': String(letter.cid), draft: String(junk.cid) })
  await world.call(operationsOf(admin).restore(name, atMs))
  assert.deepEqual(await world.call(filesOf(admin)), { 'd/letter': String(letter.cid), draft: String(draft.cid) })
})

test('an admin with a directory gets its files back, from a folder that is older than the roles', async () => {
  using world = await restrictedWorld([{ opens: 'whole' }, { opens: 'bare', capacity: 0 }])
  const [admin, member] = world
  admin.disk.write('photo', photo.text, { isPrivate: false })
  await world.pass()
  world.setRole(member, 'member')
  await world.pass()
  const atMs = admin.program.clock.nowMs()
  await member.delete('photo')
  await member.change(({ state }) => state.purge([]))
  await world.pass(dayMs, 2)
  assert.equal(admin.disk.tree.has('photo'), false)
  world.setRole(member, 'admin')
  await world.call(operationsOf(admin).restore(name, atMs))
  await world.pass()
  assert.equal(admin.disk.tree.get('photo'), String(photo.cid))
})

for (const [how, leave, comeBack] of [
  [
    'was off',
    (world) => world.call(world.cluster.stop(world[0].peer)),
    (world) => world.cluster.startAll([world[0].peer]),
  ],
  ['had paused the folder', (world) => pause(world, true), (world) => pause(world, undefined)],
] as const)
  test(`an admin that ${how} at the time restores from the snapshots of others`, async () => {
    using world = await restrictedWorld(machines.with(0, { role: 'admin', opens: 'whole' } as never), { copies: 3 })
    const [admin, member] = world
    await member.put('photo', junk.text)
    await world.pass()
    await leave(world)
    world.cluster.skip(hourMs)
    await member.put('photo', photo.text)
    await member.put('d/letter', letter.text)
    await world.pass(hourMs, 2)
    const atMs = member.program.clock.nowMs()
    await attacks['purges the versions'](member)
    await world.pass(hourMs)
    await comeBack(world)
    await world.pass(hourMs)
    await world.call(operationsOf(admin).restore(name, atMs))
    assert.deepEqual(await world.call(filesOf(admin)), original)
  })

test("custody ends with the folder's retention period, which a member cannot shorten", async () => {
  using world = await filledWorld()
  const [admin, member] = world
  const { id } = admin.folder.options
  await world.call(new FolderRecords(member.program.records).setRetention([id], { keepMs: 0, atMs: 0 }))
  await attacks['purges the versions'](member)
  await world.pass(hourMs, 2)
  assert.equal(admin.folder.retention.keepMs, 30 * dayMs)
  await world.pass(29 * dayMs)
  assert.equal(world.holders(photo.cid), 2)
  await world.pass(2 * dayMs)
  assert.equal(world.holders(photo.cid), 0)
})

test("an admin's purge frees the blocks everywhere, also after a restart and on a holder that was off", async () => {
  using world = await filledWorld()
  const [admin, , holder] = world
  const atMs = admin.program.clock.nowMs()
  await world.call(world.cluster.stop(holder.peer))
  await admin.delete('photo')
  await world.call(operationsOf(admin).purge(name, 'photo'))
  await world.restart(admin)
  await world.pass(0, 2)
  await world.cluster.startAll([holder.peer])
  await world.pass(hourMs, 2)
  assert.deepEqual([world.holders(photo.cid), world.holders(letter.cid)], [0, 2])
  await world.call(operationsOf(admin).restore(name, atMs))
  assert.deepEqual(await world.call(filesOf(admin)), { 'd/letter': String(letter.cid) })
  // The release does not cover what is removed later.
  await attacks['purges the versions'](world[1])
  await world.pass(hourMs, 2)
  assert.equal(world.holders(letter.cid), 2)
})

test("an admin's shorter retention period frees the expired versions", async () => {
  using world = await filledWorld()
  const [admin] = world
  await admin.delete('photo')
  await world.pass(10 * dayMs)
  await world.call(admin.program.folders.setRetention(name, { keepMs: 7 * dayMs }))
  await world.pass(1, 3)
  assert.deepEqual([world.holders(photo.cid), world.holders(letter.cid)], [0, 2])
})

test("an admin's removal of a folder frees its blocks when the trash ends", async () => {
  using world = await filledWorld()
  const [admin, member] = world
  await world.call(admin.program.folders.end(name))
  await world.pass()
  assert.equal(member.folder, undefined)
  const [ended] = await world.call(member.program.folders.ended.list({}))
  await assert.rejects(world.call(member.program.folders.ended.restore(ended, {})), { code: 'ROLE_REFUSED' })
  await member.forge((pin) => withoutRequests(pin, () => true, 0))
  await world.pass(trashMs - dayMs)
  assert.equal(world.holders(photo.cid), 2)
  await world.pass(dayMs, 2)
  assert.equal(world.holders(photo.cid), 0)
})

test('a member is refused whatever shortens history, and cannot close the folder elsewhere', async () => {
  using world = await filledWorld()
  const [admin, member] = world
  const { folders, records } = member.program
  const refused = (promise) => assert.rejects(world.call(promise), { code: 'ROLE_REFUSED' })
  await refused(operationsOf(member).purge(name, 'photo'))
  await refused(folders.setRetention(name, { keepMs: dayMs }))
  await refused(folders.end(name))
  await world.call(folders.setRetention(name, { keepMs: 60 * dayMs }))
  await world.pass()
  assert.equal(admin.folder.retention.keepMs, 60 * dayMs)
  const { id } = admin.folder.options
  await world.call(folders.close(name))
  for (const forge of [
    () => records.remove(`folder/${name}`),
    () => records.put(`folder/${name}`, Uint8Array.of(1)),
    async () =>
      new FolderRecords(records).set(name, { id: 'other', keepMs: 0 }, (await records.get(`folder/${name}`)).context),
  ]) {
    await world.call(forge())
    await world.pass(0, 2)
    assert.ok(admin.folder)
    assert.ok((await world.call(new FolderRecords(records).get(name))).ids.includes(id))
  }
})
