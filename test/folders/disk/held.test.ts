// A held file is neither shared, overwritten nor removed until the user decides, also across crashes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { pathsWithin } from '../../../src/folders/disk/holds/held-files.ts'
import { root, started, textAt } from './world.ts'

const heldIn = (world) => (world.disk.status().held?.paths ?? []).map(({ path }) => path).sort()

/** `changed` has other content than the folder, `d/extra` is not in the folder, and `missing` is not on the disk. */
async function holding(context) {
  const world = await started(context)
  for (const path of ['changed', 'missing', 'd/other']) world.save(path, `shared ${path}`)
  await world.rest()
  await world.kill()
  world.save('changed', 'local')
  world.save('d/extra', 'extra')
  world.delete('missing')
  const holds = ['changed', 'd/extra', 'missing'].map((path) => {
    const bytes = world.files.bytesAt(`${root}/${path}`)
    const cid = bytes && Block.of(codecs.raw, bytes).cid
    return { hold: { path, reason: 'rolledBack', stat: world.files.statAt(`${root}/${path}`), cid } }
  })
  await world.index.write(holds)
  await world.start()
  await world.clock.advance(20_000)
  return world
}

test('held files stay as they are while others change them, and accepting makes them current', async (context) => {
  const world = await holding(context)
  for (const path of ['changed', 'missing', 'd/extra']) await world.saveElsewhere(path, `newer ${path}`)
  const [onDisk, inState] = [world.onDisk, world.inState]
  await world.clock.advance(60_000)
  await world.reopen({})
  await world.clock.advance(60_000)
  assert.deepEqual([world.onDisk, world.inState, heldIn(world)], [onDisk, inState, ['changed', 'd/extra', 'missing']])
  assert.equal(await world.clock.until(world.disk.accept({ paths: ['d'] })), 1)
  assert.deepEqual(heldIn(world), ['changed', 'missing'])
  await world.clock.until(world.disk.accept())
  await world.rest()
  assert.deepEqual([world.onDisk, world.inState, world.disk.status().missing.files], [onDisk, onDisk, 0])
})

for (const decision of ['accept', 'revert'])
  test(`${decision} of held files loses nothing, through a crash at any write`, async (context) => {
    for (let writes = 0, hasEnded = true; hasEnded; writes++) {
      const world = await holding(context)
      const expected = decision === 'accept' ? world.onDisk : world.inState
      world.writesLeft = writes
      const deciding = world.disk[decision]().catch(() => {})
      await world.clock.advance(5_000)
      hasEnded = world.writesLeft < 0
      await world.kill()
      await world.clock.until(deciding)
      world.writesLeft = Number.POSITIVE_INFINITY
      await world.start()
      await world.clock.until(world.disk[decision]())
      await world.rest(60_000)
      const result = [world.onDisk, world.inState, world.lost, heldIn(world)]
      assert.deepEqual(result, [expected, expected, [], []], `after ${writes} writes`)
    }
  })

test('a hold ends with an edit, a deletion or the same content in the folder, but not with a copy', async (context) => {
  const world = await holding(context)
  world.save('changed', 'local')
  await world.clock.advance(20_000)
  assert.deepEqual(heldIn(world), ['changed', 'd/extra', 'missing'])
  world.save('changed', 'edited')
  await world.saveElsewhere('d/extra', 'extra')
  world.state.elsewhereDone('missing', undefined)
  await world.rest(60_000)
  assert.deepEqual([heldIn(world), world.isInStep, textAt(world, 'changed')], [[], true, 'edited'])
})

test('a chosen directory includes its contents, but no path that merely has the same prefix', () => {
  assert.deepEqual(pathsWithin(['a', 'a/b', 'ab', 'c/a', 'e\u0301'], ['a', '\u00e9']), ['a', 'a/b', 'e\u0301'])
})

test('a deleted directory that was kept for a held file is removed when the folder removes that file', async (context) => {
  const world = await holding(context)
  world.state.elsewhereDone('d', undefined)
  await world.clock.advance(20_000)
  await world.kill()
  // As after accepting the file, if the folder has moved it elsewhere.
  const { stat, cid } = world.index.hold('d/extra')
  const item = { type: 'file', cid, sizeBytes: 5, dagBytes: 5, mode: stat.mode, mtimeMs: stat.mtimeMs }
  await world.index.write([
    { released: 'd/extra' },
    { entry: { path: 'd/extra', tag: 'moved', item, stat, isMount: false } },
    { wanted: { path: 'd/extra', item: undefined, tag: undefined } },
    { entry: { ...world.index.get('d'), tag: undefined } },
  ])
  const edit = world.state.edit.bind(world.state)
  // The first scan would share the directory, which a running peer has no reason to look at.
  context.mock.method(world.state, 'edit', async (edits) => (edits[0].path === 'd' ? [undefined] : await edit(edits)))
  await world.start()
  await world.clock.advance(60_000)
  assert.deepEqual(world.files.namesIn(root), ['changed'])
})
