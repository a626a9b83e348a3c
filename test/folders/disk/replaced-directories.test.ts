// New and ignored files follow a moved directory whose path is used again, and the replacement keeps its own.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { folderLimits } from '../../../src/folders/limits.ts'
import { StateLookup } from '../../../src/folders/state/lookup.ts'
import { pair } from './pair.ts'

const rules = { '.potluckignore': '.env\nlib/\n/a/key' }
const shared = (name) => [`only-${name}`, 'both', `sub/only-${name}`]
const added = () => ['new', 'sub/new', 'more/new']
const ignored = () => ['.env', 'sub/.env', 'own/.env', 'lib/code']
const home = { a: 'a', b: 'b' }

/** Files of the directories `a` and `b` at the given places. The text of each is its first path. */
function filesAt(places, ...kinds) {
  const entriesOf = ([name, place]) =>
    kinds.flatMap((kind) => kind(name)).map((end) => [`${place}/${end}`, `${name}/${end}`])
  return Object.fromEntries(Object.entries(places).flatMap(entriesOf))
}

const start = (t, options?) => pair(t, { ...rules, ...filesAt(home, shared) }, options)
const swap = ['a t', 'b a', 't b']

function rename(member, steps) {
  for (const step of steps) member.rename(...step.split(' '))
}

function saveAll(member, texts) {
  for (const [path, text] of Object.entries(texts)) member.save(path, text)
}

for (const [way, steps, places] of [
  ['made again', ['a old'], { a: 'old', b: 'b' }],
  ['swapped', swap, { a: 'b', b: 'a' }],
  ['renamed in a chain', ['b c', 'a b'], { a: 'b', b: 'c' }],
  ['moved into its replacement', ['a t', 't a/in'], { a: 'a/in', b: 'b' }],
])
  for (const [stopped, hears] of [
    ['nobody', false],
    ['anna', false],
    ['anna', true],
    ['ben', true],
  ])
    test(`files follow a directory that is ${way} while ${stopped} is stopped (merges first: ${hears})`, async (t) => {
      const world = await start(t)
      const { anna, ben, rest, sync } = world
      await world[stopped]?.stop()
      saveAll(ben, filesAt(places.b === 'b' ? { a: 'a' } : home, added))
      saveAll(ben, filesAt(home, ignored))
      rename(anna, steps)
      const [own, secret] = places.b === 'c' ? [{}, {}] : [{ 'a/fresh': 'anna' }, { 'a/.env': 'anna' }]
      saveAll(anna, { ...own, ...secret })
      await rest()
      if (hears) await world[stopped].hear(stopped === 'ben' ? anna : ben)
      await world[stopped]?.start()
      await sync()
      const moved = filesAt(places.b === 'b' ? { a: places.a } : places, added)
      const all = { ...rules, ...own, ...filesAt(places, shared), ...moved }
      assert.deepEqual(anna.tree, { ...all, ...secret })
      assert.deepEqual(ben.tree, { ...all, ...filesAt(places, ignored) })
      await ben.stop().then(() => ben.start())
      ben.save('b/later', 'later')
      await sync()
      assert.deepEqual(ben.tree, { ...all, ...filesAt(places, ignored), 'b/later': 'later' })
      assert.equal(anna.state.root, ben.state.root)
    })

