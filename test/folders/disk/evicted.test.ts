// A file that a cloud service has evicted is not deleted elsewhere, not overwritten, and not downloaded again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evictedSize, stubOf } from '../../../src/content/files/system/placeholders.ts'
import { pair } from './pair.ts'
import { root, World } from './world.ts'

const texts = { 'trip/a.jpg': 'a', 'trip/b.jpg': 'b', 'essay.pages/data': 'essay', other: 'other' }
const problemsOf = ({ disk }) => disk.status().problems.map(({ path }) => path)

async function evicted(context, { isRunning = true, ...options } = {}) {
  const world = await pair(context, texts, { anna: options })
  const { anna, files, sync } = world
  if (!isRunning) await anna.stop()
  for (const path of ['trip/a.jpg', 'essay.pages']) {
    files.delete(`/anna/${path}`)
    anna.save(stubOf(path), `stub of ${path}`)
  }
  if (!isRunning) await anna.start()
  await sync()
  return world
}

async function restartTwice({ anna, sync }) {
  for (let round = 0; round < 2; round++) {
    await anna.stop().then(() => anna.start())
    await sync()
  }
}

for (const options of [{}, { isRunning: false }, { lean: true }])
  test(`a stub is not a deletion, until it is deleted itself ${JSON.stringify(options)}`, async (context) => {
    const { anna, ben, files, sync } = await evicted(context, options)
    assert.deepEqual([ben.tree, problemsOf(anna)], [texts, []])
    assert.equal(anna.disk.status().warnings.length, options.lean ? 2 : 0)
    for (const path of ['trip/a.jpg', 'essay.pages']) files.delete(`/anna/${stubOf(path)}`)
    await sync()
    assert.deepEqual(ben.tree, { 'trip/b.jpg': 'b', other: 'other' })
  })

for (const [from, to, path] of [
  ['trip', 'journey', 'journey/a.jpg'],
  ['trip/.a.jpg.icloud', '.c.jpg.icloud', 'c.jpg'],
])
  test(`an evicted file keeps its copies when ${from} is renamed`, async (context) => {
    const { anna, ben, files, clock, sync } = await evicted(context)
    anna.rename(from, to)
    await sync()
    await clock.advance(120_000)
    await sync()
    assert.deepEqual(Object.values(ben.tree).sort(), Object.values(texts).sort())
    anna.save(path, 'a')
    files.delete(`/anna/${stubOf(path)}`)
    await clock.advance(120_000)
    await sync()
    assert.deepEqual([ben.tree[path], Object.keys(ben.tree).length, problemsOf(anna)], ['a', 4, []])
  })

for (const isRunning of [true, false])
  for (const [from, to] of [
    ['trip', 'journey'],
    ['trip/.a.jpg.icloud', '.c.jpg.icloud'],
    ['.essay.pages.icloud', '.thesis.pages.icloud'],
  ])
    test(`copies outlast restarts after ${from} is renamed (running: ${isRunning})`, async (context) => {
      const world = await evicted(context)
      const { anna, ben, files, sync } = world
      if (!isRunning) await anna.stop()
      anna.rename(from, to)
      await sync()
      await restartTwice(world)
      assert.deepEqual(Object.values(ben.tree).sort(), Object.values(texts).sort())
      // A file follows its directory, so nothing remains at the old path.
      if (from === 'trip') return assert.equal(ben.tree['journey/a.jpg'], 'a')
      files.delete(`/anna/${to}`)
      await restartTwice(world)
      assert.equal(Object.keys(ben.tree).length, 3)
    })

for (const restarts of [false, true])
  for (const isEdited of [false, true])
    test(`evicted files are deleted after renames of their directory (restarts: ${restarts}, edited: ${isEdited})`, async (context) => {
      const world = await pair(context, { 'trip/a': 'a', 'trip/b': 'b', 'trip/c.pages/data': 'c' })
      const { anna, ben, files, sync } = world
      for (const path of ['trip/a', 'trip/c.pages']) {
        files.delete(`/anna/${path}`)
        anna.save(stubOf(path), 'stub')
      }
      await sync()
      if (isEdited) ben.save('trip/a', 'ben')
      anna.rename('trip', 'tour')
      await sync()
      anna.rename('tour', 'journey')
      await sync()
      if (restarts) await restartTwice(world)
      assert.deepEqual(Object.keys(ben.tree).sort(), ['journey/a', 'journey/b', 'journey/c.pages/data'])
      for (const path of ['journey/a', 'journey/c.pages']) files.delete(`/anna/${stubOf(path)}`)
      await sync()
      await restartTwice(world)
      const expected = { 'journey/b': 'b', ...(isEdited && { 'journey/a': 'ben' }) }
      assert.deepEqual([anna.tree, ben.tree, problemsOf(anna)], [expected, expected, []])
    })

/** A property list with the keys of a stub, for a file of 300 bytes. Python's plistlib wrote it. */
const sizedStub = Buffer.from(
  'YnBsaXN0MDDTAQIDBAUGXxAYTlNVUkxGaWxlUmVzb3VyY2VUeXBlS2V5XxAQTlNVUkxGaWxlU2l6ZUtleVxOU1VSTE5hbWVLZXlfEBxOU1VSTEZpbGVSZXNvdXJjZVR5cGVSZWd1bGFyEQEsVWMuanBnCA8qPUppbAAAAAAAAAEBAAAAAAAAAAcAAAAAAAAAAAAAAAAAAABy',
  'base64',
)

