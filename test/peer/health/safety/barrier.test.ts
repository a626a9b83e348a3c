// Snapshots, leaving, drills and restores first include this machine's pending changes, and report those that they
// could not. Whole peers in virtual time.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CoverWorker } from '../../../../src/content/pins/groups/cover-worker.ts'
import { poolFolder } from '../../../../src/lab/sim/pool/workload.ts'
import { Members } from '../../../../src/network/members/members.ts'
import { dayMs, fileOf, worldOf } from '../../../content/pool/world.ts'

const [whole, { name }] = [{ role: 'whole' }, poolFolder]

/** Stands in for a mount that commits one more file with each flush, and has another that a program keeps open. */
function mountAt(t, { program }) {
  let count = 0
  t.mock.method(program.peer.mounts, 'flush', async () => {
    await program.put(`saved-${++count}`, fileOf(`${count}`).bytes)
    return [{ name, path: '/mnt', state: 'mounted', staged: 1, open: 1 }]
  })
  return () => count
}

const causesOf = ({ unshared }) => unshared.map(({ cause, folder }) => [cause, folder])

for (const isPrivate of [false, true]) {
  test(`named and scheduled snapshots include the changes of a mount, private: ${isPrivate}`, async (t) => {
    using world = await worldOf([{ role: 'bare' }, {}], { isPrivate })
    const [saved, { folders }] = [mountAt(t, world[0]), world[0].program.peer]
    const taken = await world.call(folders.snapshot(name, 'final'))
    assert.deepEqual([taken.files, causesOf(taken)], [saved(), [['staged', name]]])
    await world.call(folders.set(name, { keepMonthly: 3 }))
    const before = saved()
    await world.pass(32 * dayMs)
    await world.cluster.time.run(600_000)
    const all = await world.call(Array.fromAsync(folders.snapshots(name)))
    assert.ok(saved() > before)
    assert.deepEqual(
      all.map(({ files }) => files),
      [taken.files, before, saved()],
    )
  })

  test(`a save just before leaving reaches the others, private: ${isPrivate}`, async (t) => {
    using world = await worldOf([whole, whole], { isPrivate })
    const file = fileOf('last', 500_000)
    // Whatever the barrier has not passed on by then is lost.
    const begun = t.mock.method(Members.prototype, 'beginLeave', () => new Promise(() => world[0].cutOff())).mock
    const stalled = t.mock.method(CoverWorker.prototype, 'step', async () => ({ next: 'later', delayMs: 1_000 })).mock
    world[0].disk.write('letter', file.text, { isPrivate: false })
    const notes = []
    world[0].program.peer.leave({ onProgress: ({ note }) => notes.push(note) }).catch(() => {})
    await world.cluster.time.run(60_000)
    assert.equal(begun.callCount(), 0)
    assert.match(notes.join(), /scanning.*grouping/)
    stalled.restore()
    assert.ok(await world.cluster.time.run(60_000, () => begun.callCount() > 0))
    await world.cluster.time.run(60_000)
    assert.ok(world[1].disk.tree.has('letter'))
  })
}

test('a drill fails if the holders cannot take a save that was made just before', async () => {
  using world = await worldOf([whole, { capacity: 100_000 }], { isPrivate: true })
  const [{ disk, program }] = world
  const { key } = await world.call(program.peer.kits.create())
  disk.write('small', 'text', { isPrivate: false })
  await world.call(program.peer.kits.check(key))
  disk.write('large', fileOf('large', 200_000).text, { isPrivate: false })
  await assert.rejects(world.call(program.peer.kits.check(key)), { code: 'RECOVERY_INCOMPLETE' })
})

test('a restore in place does not count a file that it could not write', async () => {
  using world = await worldOf([whole, {}])
  const [{ disk, program }] = world
  const { folders } = program.peer
  disk.write('letter', 'text', { isPrivate: false })
  await world.call(folders.snapshot(name, 'before'))
  await world.call(program.delete('letter'))
  disk.write('.potluckignore', 'letter', { isPrivate: false })
  await world.call(program.peer.wait())
  const { files, leftOut } = await world.call(folders.restore(name, 0, { snapshot: 'before', file: 'letter' }))
  assert.deepEqual([files, leftOut.listed.map(({ path }) => path)], [0, ['letter']])
})
