// Restoring one file to a time at which it was in conflict brings back one version, and not the conflict.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from './disk/pair.ts'

for (const texts of [
  ['one', 'two'],
  ['two', 'one'],
])
  test(`either version of a settled conflict is restored alone (${texts})`, async (context) => {
    const { anna, ben, clock, files, rest, sync } = await pair(context, { todo: 'base' })
    anna.save('todo', texts[0])
    await rest()
    ben.save('todo', texts[1])
    await sync()
    const [inConflict, conflictMs] = [anna.tree, clock.nowMs()]
    const { live } = await anna.state.nodes.row(anna.state.state.top.names, 'todo')
    const restored = async (names, atMs) => {
      await clock.until(anna.state.restore(names, atMs))
      await sync()
      return ben.tree
    }
    assert.deepEqual(await restored(['todo'], conflictMs), inConflict)
    files.delete(`/anna/${Object.keys(inConflict).find((name) => name !== 'todo')}`)
    anna.save('todo', 'merged')
    await sync()
    for (let again = 0; again < 2; again++)
      assert.deepEqual(await restored(['todo'], conflictMs), { todo: inConflict.todo })
    for (const [at, { atMs }] of live.toSorted((a, b) => a.atMs - b.atMs).entries())
      assert.deepEqual(await restored(['todo'], atMs), { todo: texts[at] })
    assert.deepEqual(Object.values(await restored([], conflictMs)).sort(), ['one', 'two'])
  })
