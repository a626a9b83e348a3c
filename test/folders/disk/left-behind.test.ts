// A directory move by another machine neither shares an ignored file nor hides a shared one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setRelocation } from '../../../src/folders/disk/index/closed-index.ts'
import { MovedPaths } from '../../../src/folders/ignore/moved-paths.ts'
import { StateLookup } from '../../../src/folders/state/lookup.ts'
import { pair } from './pair.ts'

const start = (t, rules = '/a/key') => pair(t, { '.potluckignore': rules, 'a/one': '1', 'b/two': '2' })
const swap = ['a t', 'b a', 't b']
const pathsOf = ({ tree }, text) => Object.keys(tree).filter((path) => tree[path] === text)

function rename(member, steps) {
  for (const step of steps) member.rename(...step.split(' '))
}

for (const [way, rounds, rule, path] of [
  ['a swap', [swap], '/b/key', 'a/key'],
  ['a swap and a rename', [swap, ['b c']], '/c/key', 'a/key'],
  ['a swap and two renames', [swap, ['b c'], ['c d/e']], '/d/e/key', 'a/key'],
  ['a swap and a move of the new parent', [swap, ['b d/e'], ['d f']], '/f/e/key', 'a/key'],
  ['a swap and a chain', [swap, ['b c', 'a b']], '/c/key', 'a/key'],
  ['a rename', [['a c']], '/c/key', 'c/key'],
  ['a rename and a later reuse of the path', [['a c'], ['b a']], '/c/key', 'a/key'],
])
  for (const restarts of [false, true])
    test(`a file stays ignored when its rule is updated after ${way} (restart: ${restarts})`, async (t) => {
      const { anna, ben, sync } = await start(t)
      ben.save('a/key', 'secret')
      for (const steps of rounds) {
        rename(anna, steps)
        await sync()
      }
      if (restarts) await ben.stop().then(() => ben.start())
      await sync()
      anna.save('.potluckignore', rule)
      await sync()
      assert.deepEqual([pathsOf(anna, 'secret'), pathsOf(ben, 'secret')], [[], [path]])
      assert.equal(
        ben.disk.status().warnings.some((one) => one.path === 'a/key'),
        path === 'a/key',
      )
      anna.save('.potluckignore', '')
      await sync()
      assert.deepEqual(pathsOf(anna, 'secret'), [path])
    })

for (const crashes of [false, true])
  test(`a file stays ignored after a restart under both rules (crash before its move: ${crashes})`, async (t) => {
    const { anna, ben, files, sync } = await start(t, '/a/key\n/b/key')
    ben.save('a/key', 'secret')
    let isDown = false
    const write = ben.table.write.bind(ben.table)
    ben.table.write = (...all) => (isDown ? Promise.reject(new Error('crashed')) : write(...all))
    const process = files.process.bind(files)
    // The check for use is the last step before the move.
    const inUse = async (paths) => {
      isDown ||= crashes && paths.includes('/ben/a/key')
      return new Set(paths.filter((path) => path === '/ben/a/key'))
    }
    files.process = () => Object.assign(process(), { inUse })
    await ben.stop().then(() => ben.start())
    rename(anna, swap)
    await sync()
    assert.equal(isDown, crashes)
    await ben.stop().catch(() => {})
    ben.table.write = write
    await ben.start()
    await sync()
    anna.save('.potluckignore', '/b/key')
    await sync()
    assert.deepEqual([pathsOf(anna, 'secret'), pathsOf(ben, 'secret')], [[], ['a/key']])
  })

test('a file stays ignored when its directory is moved again after its rule was updated', async (t) => {
  const { anna, ben, sync } = await start(t)
  anna.save('a/key', 'secret')
  for (const step of [
    () => rename(anna, swap),
    () => anna.save('.potluckignore', '/b/key'),
    () => rename(anna, swap),
  ]) {
    step()
    await sync()
  }
  assert.deepEqual([pathsOf(anna, 'secret'), pathsOf(ben, 'secret')], [['a/key'], []])
})

