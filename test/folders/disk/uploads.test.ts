// Uploads into a real folder state, and what changes on a disk do to them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { listShown } from '../../../src/folders/map/put.ts'
import { placeAt, putsFor } from '../../../src/folders/objects/rows.ts'
import { pair } from './pair.ts'

async function bucket(context) {
  const world = await pair(context, { base: 'base' })
  const { store, clock, anna, ben } = world
  const lease = store.lease('uploads')
  const write = async (path, text, mtimeMs) => {
    const { cid, bytes } = Block.of(codecs.raw, Buffer.from(text, 'latin1'))
    await using writer = store.writer(lease)
    await writer.put(Block.of(codecs.raw, bytes))
    await writer.flush()
    const sizes = { sizeBytes: bytes.byteLength, dagBytes: bytes.byteLength }
    const item = { type: 'file', cid, ...sizes, mode: 0o644, mtimeMs, extension: Buffer.from(path) }
    const { nodes } = ben.state
    const decide = async ({ top }) => await putsFor(nodes, await placeAt(nodes, top, path.split('/')), item)
    await ben.state.adopt(await ben.state.draft(decide, {}))
  }
  const upload = async (path, text, mtimeMs = 1_000) => {
    await clock.until(write(path, text, mtimeMs))
    await world.sync()
  }
  const itemAt = async (path) => (await ben.state.nodes.shownAt(ben.state.state.top, path.split('/')))?.item
  const extensionAt = async (path) => Buffer.from((await itemAt(path)).extension ?? '').toString()
  const names = async (...path) => (await listShown(ben.state.nodes, ben.state.state.top, path)).map(({ name }) => name)
  return { ...world, anna, upload, itemAt, extensionAt, names }
}

test('metadata stays through changes of mode, time and name, and permissions through an upload', async (context) => {
  const { anna, files, sync, upload, itemAt, extensionAt } = await bucket(context)
  await upload('a/x', 'uploaded', -5_000)
  assert.equal(files.statAt('/anna/a/x').mtimeMs, -5_000)
  files.setAttributes('/anna/a/x', { mode: 0o600, mtimeMs: -9_000 })
  await sync()
  anna.rename('a', 'b')
  await sync()
  anna.rename('b/x', 'y')
  await sync()
  assert.deepEqual([await extensionAt('y'), files.statAt('/ben/y').mtimeMs], ['a/x', -9_000])
  await upload('y', 'again')
  assert.equal((await itemAt('y')).mode, 0o600)
  anna.save('y', 'edited')
  await sync()
  assert.equal(await extensionAt('y'), '')
})

test('an uploaded log follows the rename of its directory, with its metadata', async (context) => {
  const { anna, ben, sync, upload, extensionAt, names } = await bucket(context)
  await upload('phone/x.db', 'SQLite format 3\0'.padEnd(512))
  await upload('phone/x.db-wal', '\x37\x7f\x06\x82'.padEnd(600))
  for (const [member, from, to] of [
    [anna, 'phone', 'old'],
    [ben, 'old', 'older'],
  ]) {
    member.rename(from, to)
    await sync()
    assert.deepEqual(
      [await names(), await names(to)],
      [
        ['base', to],
        ['x.db', 'x.db-wal'],
      ],
    )
    assert.equal(await extensionAt(`${to}/x.db-wal`), 'phone/x.db-wal')
    for (const { tree } of [anna, ben]) assert.deepEqual(Object.keys(tree), ['base', `${to}/x.db`])
  }
})
