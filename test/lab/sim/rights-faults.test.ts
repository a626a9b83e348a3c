// Scripted regression tests for bugs that the simulation of roles and private folders has found.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { entryOf } from '../../../src/content/pins/groups/manifest.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { statusOfFolder } from '../../../src/folders/open/status.ts'
import type { PrivateFolder } from '../../../src/folders/private/private-folder.ts'
import { marks } from '../../../src/lab/sim/rights/witness.ts'
import { privateFolder } from '../../../src/lab/sim/rights/workload.ts'
import { worldOf } from './rights-world.ts'

const file = { isPrivate: false }

test('sharing and opening a private folder sends its name to nobody', async () => {
  using world = await worldOf(['write', 'none'])
  const [owner, , late] = world.machines
  // The grant arrives before the keys.
  const [folder] = owner!.program.components.ledger.state.folders.keys()
  const grant = { kind: 'access', folder: folder!, peer: late!.id, level: 'read' } as const
  await world.call(owner!.program.components.ledger.record(() => grant))
  await assert.rejects(world.call(late!.program.open(privateFolder, 'whole')), { code: 'FOLDER_UNKNOWN' })
  assert.equal(world.messages.filter((bytes) => bytes.includes(marks.private)).length, 0)
})

test('a machine that was made read-only during a partition syncs again, and keeps its rejected file', async () => {
  using world = await worldOf(['write'])
  const [owner, other] = world.machines
  world.cluster.partition([other!.peer])
  other!.disk.write('rejected', 'not accepted', file)
  owner!.disk.write('accepted', 'accepted', file)
  await world.call(owner!.program.peer.folders.grant(privateFolder.name, other!.id, { readOnly: true }))
  await world.settle()
  for (const { folder } of world.machines) assert.equal((await world.call(statusOfFolder(folder!))).state, 'in step')
  assert.deepEqual([...owner!.disk.tree.keys()].sort(), ['accepted', 'keep'])
  assert.deepEqual([...other!.disk.tree.keys()].sort(), ['accepted', 'keep', 'rejected'])
  assert.deepEqual(other!.folder!.disk.status().localChanges, [{ path: 'rejected', change: 'added' }])
})

test('the only writer gets the versions back when its file list is damaged', async () => {
  using world = await worldOf(['read'])
  const { peer, disk } = world.machines[0]!
  for (const text of ['first', 'second']) {
    disk.write('file', text, file)
    await world.cluster.time.run(15_000)
  }
  const { cid, root } = world.machines[0]!.folder!.state
  const [{ store }] = peer.run!.program!.online.folders!.private.all() as [PrivateFolder]
  world.cluster.crash(peer, { power: false })
  peer.disk.blocks.lose([store.hide(cid!)])
  await world.cluster.startAll([peer])
  await world.settle()
  for (const { folder } of world.machines) assert.equal(folder!.state.root, root)
})

test('a missing block that only a read-only machine has matters only while the folder needs it', async () => {
  using world = await worldOf(['read', 'none'])
  const [owner, reader] = world.machines.map(({ folder }) => folder!)
  // As after a change that the reader had taken in, and that was then overruled.
  const block = Block.of(codecs.raw, Buffer.from('of an overruled change'))
  using lease = reader!.store.lease('test')
  await using writer = reader!.store.writer(lease)
  await world.call(writer.put(block).then(() => writer.flush()))
  const { set } = owner!.replication
  const [{ group }] = set.records.values()
  const entries = await world.call(set.deps.sealing!.placeholders([entryOf(block.cid, 0)]))
  const how = { kind: 'index', basis: new Uint8Array(), label: '', placement: async () => group.placement } as const
  await world.call(set.append('missing', entries, how))
  await world.cluster.time.run(15_000)
  assert.equal(String(reader!.replication.set.ungrouped()), String(block.cid))
  assert.equal((await world.call(reader!.replication.status())).state, 'safe')

  // The owner links the block without having it, so the reader has the only copy, and cannot put it into a group.
  const sizes = { sizeBytes: block.bytes.length, dagBytes: block.bytes.length }
  const item = { type: 'file', cid: block.cid, ...sizes, mode: 0o644, mtimeMs: 1 } as const
  await world.call(owner!.state.put([{ names: ['linked'], item }]))
  await world.cluster.time.run(60_000)
  assert.equal(String(reader!.replication.set.covered), owner!.state.root)
  assert.partialDeepStrictEqual(await world.call(reader!.replication.status()), { state: 'copying', copies: 0 })
})

test('a read-only machine gives up a purge that no writer has accepted', async () => {
  using world = await worldOf(['write'])
  const [owner, other] = world.machines
  for (const text of ['first', 'second']) {
    owner!.disk.write('file', text, file)
    await world.cluster.time.run(15_000)
  }
  const { root } = owner!.folder!.state
  world.cluster.partition([other!.peer])
  await world.call(owner!.program.peer.folders.grant(privateFolder.name, other!.id, { readOnly: true }))
  assert.equal((await world.call(other!.program.peer.folders.purge(privateFolder.name, 'file'))).versions, 1)
  await world.settle()
  for (const { folder } of world.machines) assert.equal(folder!.state.root, root)
})