for (const [mover, isStopped] of [
  ['ben', false],
  ['anna', true],
])
  test(`a file stays ignored when ${mover} moves its target again (stopped: ${isStopped})`, async (t) => {
    const world = await start(t, '/a/own/key')
    const { anna, ben, rest, sync } = world
    ben.shared = new StateLookup(ben.state, 'folder', { isComplete: true })
    await ben.stop().then(() => ben.start())
    ben.save('a/own/key', 'secret')
    rename(anna, swap)
    await sync()
    if (isStopped) await ben.stop()
    world[mover].rename('b', 'c')
    await rest()
    anna.save('.potluckignore', '/c/own/key')
    await sync()
    if (isStopped) await ben.start()
    await sync()
    assert.deepEqual([pathsOf(anna, 'secret'), pathsOf(ben, 'secret')], [[], ['a/own/key']])
  })

test('a file stays ignored when the history no longer has the later move', async (t) => {
  const { anna, ben, sync } = await start(t)
  ben.save('a/key', 'secret')
  for (const steps of [swap, ['b c']]) {
    rename(anna, steps)
    await sync()
  }
  ben.state.traceDirectories = async () => []
  anna.save('.potluckignore', '/c/key')
  await sync()
  assert.deepEqual(pathsOf(anna, 'secret'), [])
})

for (const way of ['deleted', 'moved'])
  for (const place of ['the same directory', 'a copy'])
    test(`the leftover of a ${way} directory is neither held nor shared after opening ${place}`, async (t) => {
      const texts = { '.potluckignore': '/p/**/*.log\n/p/sub/lib/', 'p/one': '1', 'p/sub/two': '2', 'p/in/three': '3' }
      const { anna, ben, files, clock, sync } = await pair(t, texts)
      ben.shared = new StateLookup(ben.state, 'folder', { isComplete: true })
      await ben.stop().then(() => ben.start())
      const ignored = { 'p/a.log': 'a', 'p/in/b.log': 'b', 'p/sub/lib/code': 'c' }
      for (const [path, text] of Object.entries(ignored)) ben.save(path, text)
      if (way === 'deleted') files.delete('/anna/p')
      else anna.rename('p', 'q')
      for (let round = 0; round < 3; round++) await sync()
      await ben.stop()
      await clock.until(ben.disk.forget())
      if (place === 'a copy') {
        const { tree } = ben
        files.delete('/ben')
        for (const [path, text] of Object.entries(tree)) ben.save(path, text)
        await ben.table.write([setRelocation('ben', { from: '/old', to: '/ben', way: 'copy', step: 'compare' })])
      }
      await ben.start()
      await sync()
      assert.deepEqual([ben.disk.status().held, files.statAt('/anna/p')], [undefined, undefined])
      assert.deepEqual(ben.tree, { ...anna.tree, ...ignored })
      ben.save('p/new', 'new')
      await sync()
      assert.equal(pathsOf(anna, 'new').length, 1)
    })

test('a path with two origins stays ignored while a rule matches either', async () => {
  const moved = new MovedPaths(undefined, async () => {})
  for (const origin of ['a/key', 'c/key']) await moved.update([{ path: 'b/key', origin, isFolder: false }])
  for (const rules of ['/a/key', '/c/key', '']) {
    await moved.setRules(rules)
    assert.equal(moved.has('b/key'), rules !== '')
  }
})

for (const [way, steps, target] of [
  ['swap', swap, 'a'],
  ['rename', ['b c'], 'c'],
]) {
  for (const sign of ['is open', 'has a journal'])
    test(`an ignored directory does not follow a ${way} if a database in it ${sign}`, async (t) => {
      const { anna, ben, files, sync } = await start(t, 'lib/\n/b/key')
      // This file prevents a rename of the whole directory.
      ben.save('b/key', 'secret')
      for (const name of ['a', 'b']) ben.save(`${name}/lib/deep/db`, name)
      if (sign === 'is open') files.openFiles.add('/ben/b/lib/deep/db')
      else ben.save('b/lib/deep/db-wal', 'journal')
      rename(anna, steps)
      await sync()
      assert.deepEqual([pathsOf(ben, 'a'), pathsOf(ben, 'b')], [['a/lib/deep/db'], ['b/lib/deep/db']])
    })

  test(`a new shared file does not follow a ${way} to an ignored path`, async (t) => {
    const { anna, ben, sync } = await start(t, `/${target}/key`)
    ben.save('b/key', 'public')
    ben.save('b/new', 'new')
    rename(anna, steps)
    await sync()
    assert.deepEqual([pathsOf(ben, 'public'), pathsOf(ben, 'new'), anna.tree], [['b/key'], [`${target}/new`], ben.tree])
  })
}
