// Edits, selections and ignored files follow a directory however it is moved, and a deleted one does not return.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from './pair.ts'

const texts = { 'y/a': 'a', 'y/b': 'b', 'y/sub/c': 'c' }

function copy({ anna, files }) {
  for (const [path, text] of Object.entries(texts)) {
    anna.save(`x/${path}`, text)
    files.setAttributes(`/anna/x/${path}`, { mtimeMs: files.statAt(`/anna/${path}`).mtimeMs })
  }
}

const ways = {
  'into a directory that is being listed': async ({ anna, files, rest }, t) => {
    const { namesIn } = files
    t.mock.method(files, 'namesIn', (path) => {
      if (path === '/anna/x' && files.nodeAt('/anna/y')) anna.rename('y', 'x/y')
      return namesIn.call(files, path)
    })
    const counts = new Set()
    anna.state.onChange(() => counts.add(anna.state.state.top.files))
    files.makeFolder('/anna/x')
    await rest()
    assert.deepEqual([...counts], [4])
  },
  'without an event for its old path': async ({ anna, files, clock }) => {
    files.makeFolder('/anna/x')
    files.losesEvent = () => true
    anna.rename('y', 'x/y')
    files.losesEvent = () => false
    await clock.advance(50_000)
  },
  'by copying and deleting': async (world) => {
    copy(world)
    await world.rest()
    world.files.delete('/anna/y')
  },
  'by copying and deleting while the peer is stopped': async (world) => {
    await world.anna.stop()
    copy(world)
    world.files.delete('/anna/y')
    await world.anna.start()
  },
  'by copying without times and deleting': async ({ anna, files, rest }) => {
    for (const [path, text] of Object.entries(texts)) anna.save(`x/${path}`, text)
    await rest()
    files.delete('/anna/y')
  },
  'by copying without times and deleting at once': ({ anna, files }) => {
    for (const [path, text] of Object.entries(texts)) anna.save(`x/${path}`, text)
    files.delete('/anna/y')
  },
  'file by file': async ({ anna, files, rest }) => {
    for (const path of Object.keys(texts)) {
      anna.rename(path, `x/${path}`)
      await rest()
    }
    files.delete('/anna/y')
  },
  'without a disk': ({ anna }) => anna.move('y', 'x/y'),
}
for (const [way, move] of Object.entries(ways))
  for (const only of [undefined, ['y', '.potluckignore']])
    test(`everything${only ? ' in a selection' : ''} follows a directory that is moved ${way}`, async (t) => {
      const world = await pair(t, { ...texts, '.potluckignore': '.env' }, { ben: { only } })
      const { anna, ben, files, sync } = world
      for (const name of ['a', 'new', '.env']) ben.save(`y/${name}`, 'ben')
      await move(world, t)
      await sync()
      const shared = { 'x/y/a': 'ben', 'x/y/b': 'b', 'x/y/sub/c': 'c', 'x/y/new': 'ben', '.potluckignore': '.env' }
      assert.deepEqual([anna.tree, ben.tree], [shared, { ...shared, 'x/y/.env': 'ben' }])
      assert.deepEqual([files.nodeAt('/anna/y'), files.nodeAt('/ben/y')], [undefined, undefined])
    })

test('edits of equal files follow to their own copies', async (t) => {
  const paths = ['f', 'p/f', 'q/f', 'q/p/f']
  const { anna, ben, files, sync } = await pair(t, Object.fromEntries(paths.map((path) => [`y/${path}`, 'same'])))
  for (const path of paths) {
    anna.save(`z/${path}`, 'same')
    ben.save(`y/${path}`, path)
  }
  files.delete('/anna/y')
  await sync()
  assert.deepEqual(anna.tree, Object.fromEntries(paths.map((path) => [`z/${path}`, path])))
})