test('the replacement keeps its own files when additions arrive before the scan', async (t) => {
  const { anna, ben, sync } = await start(t)
  await anna.stop()
  rename(anna, ['a old', 'old/both a/both', 'old/sub a/sub'])
  anna.save('a/same', 'same')
  saveAll(ben, { 'a/new': 'new', 'a/same': 'same', 'a/sub/new': 'inner' })
  await sync()
  await anna.start()
  await sync()
  const paths = Object.keys(anna.tree).filter((path) => /^(a|old)\//.test(path))
  assert.deepEqual(paths.sort(), ['a/both', 'a/same', 'a/sub/new', 'a/sub/only-a', 'old/new', 'old/only-a'])
  assert.deepEqual(ben.tree, anna.tree)
})

test('equal additions to swapped directories both remain', async (t) => {
  const { anna, ben, sync } = await start(t)
  saveAll(ben, { 'a/new': 'same', 'b/new': 'same' })
  rename(anna, swap)
  await sync()
  assert.deepEqual([anna.tree['a/new'], anna.tree['b/new'], anna.tree], ['same', 'same', ben.tree])
})

test('a swap that both machines make is not undone', async (t) => {
  const { anna, ben, sync } = await start(t)
  saveAll(ben, filesAt(home, added, ignored))
  for (const member of [anna, ben]) rename(member, swap)
  await sync()
  assert.deepEqual(ben.tree, { ...rules, ...filesAt({ a: 'b', b: 'a' }, shared, added, ignored) })
})

test('an ignored file stays and is reported if its new path is taken or would be shared', async (t) => {
  const { anna, ben, sync } = await start(t)
  const local = { 'a/key': 'key', 'a/.env': 'first', 'old/.env': 'second' }
  await ben.stop()
  saveAll(ben, local)
  await ben.start()
  anna.rename('a', 'old')
  anna.save('a/fresh', 'anna')
  await sync()
  assert.deepEqual(anna.tree, { ...rules, ...filesAt({ a: 'old', b: 'b' }, shared), 'a/fresh': 'anna' })
  assert.deepEqual(ben.tree, { ...anna.tree, ...local })
  assert.deepEqual(new Set(ben.disk.status().warnings.map(({ path }) => path)), new Set(['a/.env', 'a/key']))
})

for (const isOpen of [false, true])
  test(`a file stays ignored when its rule is updated together with a swap (open: ${isOpen})`, async (t) => {
    const { anna, ben, files, sync } = await start(t)
    ben.shared = new StateLookup(ben.state, 'folder', { isComplete: true })
    await ben.stop().then(() => ben.start())
    ben.save('a/key', 'secret')
    if (isOpen) files.openFiles.add('/ben/a/key')
    rename(anna, swap)
    anna.save('.potluckignore', '/b/key')
    await sync()
    await ben.stop().then(() => ben.start())
    await sync()
    assert.deepEqual(anna.tree, { '.potluckignore': '/b/key', ...filesAt({ a: 'b', b: 'a' }, shared) })
    assert.deepEqual(ben.tree, { ...anna.tree, [isOpen ? 'a/key' : 'b/key']: 'secret' })
  })

for (const [what, steps, directory] of [
  ['whose files were moved out', ['a/both old/both', 'a/only-a old/only-a', 'a/sub old/sub'], 'a'],
  ['that was moved back into the replacement', ['a old', 'old/sub a/sub'], 'a/sub'],
  ['that was renamed to a backup', ['a a.bak'], 'a'],
])
  test(`files stay at the path of a directory ${what}`, async (t) => {
    const { anna, ben, sync } = await start(t)
    for (const name of ['new', '.env']) ben.save(`${directory}/${name}`, 'ben')
    rename(anna, steps)
    anna.save('a/fresh', 'anna')
    await sync()
    assert.deepEqual([anna.tree[`${directory}/new`], ben.tree[`${directory}/.env`]], ['ben', 'ben'])
  })

test('files follow a replaced directory that is larger than a batch', async (t) => {
  const many = Array.from({ length: folderLimits.editsAtOnce + 10 }, (_, at) => [`a/${at}`, `${at}`])
  const { anna, ben, sync } = await pair(t, Object.fromEntries(many))
  ben.save('a/new', 'ben')
  anna.rename('a', 'old')
  anna.save('a/fresh', 'anna')
  await sync()
  assert.deepEqual([anna.tree['old/new'], anna.tree['a/fresh'], anna.tree], ['ben', 'anna', ben.tree])
})

for (const isOpen of [false, true])
  test(`an unscanned file that only its new path ignores is not shared (open: ${isOpen})`, async (t) => {
    const { anna, ben, files, clock, sync } = await start(t, { quirks: { reportsLostEvents: false } })
    files.losesEvent = () => true
    ben.save('b/key', 'secret')
    files.losesEvent = () => false
    if (isOpen) files.openFiles.add('/ben/b/key')

    rename(anna, swap)
    await sync()
    await clock.until(ben.disk.scan())
    await sync()

    assert.deepEqual(anna.tree, { ...rules, ...filesAt({ a: 'b', b: 'a' }, shared) })
    assert.deepEqual(ben.tree, { ...anna.tree, [isOpen ? 'b/key' : 'a/key']: 'secret' })
  })
