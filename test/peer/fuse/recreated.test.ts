// Which new files at an old name are an editor's save, and which must not inherit the old file's links.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './world.ts'

const skip = process.platform === 'win32' && 'Windows has no mounts'

for (const [what, isRecreated, steps] of [
  ['is written in place', false, ['write scan']],
  ['is saved through a temporary file', false, ['write new', 'rename new scan']],
  ['is saved with a backup', false, ['rename scan scan~', 'write scan', 'remove scan~']],
  ['is renamed and renamed back', false, ['rename scan other', 'rename other scan', 'write scan']],
  ['is removed, as by a move to another disk', true, ['remove scan', 'write scan']],
  ['is renamed and then removed', true, ['rename scan other', 'write scan', 'remove other']],
])
  test(`a file that ${what} is ${isRecreated ? 'another' : 'the same'}`, { skip }, async (t) => {
    using world = await new World(t).start()
    const commit = async (steps) => {
      for (const [action, ...paths] of steps.map((step) => step.split(' '))) {
        if (action === 'write') await world.write(paths[0], `text ${world.commits.length}`)
        else await world.fs.names[action](...paths)
      }
      await world.fs.committer.flush()
      return Boolean(world.commits.at(-1).find(({ path }) => path === 'scan').isRecreated)
    }

    await commit(['write scan'])
    assert.equal(await commit(steps), isRecreated)
    assert.equal(await commit(['write new', 'rename new scan']), false)
  })