for (const [what, path, other, deleted] of [
  ['a single file', 'y/f', 'z/f', 'y/f'],
  ['a branch of git', '.git/refs/heads/fix/f', '.git/refs/remotes/origin/fix/f', '.git/refs/heads/fix'],
])
  test(`${what} is not taken for a newer file of the same name and content`, async (t) => {
    const { anna, ben, files, rest, sync } = await pair(t, { [path]: 'same' })
    anna.save(other, 'same')
    await rest()
    files.delete(`/anna/${deleted}`)
    ben.save(path, 'ben')
    await sync()
    assert.deepEqual(anna.tree, { [path]: 'ben', [other]: 'same' })
  })

for (const name of ['config', 'settings/config'])
  test(`an edit does not follow to an unrelated directory that has an equal ${name}`, async (t) => {
    const { anna, ben, files, rest, sync } = await pair(t, { ...texts, [`y/${name}`]: 'same' })
    anna.save(`z/${name}`, 'same')
    await rest()
    files.delete('/anna/y')
    ben.save(`y/${name}`, 'ben')
    await sync()
    assert.deepEqual(anna.tree, { [`y/${name}`]: 'ben', [`z/${name}`]: 'same' })
  })

test('deleting a copy does not move it to its original', async (t) => {
  const world = await pair(t, { base: 'base' })
  const { anna, ben, files, rest, sync } = world
  for (const [path, text] of Object.entries(texts)) anna.save(path, text)
  await rest()
  copy(world)
  await sync()
  files.delete('/anna/x')
  ben.save('x/y/a', 'ben')
  await sync()
  assert.deepEqual(anna.tree, { ...texts, base: 'base', 'x/y/a': 'ben' })
})

for (const isScanned of [true, false])
  test(`${isScanned ? 'a shared' : 'an unscanned'} edit of a copy does not conflict with the deletion of its original`, async (t) => {
    const world = await pair(t, texts)
    const { anna, ben, files, rest, sync } = world
    copy(world)
    await sync()
    if (!isScanned) await ben.stop()
    ben.save('x/y/a', 'ben')
    files.delete('/anna/y')
    await rest()
    if (!isScanned) await ben.hear(anna).then(() => ben.start())
    await sync()
    const expected = { 'x/y/a': 'ben', 'x/y/b': 'b', 'x/y/sub/c': 'c' }
    assert.deepEqual([anna.tree, ben.tree], [expected, expected])
  })

for (const [way, steps, to, other] of [
  ['swapped with another', ['y t', 'z y', 't z'], 'z', 'y/d'],
  ['moved into a new one of its name', ['y t', 't y/in'], 'y/in', 'z/d'],
])
  test(`edits and subdirectories follow a directory that is ${way}`, async (t) => {
    const rules = { '.potluckignore': '.env\n/y/key' }
    const { anna, ben, sync } = await pair(t, { ...texts, ...rules, 'z/d': 'd' })
    for (const name of ['a', 'new', 'key', 'sub/new', 'sub/.env']) ben.save(`y/${name}`, 'ben')
    for (const step of steps) anna.rename(...step.split(' '))
    await sync()
    const moved = { [`${to}/a`]: 'ben', [`${to}/b`]: 'b', [`${to}/sub/c`]: 'c', [`${to}/sub/new`]: 'ben' }
    assert.deepEqual(anna.tree, { ...rules, ...moved, [other]: 'd', [`${to}/new`]: 'ben' })
    assert.deepEqual(ben.tree, { ...anna.tree, 'y/key': 'ben', [`${to}/sub/.env`]: 'ben' })
  })

test('a directory from which one file is rescued is deleted, not moved', async (t) => {
  const { anna, ben, files, sync } = await pair(t, texts)
  anna.rename('y/a', 'kept/a')
  files.delete('/anna/y')
  ben.save('y/new', 'ben')
  await sync()
  assert.deepEqual(anna.tree, { 'kept/a': 'a', 'y/new': 'ben' })
})

