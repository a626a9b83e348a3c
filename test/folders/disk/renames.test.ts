// Versions, concurrent edits and selections follow renames.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isSameObject } from '../../../src/folders/disk/moves/local/renames.ts'
import { fatDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import { pair } from './pair.ts'

const texts = { 'draft/text': 'one', 'draft/figure': 'figure', other: 'other' }
const renamed = { 'final/text': 'one', 'final/figure': 'figure', other: 'other' }

for (const [disk, quirks] of Object.entries({ plain: {}, FAT: fatDisk }))
  for (const isStopped of [false, true])
    test(`versions follow a chain of renames (${disk} disk, peer ${isStopped ? 'stopped' : 'running'})`, async (t) => {
      const { anna, ben, sync } = await pair(t, texts, { quirks })
      const step = async (act) => {
        if (isStopped) await anna.stop()
        await act()
        if (isStopped) await anna.start()
        await sync()
      }
      await step(() => anna.save('draft/text', 'two'))
      await step(() => anna.rename('draft', 'final'))
      await step(() => anna.rename('final/text', 'book'))
      await step(() => ben.move('book', 'shelf/book'))
      assert.deepEqual(await ben.versions('shelf/book'), [
        'shelf/book: two',
        'book: two',
        'final/text: two',
        'draft/text: two',
        'draft/text: one',
      ])
      assert.ok((await ben.versions('final')).includes('draft/figure: figure'))
    })

test('versions follow a swap, and a file that was also edited or saved as a new file; a copy has none', async (t) => {
  const { anna, files, sync } = await pair(t, { ...texts, a: 'a', b: 'b' })
  await anna.stop()
  files.exchange('/anna/a', '/anna/b')
  anna.rename('draft', 'final')
  files.delete('/anna/final/text')
  anna.save('final/text', 'two')
  anna.rename('other', 'edited')
  anna.save('edited', 'more')
  anna.save('copy', 'figure')
  await anna.start()
  await sync()
  assert.deepEqual((await anna.versions('a')).sort(), ['a: a', 'a: b', 'b: b'])
  assert.deepEqual(await anna.versions('final/text'), ['final/text: two', 'draft/text: one'])
  assert.deepEqual(await anna.versions('edited'), ['edited: more', 'other: other'])
  assert.deepEqual(await anna.versions('copy'), ['copy: figure'])
})

test('a file that gets the inode, size and time of a deleted one is another file', () => {
  const before = { kind: 'file', sizeBytes: 4, inode: 7, fingerprint: '7 500', changedMs: 1_000 }
  assert.equal(isSameObject(before, { ...before, changedMs: 2_000, bornMs: 2_000 }), false)
  assert.equal(isSameObject(before, { ...before, changedMs: 2_000, bornMs: 900, fingerprint: '7 2000' }), true)
})

const orders = {
  'the edit is first': async ({ edit, rename, rest }) => edit().then(rest).then(rename),
  'the rename is first': async ({ edit, rename, rest }) => rename().then(rest).then(edit),
  'the editor learns of the rename before its scan': async ({ anna, ben, edit, rename, rest }) => {
    await ben.stop().then(rename).then(edit).then(rest)
    await ben.hear(anna).then(() => ben.start())
  },
  'the renamer learns of the edit before its scan': async ({ anna, ben, edit, rename, rest }) => {
    await anna.stop().then(rename).then(edit).then(rest)
    await anna.hear(ben).then(() => anna.start())
  },
}
for (const [order, run] of Object.entries(orders))
  test(`an edit and a new file follow their directory: ${order}`, async (t) => {
    const world = await pair(t, texts)
    const { anna, ben } = world
    const edit = async () => {
      ben.save('draft/text', 'two')
      ben.save('draft/new/note', 'note')
    }
    await run({ ...world, edit, rename: async () => anna.rename('draft', 'final') })
    await world.sync()
    const expected = { ...renamed, 'final/text': 'two', 'final/new/note': 'note' }
    assert.deepEqual([anna.tree, ben.tree], [expected, expected])
    assert.equal(anna.state.root, ben.state.root)
    assert.equal(world.files.nodeAt('/ben/draft'), undefined)
    assert.ok((await anna.versions('final/text')).includes('draft/text: one'))
  })

test('edits on both sides of a rename conflict under the new name', async (t) => {
  const { anna, ben, rest, sync } = await pair(t, texts)
  anna.rename('other', 'next')
  await rest()
  anna.rename('next', 'last')
  anna.save('last', 'anna')
  ben.save('other', 'ben')
  await sync()
  const versions = Object.entries(ben.tree).filter(([path]) => path.startsWith('last'))
  assert.deepEqual(versions.map(([, text]) => text).sort(), ['anna', 'ben'])
  assert.deepEqual([anna.state.state.top.copies, anna.tree.other], [1, undefined])
})

test('an edit does not follow a backup, and a new file of an old name stays', async (t) => {
  const { anna, ben, sync } = await pair(t, texts)
  anna.rename('other', 'other~')
  anna.save('other', 'anna')
  ben.save('other', 'ben')
  anna.rename('draft', 'final')
  await sync()
  ben.save('draft/text', 'again')
  await sync()
  const { tree } = anna
  assert.deepEqual([tree['other~'], tree['draft/text'], tree['final/text']], ['other', 'again', 'one'])
  assert.equal(anna.state.state.top.copies, 1)
})

const album = { 'photos/2026/a': 'a', 'photos/2026/b': 'b', 'photos/2025/c': 'c', list: 'list' }
const partial = { ben: { only: ['list', 'photos/2026'] } }

for (const [from, to, now] of [
  ['photos/2026', 'summer', 'summer'],
  ['photos', 'pictures', 'pictures/2026'],
]) {
  const moved = Object.fromEntries(Object.entries(album).map(([path, text]) => [path.replace(from, to), text]))
  const kept = { [`${now}/a`]: 'a', [`${now}/b`]: 'b', list: 'list' }
  const ways = {
    'on another disk': ({ anna }) => anna.rename(from, to),
    'without a disk': ({ anna }) => anna.move(from, to),
    here: ({ ben }) => ben.rename(from, to),
    'here while the peer is stopped': ({ ben }) =>
      ben
        .stop()
        .then(() => ben.rename(from, to))
        .then(() => ben.start()),
  }
  for (const [way, rename] of Object.entries(ways))
    for (const [disk, quirks] of Object.entries({ plain: {}, FAT: fatDisk }))
      test(`a selection follows '${from}' when it is renamed ${way} (${disk} disk)`, async (t) => {
        const world = await pair(t, album, { ...partial, quirks })
        await rename(world)
        await world.sync()
        assert.deepEqual([world.anna.tree, world.ben.tree], [moved, kept])
        assert.ok(world.ben.only.includes(now))
        assert.deepEqual(world.ben.disk.status().problems, [])
      })
}

test('a file that is moved out of the selection stays in the folder, and its new neighbours stay out', async (t) => {
  const { anna, ben, sync } = await pair(t, album, partial)
  ben.save('mine/private', 'private')
  ben.rename('photos/2026/a', 'mine/a')
  await sync()
  assert.deepEqual(anna.tree, { 'mine/a': 'a', 'photos/2026/b': 'b', 'photos/2025/c': 'c', list: 'list' })
})
