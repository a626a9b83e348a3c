// A scan that takes long holds up neither local nor remote changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { sleep } from '../../../src/base/clock.ts'
import { PathSet } from '../../../src/folders/disk/holds/path-set.ts'
import { root, textAt, World } from './world.ts'

/** A shared folder of many directories, stopped, whose next process needs 300 ms to list each. */
async function slowWorld(context): Promise<World> {
  const world = await World.open()
  for (let at = 0; at < 50; at++) world.save(`${at}/file`, `text ${at}`)
  await world.start()
  await world.rest()
  await world.kill()
  const process = world.files.process.bind(world.files)
  world.files.process = (gate) => {
    const files = process(gate)
    return { ...files, list: (folder) => sleep(world.clock, 300).then(() => files.list(folder)) }
  }
  context.after(() => world.kill())
  return world
}

test('changes go both ways while the first scan runs', async (context) => {
  const world = await slowWorld(context)
  await world.start()
  await world.clock.advance(100)
  for (const at of [0, 25, 49]) world.save(`${at}/file`, `mine ${at}`)
  await world.saveElsewhere('7/file', 'theirs')
  await world.clock.advance(4_000)
  assert.deepEqual([world.disk.status().state, textAt(world, '7/file')], ['scanning', 'theirs'])
  assert.deepEqual(world.inState, world.onDisk)
})

test('a change that the scan has not reached is not overwritten', async (context) => {
  const world = await slowWorld(context)
  for (const at of [0, 25, 49]) {
    world.save(`${at}/file`, `mine ${at}`)
    world.save(`${at}/new`, `new ${at}`)
    await world.saveElsewhere(`${at}/new`, `theirs ${at}`)
    world.state.elsewhereDone(`${at}/file`, undefined)
  }
  await world.start()
  await world.clock.advance(60_000)
  assert.deepEqual([world.onDisk, world.lost, world.wronglyEnded], [world.inState, [], []])
  assert.equal(Object.keys(world.onDisk).length, 56)
})

test('a deleted file does not return when its disk goes away just as it is to be removed', async (context) => {
  const world = await World.open()
  for (const path of ['kept', 'gone']) world.save(path, path)
  let [isArmed, mount] = [false, () => {}]
  const process = world.files.process.bind(world.files)
  world.files.process = (gate) => {
    const files = process(gate)
    const statAll = (paths: string[]) => {
      if (isArmed && paths.includes(`${root}/gone`)) [isArmed, mount] = [false, world.files.unmount(root)]
      return files.statAll(paths)
    }
    return { ...files, statAll }
  }
  await world.start()
  context.after(() => world.kill())
  await world.rest()
  isArmed = true
  world.state.elsewhereDone('gone', undefined)
  await world.clock.advance(5_000)
  mount()
  await world.rest()
  assert.deepEqual([isArmed, Object.keys(world.inState), Object.keys(world.onDisk)], [false, ['kept'], ['kept']])
})

for (const isDeleted of [true, false])
  test(`a disk that is away only while a file is examined ${isDeleted ? 'revives' : 'deletes'} nothing`, async (context) => {
    const world = await World.open()
    for (const path of ['kept', 'file']) world.save(path, path)
    let isArmed = false
    const process = world.files.process.bind(world.files)
    world.files.process = (gate) => {
      const files = process(gate)
      const statAll = (paths: string[]) => {
        if (!isArmed || !paths.includes(`${root}/file`)) return files.statAll(paths)
        isArmed = false
        const mount = world.files.unmount(root)
        return files.statAll(paths).finally(mount)
      }
      return { ...files, statAll }
    }
    await world.start()
    context.after(() => world.kill())
    await world.rest()

    const shared = []
    const edit = world.state.edit.bind(world.state)
    world.state.edit = (edits, ...rest) => {
      shared.push(...edits)
      return edit(edits, ...rest)
    }
    isArmed = true
    if (isDeleted) world.state.elsewhereDone('file', undefined)
    else world.save('file', 'edited')
    await world.rest()

    const expected = isDeleted ? ['kept'] : ['file', 'kept']
    assert.deepEqual(
      [isArmed, Object.keys(world.inState).sort(), Object.keys(world.onDisk).sort()],
      [false, expected, expected],
    )
    assert.deepEqual(
      shared.filter(({ now }) => !now),
      [],
    )
  })

test('a set of paths contains exactly the paths that were added', async () => {
  const property = fc.property(fc.nat(3_000), fc.array(fc.nat(4_000)), (size, asked) => {
    const set = new PathSet()
    for (let at = 0; at < size; at++) set.add(`a/${at}`)
    for (const at of [...asked, size - 1, size]) assert.equal(set.has(`a/${at}`), at >= 0 && at < size)
  })
  await fc.assert(property, { seed: 1, numRuns: 30 })
})