for (const mode of ['both', 'receive'])
  test(`ignored files follow a directory with an open file, or are reported (mode ${mode})`, async (t) => {
    const rules = '.env\nlib/\n/y/key\ntaken'
    const { anna, ben, files, clock, sync } = await pair(t, { ...texts, '.potluckignore': rules }, { ben: { mode } })
    const moved = ['.env', 'sub/.env', 'own/.env', 'lib/code']
    await ben.stop()
    for (const path of [...moved, 'key', 'taken']) ben.save(`y/${path}`, path)
    ben.save('z/taken', 'other')
    await ben.start()
    files.openFiles.add('/ben/y/a')
    anna.rename('y', 'z')
    await sync()
    files.openFiles.clear()
    await ben
      .stop()
      .then(() => ben.start())
      .then(sync)
    const local = { ...Object.fromEntries(moved.map((path) => [`z/${path}`, path])), 'z/taken': 'other' }
    assert.deepEqual(Object.keys(anna.tree), ['.potluckignore', 'z/a', 'z/b', 'z/sub/c'])
    assert.deepEqual(ben.tree, { ...anna.tree, ...local, 'y/key': 'key', 'y/taken': 'taken' })
    const warned = () =>
      ben.disk
        .status()
        .warnings.map(({ path }) => path)
        .sort()
    assert.deepEqual(warned(), ['y/key', 'y/taken'])
    for (const path of warned()) files.delete(`/ben/${path}`)
    await clock.until(ben.disk.scan()).then(sync)
    assert.deepEqual([warned(), files.nodeAt('/ben/y'), files.nodeAt('/anna/y')], [[], undefined, undefined])
  })

test('an emptied leftover directory is removed even if its mode has changed', async (t) => {
  const { ben, files, clock, sync } = await pair(t, { ...texts, '.potluckignore': '.env' })
  ben.save('y/.env', 'ben')
  files.delete('/anna/y')
  await sync()
  files.setAttributes('/ben/y', { mode: 0o700 })
  files.delete('/ben/y/.env')
  const { statAt } = files
  let stats = 0
  files.statAt = (path) => {
    // Ends a loop, in which virtual time would stand still.
    if (++stats === 1_000) files.delete('/ben/y')
    return statAt.call(files, path)
  }
  await clock.until(ben.disk.scan()).then(sync)
  assert.deepEqual([files.nodeAt('/ben/y'), stats < 1_000], [undefined, true])
})

test('a file stays ignored when its rule is updated together with the move', async (t) => {
  const { anna, ben, sync } = await pair(t, { ...texts, '.potluckignore': '/y/key' })
  ben.save('y/key', 'secret')
  anna.rename('y', 'z')
  anna.save('.potluckignore', '/z/key')
  await sync()
  assert.deepEqual([ben.tree, anna.state.state.top.files], [{ ...anna.tree, 'z/key': 'secret' }, 4])
})

test('a tree that is deleted at any moment of its arrival stays deleted, except for what was added to it', async (t) => {
  for (let delayMs = 0; delayMs < 400; delayMs += 20) {
    const { anna, ben, files, clock, rest, sync } = await pair(t, { base: 'base' })
    const { process } = files
    await ben.stop()
    // Each write takes time, so that scans see the directories before their files.
    files.process = () => process.call(files, () => new Promise((resolve) => clock.timer(15, resolve)))
    await ben.start()
    for (const path of ['p/d/sub/a', 'p/e/sub/b', 'q/d/c']) anna.save(`lib/${path}`, path)
    await rest()
    const withTree = { state: { cid: anna.state.cid } }
    files.delete('/anna/lib')
    await rest()
    await ben.hear(withTree)
    await clock.advance(delayMs)
    const adds = delayMs % 60 === 40
    if (adds) ben.save('lib/own', 'own')
    await ben.hear(anna)
    await sync()
    for (const { root } of [anna, ben]) {
      const left = [...files.nodes.keys()].filter((path) => path.startsWith(`${root}/lib`)).sort()
      assert.deepEqual(left, adds ? [`${root}/lib`, `${root}/lib/own`] : [], `after ${delayMs} ms`)
    }
  }
})
