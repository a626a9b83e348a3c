// Ignored files and local changes in a receive-only folder are neither shared nor lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { root, World } from './world.ts'

const rules = '.potluckignore'

test('ignored paths are neither reported nor written', async () => {
  const world = await World.open()
  world.save(rules, '*.tmp\nbuild/\n!keep.tmp\n')
  for (const path of ['a.txt', 'a.tmp', 'keep.tmp', 'build/x', 'c/build/y', 'c/z']) world.save(path, `here ${path}`)
  await world.start()
  await world.clock.advance(20_000)
  assert.deepEqual(Object.keys(world.inState), [rules, 'a.txt', 'c/z', 'keep.tmp'])
  world.save('late.tmp', 'late')
  await world.saveElsewhere('there.tmp', 'there')
  await world.saveElsewhere('there.txt', 'there too')
  await world.clock.advance(20_000)
  assert.ok(!('late.tmp' in world.inState))
  assert.ok(!('there.tmp' in world.onDisk))
  assert.ok('there.txt' in world.onDisk)
  await world.kill()
})

for (const isRunning of [true, false])
  test(`a newly ignored file is not deleted elsewhere, and returns when its rule is removed (${isRunning ? 'running' : 'restarted'})`, async () => {
    const world = await World.open()
    for (const path of ['a', 'big/one', 'big/two']) world.save(path, path)
    await world.start()
    await world.rest()
    const change = async (act: () => void) => {
      if (!isRunning) await world.kill()
      act()
      if (!isRunning) await world.start()
      await world.clock.advance(20_000)
    }
    await change(() => world.save(rules, 'big'))
    await change(() => world.delete('big'))
    assert.deepEqual(Object.keys(world.inState), [rules, 'a', 'big/one', 'big/two'])
    assert.deepEqual(Object.keys(world.onDisk), [rules, 'a'])
    await change(() => world.delete(rules))
    await world.rest()
    assert.deepEqual(Object.keys(world.onDisk), ['a', 'big/one', 'big/two'])
    assert.deepEqual(world.onDisk, world.inState)
    await world.kill()
  })

test('a local change in a receive-only folder is not shared, and is renamed when a remote change arrives', async () => {
  const world = await World.open()
  world.mode = 'receive'
  for (const path of ['mine', 'same', 'both']) world.save(path, path)
  await world.saveElsewhere('same', 'same')
  await world.saveElsewhere('both', 'both, elsewhere')
  await world.saveElsewhere('there', 'there')
  await world.start()
  await world.clock.advance(20_000)
  world.save('there', 'here')
  await world.clock.advance(20_000)
  assert.deepEqual(Object.keys(world.inState), ['both', 'same', 'there'])
  await world.saveElsewhere('there', 'there again')
  await world.clock.advance(60_000)
  const texts = world.files.filesBelow(root).map((path) => Buffer.from(world.files.bytesAt(path)!).toString())
  assert.deepEqual(texts.sort(), ['both', 'both, elsewhere', 'here', 'mine', 'same', 'there again'])
  assert.deepEqual(Object.keys(world.inState), ['both', 'same', 'there'])
  await world.kill()
})
