// A disk that is older than its index is held, not shared. What users do with old files stays an ordinary edit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { root, started } from './world.ts'

const heldIn = (world) => (world.disk.status().held?.paths ?? []).map(({ path }) => path).sort()

const changes = {
  edited: (world) => world.save('d/edited', 'newer'),
  added: (world) => world.save('added', 'added'),
  deleted: (world) => world.delete('d/deleted'),
  'new directory': (world) => world.files.makeFolder(`${root}/d/new`),
  'received edit': (world) => world.saveElsewhere('d/edited', 'received'),
  'received edit with an old date': (world) => world.saveElsewhere('d/edited', 'received', { mtimeMs: 1 }),
  'received deletion': (world) => world.state.elsewhereDone('d/deleted', undefined),
}

/** A stopped world whose disk has gone back to before the changes. */
async function rolledBack(context, made) {
  const world = await started(context)
  for (const path of ['same', 'd/edited', 'd/deleted']) world.save(path, `old ${path}`)
  await world.rest()
  const [restore, nodes] = [world.files.snapshot(), world.files.nodes]
  // Files that were set aside would let the program repeat its own writes.
  world.state.isSafeNow = true
  for (const change of made) await change(world)
  await world.clock.advance(700_000)
  await world.kill()
  restore()
  return { world, nodes }
}

async function start(world) {
  await world.start()
  await world.clock.advance(20_000)
}

for (const [name, change] of Object.entries(changes))
  test(`a snapshot from before one change is held: ${name}`, async (context) => {
    const { world } = await rolledBack(context, [change])
    const [onDisk, inState] = [world.onDisk, world.inState]
    await start(world)
    assert.deepEqual([world.onDisk, world.inState, heldIn(world).length], [onDisk, inState, 1])
  })

test('a snapshot from before a received deletion is held although no scan has followed the deletion', async (context) => {
  const world = await started(context)
  // A deleted file would be set aside, which lets the program repeat its deletion.
  world.save('d/same', 'same')
  world.files.makeFolder(`${root}/d/empty`)
  await world.rest(60_000)
  assert.ok(world.state.live.has('d/empty'))
  const restore = world.files.snapshot()
  world.state.elsewhereDone('d/empty', undefined)
  await world.clock.advance(500)
  await world.kill()
  restore()
  await start(world)
  assert.deepEqual([world.state.live.has('d/empty'), heldIn(world)], [false, ['d/empty']])
})

const all = [changes.edited, changes.added, changes.deleted]

for (const decision of ['accept', 'revert'])
  test(`${decision} ends the hold, and a new file is shared meanwhile`, async (context) => {
    const { world } = await rolledBack(context, all)
    world.save('fresh', 'fresh')
    await start(world)
    assert.deepEqual([heldIn(world), 'fresh' in world.inState], [['added', 'd/deleted', 'd/edited'], true])
    const expected = decision === 'accept' ? world.onDisk : world.inState
    await world.clock.until(world.disk[decision]())
    await world.rest(60_000)
    await world.kill()
    world.delete('same')
    delete expected.same
    await start(world)
    assert.deepEqual([world.onDisk, world.inState, heldIn(world)], [expected, expected, []])
  })

test('a backup that is copied back with its times is held', async (context) => {
  const { world, nodes } = await rolledBack(context, all)
  const entries = [...nodes].filter(([path]) => path.startsWith(root))
  world.files.delete(root)
  for (const [path, { kind, bytes }] of entries)
    kind === 'folder' ? world.files.makeFolder(path) : world.files.put(path, bytes)
  for (const [path, { mtimeMs }] of entries) world.files.setAttributes(path, { mtimeMs })
  await start(world)
  assert.deepEqual(heldIn(world), ['added', 'd/deleted', 'd/edited'])
})

test('an old file that is copied back, a deletion and a directory that is moved into place are edits', async (context) => {
  const world = await started(context)
  for (const path of ['/photos/file', '/elsewhere/d/a']) world.files.put(path, Buffer.from(`old ${path}`))
  const { bytes, mtimeMs } = world.files.nodeAt('/photos/file')
  await world.rest()
  for (const path of ['file', 'gone', 'd/a', 'd/b']) world.save(path, `new ${path}`)
  await world.rest()
  await world.kill()
  for (const path of ['file', 'gone', 'd']) world.delete(path)
  world.files.put('/photos/file', bytes)
  world.files.setAttributes('/photos/file', { mtimeMs })
  world.files.rename('/elsewhere/d', '/photos/d')
  await start(world)
  assert.deepEqual([heldIn(world), world.isInStep], [[], true])
})
