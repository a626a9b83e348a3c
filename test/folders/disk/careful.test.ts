// Remote changes are applied as a careful user would apply them: not under a running program, without needless space, and reversibly.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { root, started, textAt } from './world.ts'

test('a file that is open for writing is replaced or deleted only after it is closed', async (context) => {
  const world = await started(context)
  for (const path of ['a', 'b']) {
    world.save(path, `old ${path}`)
    world.files.openFiles.add(`${root}/${path}`)
  }
  await world.rest()
  world.state.elsewhereDone('b', undefined)
  await world.clock.advance(60_000)
  assert.equal(world.disk.status().missing.files, 1)
  await world.saveElsewhere('a', 'new')
  await world.clock.advance(900_000)
  assert.deepEqual([textAt(world, 'a'), textAt(world, 'b')], ['old a', 'old b'])
  assert.match(world.disk.status().missing.why, /in use/)
  assert.equal(world.disk.status().missing.cause, 'other')
  world.files.openFiles.clear()
  await world.clock.advance(15_000)
  assert.deepEqual([textAt(world, 'a'), textAt(world, 'b')], ['new', undefined])
})

test('an unnoticed write to a file that others delete returns under a conflict name', async (context) => {
  const world = await started(context)
  world.state.isSafeNow = true
  world.save('a.txt', 'one')
  await world.rest()
  world.files.putUnseen(`${root}/a.txt`, Buffer.from('two'))
  world.state.elsewhereDone('a.txt', undefined)
  await world.clock.advance(1_200_000)
  const [path, ...others] = Object.keys(world.onDisk)
  assert.match(path, /^a \(conflict of .*\)\.txt$/)
  assert.deepEqual([textAt(world, path), others], ['two', []])
})

for (const order of [
  ['go', 'come'],
  ['come', 'go'],
])
  test(`a rename moves files on a full disk (${order.join(', then ')})`, async (context) => {
    const world = await started(context, { homeDisk: 2 })
    const names = ['1', '2', '3', '4']
    for (const name of names) world.save(`old/${name}`, name.repeat(6))
    world.files.capacityBytes = 25
    await world.rest()
    const inodes = (folder) => names.map((name) => world.files.statAt(`${root}/${folder}/${name}`)?.inode)
    const [before, items] = [inodes('old'), names.map((name) => world.state.live.get(`old/${name}`).item)]
    for (const half of order) {
      if (half === 'go') world.state.elsewhereDone('old', undefined)
      else for (const [at, name] of names.entries()) world.state.elsewhereDone(`new/${name}`, items[at])
      await world.clock.advance(5_000)
    }
    assert.deepEqual(inodes('new'), before)
    assert.deepEqual(world.files.namesIn(root), ['new'])
  })

test('deleted files give up their space when new ones need it', async (context) => {
  const world = await started(context)
  world.save('old', 'o'.repeat(24))
  world.files.capacityBytes = 30
  await world.rest()
  world.state.elsewhereDone('old', undefined)
  await world.saveElsewhere('new', 'n'.repeat(24))
  await world.clock.advance(10_000)
  assert.deepEqual(Object.keys(world.onDisk), ['new'])
})

test('a read-only directory gets its changes and keeps its mode, through a crash at any write', async (context) => {
  for (let writes = 0, hasEnded = true; hasEnded; writes++) {
    const world = await started(context)
    world.state.elsewhereDone('d', { type: 'folder', mode: 0o555 })
    await world.saveElsewhere('d/old', 'old')
    await world.rest()
    world.writesLeft = writes
    world.state.elsewhereDone('d/old', undefined)
    await world.saveElsewhere('d/new', 'new')
    await world.clock.advance(1_000)
    hasEnded = world.writesLeft < 0
    await world.kill()
    world.writesLeft = Number.POSITIVE_INFINITY
    await world.start()
    await world.rest(60_000)
    const modes = [world.files.statAt(`${root}/d`).mode, world.state.live.get('d').item.mode]
    assert.deepEqual([Object.keys(world.onDisk), modes], [['d/new'], [0o555, 0o555]], `after ${writes} writes`)
  }
})

test('a receive-only disk reports local changes, and a revert undoes them without losing any', async (context) => {
  const world = await started(context, { mode: 'receive' })
  for (const path of ['a', 'd/b', 'e']) await world.saveElsewhere(path, path)
  await world.rest()
  const shared = world.inState
  world.save('a', 'edited')
  for (const path of ['d', 'e']) world.delete(path)
  world.save('e/mine', 'added')
  await world.clock.advance(60_000)
  const changes = () =>
    world.disk
      .status()
      .localChanges.map(({ path, change }) => `${path} ${change}`)
      .sort()
  assert.deepEqual(changes(), ['a changed', 'd deleted', 'd/b deleted', 'e changed', 'e/mine added'])
  assert.equal(world.disk.status().missing.files, 4)
  const { savedIn, skipped } = await world.clock.until(world.disk.revert())
  assert.deepEqual([world.onDisk, world.inState, changes(), skipped, world.lost], [shared, shared, [], [], []])
  assert.deepEqual(world.files.filesBelow(savedIn[0]), [`${savedIn[0]}/a`, `${savedIn[0]}/e/mine`])
})

for (const before of [undefined, 'old'])
  test(`a ${before ? 'changed' : 'new'} file that is deleted the moment it arrives stays deleted`, async (context) => {
    const world = await started(context)
    world.save('other', 'other')
    if (before) world.save('a', before)
    await world.rest()
    const statAt = world.files.statAt.bind(world.files)
    const looks = context.mock.method(world.files, 'statAt', (path) => {
      if (path === `${root}/a` && textAt(world, 'a') === 'new') {
        looks.mock.restore()
        world.delete('a')
      }
      return statAt(path)
    })
    await world.saveElsewhere('a', 'new')
    await world.rest()
    assert.deepEqual([Object.keys(world.onDisk), Object.keys(world.inState)], [['other'], ['other']])
  })

test('the files of a directory that replaces a file are written at the first attempt', async (context) => {
  const world = await started(context)
  world.save('a', 'file')
  await world.rest()
  world.state.elsewhereDone('a', { type: 'folder', mode: 0o755 })
  await world.saveElsewhere('a/inside', 'inside')
  await world.clock.advance(1_000)
  assert.equal(textAt(world, 'a/inside'), 'inside')
})
