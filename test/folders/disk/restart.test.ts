// Which received files are read again after a restart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './world.ts'

for (const [what, isClean, mounts, expected] of [
  ['a clean stop on the same mount', true, ['one', 'one'], 0],
  ['a crash', false, ['one', 'one'], 1],
  ['a remount', true, ['one', 'two'], 1],
  ['a clean stop where the system does not tell', true, [], 1],
])
  test(`a received file is read ${expected} times after ${what}`, async (t) => {
    const world = await World.open()
    const open = world.files.process.bind(world.files)
    const reads = []
    t.mock.method(world.files, 'process', (gate) => {
      const [files, mount] = [open(gate), mounts.shift()]
      reads.push(t.mock.method(files, 'add').mock)
      return Object.assign(files, { mountInstanceOf: async () => mount })
    })
    await world.start()
    await world.saveElsewhere('letter', 'text')
    await world.rest()
    await world.kill({ isClean })
    await world.start()
    await world.rest()
    assert.equal(reads[1].callCount(), expected)
    await world.kill()
  })