test('only a whole stub has a size', () => {
  assert.equal(evictedSize(sizedStub), 300)
  for (let end = 0; end < sizedStub.length; end++) assert.equal(evictedSize(sizedStub.subarray(0, end)), undefined)
})

for (const [stub, content] of [
  ['.c.jpg.icloud', sizedStub],
  ['trip/.photo.icloud', 'without a size'],
])
  for (const isOld of [false, true])
    test(`a file vanishes while the peer is stopped, and ${stub} is ${isOld ? 'old' : 'new'}`, async (context) => {
      const world = await pair(context, { ...texts, photo: 'p'.repeat(300) })
      const { anna, ben, files, sync } = world
      if (!isOld) await anna.stop()
      anna.save(stub, content)
      await sync().then(() => anna.stop())
      for (const path of ['photo', 'other']) files.delete(`/anna/${path}`)
      await restartTwice(world)
      assert.deepEqual(['photo' in ben.tree, 'other' in ben.tree], [!isOld, false])
    })

/** Release 0.4 shared stubs as files. */
async function withReceivedStub(context) {
  const world = await pair(context, { 'trip/stub': 'stub', 'trip/b': 'b', other: 'other' })
  await world.anna.move('trip/stub', 'trip/.a.icloud')
  await world.sync()
  assert.deepEqual([world.ben.tree['trip/.a.icloud'], problemsOf(world.ben)], ['stub', []])
  return world
}

test('a received stub blocks neither the arrival nor the deletion of its file', async (context) => {
  const { anna, ben, files, sync } = await withReceivedStub(context)
  anna.save('trip/a', 'a')
  await sync()
  assert.equal(ben.tree['trip/a'], 'a')
  files.delete('/ben/trip/a')
  await sync()
  assert.equal(anna.tree['trip/a'], undefined)
})

test('a received stub is not deleted when its directory is renamed', async (context) => {
  const { anna, ben, sync } = await withReceivedStub(context)
  ben.rename('trip', 'journey')
  await sync()
  assert.deepEqual(anna.tree, { 'journey/.a.icloud': 'stub', 'journey/b': 'b', other: 'other' })
})

test('a stub that was never read is reported, and remote changes wait for the download', async (context) => {
  const { anna, ben, files, sync } = await evicted(context)
  anna.save('.new.icloud', 'stub')
  for (const path of ['new', 'trip/a.jpg']) ben.save(path, 'from ben')
  await sync()
  assert.deepEqual([problemsOf(anna), anna.tree.new, anna.tree['trip/a.jpg']], [['new'], undefined, undefined])
  assert.match(anna.disk.status().missing.why, /only in iCloud/)
  for (const path of ['new', 'trip/a.jpg']) {
    anna.save(path, 'from iCloud')
    files.delete(`/anna/${stubOf(path)}`)
  }
  await sync()
  assert.equal(Object.values(ben.tree).filter((text) => text.startsWith('from')).length, 4)
  assert.deepEqual(problemsOf(anna), [])
})

test('an unrelated stub of the same name does not prevent a deletion', async (context) => {
  const { ben, files, clock, sync } = await pair(context, { 'trip/a': 'a', '.a.icloud': 'stub', other: 'other' })
  await clock.advance(700_000)
  files.delete('/anna/trip')
  await sync()
  assert.deepEqual(ben.tree, { other: 'other' })
})

test('evicted ignore rules pause the folder', async (context) => {
  const { anna, ben } = await pair(context, { '..potluckignore.icloud': 'stub', secret: 'secret' })
  assert.deepEqual([anna.disk.status().state, ben.tree], ['paused', {}])
})

for (const lean of [false, true])
  test(`neither scans nor rehashes read a placeholder (lean: ${lean})`, async (context) => {
    const world = await World.open()
    context.after(() => world.kill())
    world.save('photo', 'photo')
    await world.reopen({ lean })
    await world.rest()
    const [process, place, read] = [world.files.process.bind(world.files), `${root}/photo`, []]
    const shown = (path, stat) =>
      path === place ? { ...stat, changedMs: stat.changedMs + 5, isPlaceholder: true } : stat
    world.files.process = (gate) => {
      const files = process(gate)
      const counted = (call) => (run, paths) => read.push(paths) && call(run, paths)
      return {
        ...files,
        stat: async (path) => shown(path, await files.stat(path)),
        statAll: async (paths) => (await files.statAll(paths)).map((stat, at) => shown(paths[at], stat)),
        add: counted(files.add.bind(files)),
        addAll: counted(files.addAll.bind(files)),
      }
    }
    await world.reopen({})
    await world.clock.until(world.disk.scan({ rehash: true }))
    await world.clock.advance(1_200_000)
    assert.deepEqual([read.flat(), Object.keys(world.inState)], [[], ['photo']])
    world.save('photo', 'edited in the cloud')
    await world.rest()
    assert.deepEqual(world.inState, world.onDisk)
  })
