// Bytes that change without a trace are held and kept as a version; writes through a memory map are shared.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fatDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import { pair } from './pair.ts'

async function rotted(t, { on = 'anna', ...options } = {}) {
  const world = await pair(t, { 'album/photo': 'good', other: 'other' }, options)
  const member = world[on]
  world.files.putUnseen(`/${on}/album/photo`, Buffer.from('gond'))
  const scan = () => world.clock.until(member.disk.scan({ rehash: true })).then(world.sync)
  return { ...world, scan, held: () => member.disk.status().held?.paths ?? [] }
}

const suspect = (path = 'album/photo') => [{ path, reason: 'suspect' }]

for (const lean of [false, true])
  for (const [choice, text] of Object.entries({ accept: 'gond', revert: 'good' }))
    test(`rot is held across a restart until ${choice} (${lean ? 'lean' : 'whole'} disk)`, async (t) => {
      const { anna, ben, clock, files, scan, held } = await rotted(t, { anna: { lean } })
      await scan()
      await anna.stop().then(() => anna.start())
      await scan()
      assert.deepEqual([held(), anna.tree['album/photo'], ben.tree['album/photo']], [suspect(), 'gond', 'good'])
      assert.deepEqual(await ben.versions('album/photo'), ['album/photo: gond', 'album/photo: good'])
      await clock.until(anna.disk[choice]())
      await scan()
      assert.deepEqual([held(), anna.tree['album/photo'], ben.tree['album/photo']], [[], text, text])
      assert.ok(files.filesBelow('').some((path) => `${Buffer.from(files.bytesAt(path))}` === 'gond'))
    })

test('a received file is suspect too, and neither a newer version nor a deletion replaces it', async (t) => {
  const { anna, ben, clock, files, scan, held } = await rotted(t, { on: 'ben' })
  await scan()
  anna.save('album/photo', 'newer')
  await scan()
  files.delete('/anna/album')
  await scan()
  assert.deepEqual([held(), ben.tree['album/photo']], [suspect(), 'gond'])
  await clock.until(ben.disk.revert())
  await scan()
  assert.deepEqual(ben.tree, { other: 'other' })
})

const touches = {
  'is renamed': ['best', ({ anna }) => anna.rename('album/photo', 'best')],
  'has its directory renamed': ['best/photo', ({ anna }) => anna.rename('album', 'best')],
  'gets another mode': ['album/photo', ({ files }) => files.setAttributes('/anna/album/photo', { mode: 0o600 })],
  'gets another mode elsewhere': [
    'album/photo',
    ({ files }) => files.setAttributes('/ben/album/photo', { mode: 0o600 }),
  ],
  'rots further': ['album/photo', ({ files }) => files.putUnseen('/anna/album/photo', Buffer.from('gone'))],
}
for (const [what, [path, touch]] of Object.entries(touches))
  for (const isFound of [true, false])
    test(`rot does not spread when the file ${what} ${isFound ? 'after' : 'before'} it is found`, async (t) => {
      const world = await rotted(t)
      if (isFound) await world.scan()
      touch(world)
      await world.sync().then(world.scan)
      assert.deepEqual([world.held(), world.ben.tree], [suspect(path), { [path]: 'good', other: 'other' }])
      assert.match(world.anna.tree[path], /^gon/)
    })

test('an edit ends the hold, and one that restores the modification time is no rot', async (t) => {
  const { anna, ben, files, scan, held } = await rotted(t)
  await scan()
  anna.save('album/photo', 'edit')
  const { mtimeMs } = files.nodeAt('/anna/other')
  anna.save('other', 'OTHER')
  files.setAttributes('/anna/other', { mtimeMs })
  await scan()
  assert.deepEqual([held(), ben.tree], [[], { 'album/photo': 'edit', other: 'OTHER' }])
})

test('an unseen write is shared if the file is open or had just changed, or the disk has no ctime', async (t) => {
  const fat = await rotted(t, { quirks: fatDisk })
  await fat.scan()
  assert.equal(fat.ben.tree['album/photo'], 'gond')
  const { anna, ben, files, scan, sync, held } = await rotted(t)
  files.openFiles.add('/anna/album/photo')
  anna.save('other', 'saved')
  await sync()
  files.putUnseen('/anna/other', Buffer.from('later'))
  await scan()
  assert.deepEqual([held(), ben.tree], [[], { 'album/photo': 'gond', other: 'later' }])
  // A rehash that finds it closed and unchanged ends the exception.
  files.openFiles.clear()
  await scan()
  files.putUnseen('/anna/album/photo', Buffer.from('gone'))
  await scan()
  assert.deepEqual(held(), suspect())
})
