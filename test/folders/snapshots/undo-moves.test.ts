// The undo of a mass change repairs files where they have been moved since.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { numbered, snapshotWorld } from './world.ts'

const paths = numbered(20)
const damages = {
  rewritten: (anna) => anna.write(paths, (path) => `garbage ${path}`),
  deleted: (anna) => paths.map((path) => anna.disk.remove(path)),
  'rewritten and renamed': (anna) => {
    anna.write([...paths, 'd/ransom note'], (path) => `garbage ${path}`)
    for (const path of paths) anna.disk.rename(path, `${path}.locked`)
  },
}

for (const [how, damage] of Object.entries(damages))
  for (const pauseMs of how === 'rewritten' ? [8_000, 40_000] : [8_000])
    test(`files that were ${how} are repaired in a directory that was moved ${pauseMs} ms later`, async () => {
      using world = await snapshotWorld([{ role: 'whole' }])
      const [anna] = world
      const textAt = (path) => Buffer.from(anna.disk.bytesAt(`/shared/${path}`)).toString()
      anna.write([...paths, 'd/sound'])
      await world.run(3_000)
      const before = [...anna.disk.tree.keys()]
      damage(anna)
      await world.run(pauseMs)
      anna.disk.rename('d', 'between')
      await world.run(30_000)
      await anna.ask('move', 'between', 'e')
      await world.run(3_000)
      anna.write(['e/0.txt'], () => 'typed again')
      await world.run(3_000)
      const [{ snapshot, deletedOnly }] = await anna.reports()
      const options = { snapshot, deletedOnly, affectedOnly: true }
      await assert.rejects(anna.ask('restore', undefined, { ...options, file: 'd' }), /restore 'e' instead/)
      assert.equal((await anna.ask('restore', undefined, { ...options, file: 'e/1.txt' })).files, 1)
      const { kept } = await anna.ask('restore', undefined, options)
      await world.run(20_000)
      assert.deepEqual([...anna.disk.tree.keys()].sort(), before.map((path) => path.replace(/^d\b/, 'e')).sort())
      assert.deepEqual(numbered(20, 'e').map(textAt), [
        'typed again',
        ...paths.slice(1).map((path) => `the original ${path}`),
      ])
      assert.deepEqual([kept.paths, await anna.reports()], [['e/0.txt'], []])
    })
