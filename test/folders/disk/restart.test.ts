// What happens to received files after a restart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { root, World } from './world.ts'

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

function changeAttributes({ state }, path, attributes) {
  state.elsewhereDone(path, { ...state.live.get(path).item, ...attributes })
}

function rename({ state }, from, to) {
  const moved = [...state.live].filter(([path]) => `${path}/`.startsWith(`${from}/`))
  state.elsewhereDone(from, undefined)
  for (const [path, { item }] of moved.sort()) state.elsewhereDone(to + path.slice(from.length), item)
}

const receivedChanges = {
  'a save': (world) => world.saveElsewhere('d/e/file', 'second'),
  'a new file in a new directory': (world) => world.saveElsewhere('d/new/file', 'second'),
  'a new time': (world) => changeAttributes(world, 'd/e/file', { mtimeMs: 1_000 }),
  "a directory's new mode": (world) => changeAttributes(world, 'd/e', { mode: 0o700 }),
  'a rename': (world) => rename(world, 'd/e/file', 'd/renamed'),
  'a rename over a file': (world) => rename(world, 'd/e/file', 'd/other'),
  "a directory's rename": (world) => rename(world, 'd/e', 'd/renamed'),
  'a deletion': (world) => world.state.elsewhereDone('d/e', undefined),
  'a directory in place of a file': (world) => world.saveElsewhere('d/other/file', 'second'),
  'a file in place of a directory': (world) => world.saveElsewhere('d/e', 'second'),
}

/** The first scan of the next process takes so long that received changes are applied meanwhile. */
function slowDownListing(world) {
  const open = world.files.process.bind(world.files)
  world.files.process = (gate) => {
    const files = open(gate)
    return { ...files, list: (path) => sleep(world.clock, 1_500).then(() => files.list(path)) }
  }
}

for (const [name, change] of Object.entries(receivedChanges))
  test(`a kill at any step of applying ${name} makes no local edit of it`, async (t) => {
    for (let writes = 0, isApplied = false; !isApplied; writes++) {
      const world = await World.open()
      for (const path of ['d/e/file', 'd/other']) world.save(path, path)
      await world.clock.advance(1_000)
      await world.start()
      await world.clock.advance(1_000)

      world.writesLeft = writes
      await change(world)
      await world.clock.advance(1_000)
      isApplied = world.writesLeft >= 0
      await world.kill()

      world.state.elsewhereDone('d', undefined)
      world.writesLeft = Number.POSITIVE_INFINITY
      const edit = t.mock.method(world.state, 'edit').mock
      slowDownListing(world)
      await world.start()
      await world.clock.advance(12_000)
      await world.kill()

      // The deletion of a version that has already ended changes nothing.
      const edited = edit.calls.flatMap((call) => call.arguments[0]).filter(({ now }) => now)
      assert.deepEqual([edited, world.files.namesIn(root)], [[], []], `after ${writes} writes`)
    }
  })

test('a kill between the new mode and the new time of a file makes no local edit of it', async (t) => {
  const world = await World.open()
  world.save('letter', 'text')
  const open = world.files.process.bind(world.files)
  const { mock: cut } = t.mock.method(world.files, 'process', (gate) => {
    const files = open(gate)
    const setAttributes = async (path, attributes) => {
      if (!path.endsWith('/letter')) return await files.setAttributes(path, attributes)

      await files.setAttributes(path, { mode: attributes.mode })
      world.writesLeft = 0
    }
    return { ...files, setAttributes }
  })
  await world.clock.advance(1_000)
  await world.start()
  await world.clock.advance(1_000)

  changeAttributes(world, 'letter', { mode: 0o700, mtimeMs: 1_000 })
  await world.clock.advance(1_000)
  assert.ok(world.writesLeft < 0)
  await world.kill()
  cut.restore()

  world.state.elsewhereDone('letter', undefined)
  world.writesLeft = Number.POSITIVE_INFINITY
  await world.start()
  await world.clock.advance(12_000)
  await world.kill()
  assert.deepEqual([world.state.live.size, world.files.namesIn(root)], [0, []])
})

test('a local file with the size and time of a queued one is still shared after a kill', async () => {
  const world = await World.open()
  await world.start()
  await world.saveElsewhere('letter', 'theirs', { isAway: true, mtimeMs: 1_000 })
  await world.clock.advance(1_000)
  await world.kill()

  world.save('letter', 'my own')
  world.files.setAttributes(`${root}/letter`, { mtimeMs: 1_000 })
  await world.start()
  await world.clock.advance(5_000)
  await world.kill()
  assert.deepEqual([world.state.live.size, [...world.state.ended]], [2, []])
})
