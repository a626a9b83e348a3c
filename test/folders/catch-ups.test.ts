// When a write to a folder first merges the other machines' states.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CatchUps } from '../../src/folders/registry/catch-ups.ts'

function setUp(...others) {
  const world = { others, view: {}, count: 0, isFailing: false }
  const members = () => [{ peer: 'self', state: 'joined' }, ...world.others.map((state) => ({ peer: 'other', state }))]
  const catchUps = new CatchUps({ self: 'self', members, view: () => world.view })
  const catchUp = async () => {
    if (world.isFailing) throw new Error('unreachable')
    world.count++
  }
  const folder = { ids: ['a'], state: { cid: 'state' }, catchUp }

  /** Returns the number of catch-ups so far. */
  const write = async (arrival = catchUps.noteArrival()) => {
    await catchUps.before(arrival, folder, new AbortController().signal)
    return world.count
  }
  return { world, catchUps, folder, write }
}

test('writes that wait together share a catch-up, unless it fails, and a later write has its own', async () => {
  const { world, catchUps, write } = setUp('joined')
  const [first, second, third] = [catchUps.noteArrival(), catchUps.noteArrival(), catchUps.noteArrival()]

  world.isFailing = true
  await assert.rejects(write(first))
  world.isFailing = false
  assert.deepEqual([await write(second), await write(third), await write()], [1, 1, 2])
})

test('the only member catches up again only after a change of the members or of the IDs', async () => {
  const { world, folder, write } = setUp('left')
  assert.deepEqual([await write(), await write()], [1, 1])

  world.view = {}
  assert.deepEqual([await write(), await write()], [2, 2])
  folder.ids.push('b')
  assert.deepEqual([await write(), await write()], [3, 3])
  world.others = ['leaving']
  assert.deepEqual([await write(), await write()], [4, 5])
})
