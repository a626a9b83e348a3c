// An edit follows a moved directory even if an unrelated file has taken the edited file's path.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { sleep } from '../../../src/base/clock.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { folderLimits } from '../../../src/folders/limits.ts'
import { standalonePolicy } from '../../../src/folders/state/policy.ts'
import { pair } from './pair.ts'

const notes = { 'a/notes': 'first a', 'b/notes': 'first b' }
const swap = ['a t', 'b a', 't b']
const orders = ['the states are joined', 'the editor has merged the move', 'the mover has merged the edit']

function rename(member, steps) {
  for (const step of steps) member.rename(...step.split(' '))
}

function saveAll(member, texts) {
  for (const [path, text] of Object.entries(texts)) member.save(path, text)
}

/** Lets Anna and Ben change their disks concurrently in `act`. Depending on `order`, one merges before its scan. */
async function race({ anna, ben, rest }, order, act) {
  const [late, other] = [[], [ben, anna], [anna, ben]][orders.indexOf(order)]
  await late?.stop()
  await act()
  await rest()
  await late?.hear(other)
  await late?.start()
}

/** All merge at the same moment until they agree. Returns their common tree. */
async function converge({ rest }, members) {
  await rest()
  for (let round = 0; new Set(members.map(({ state }) => state.root)).size > 1; round++) {
    assert.ok(round < 4, 'the machines go on moving files')
    const heads = members.map(({ state: { cid } }) => ({ state: { cid } }))
    for (const member of members) for (const head of heads) await member.hear(head)
    await rest()
  }
  for (const member of members) assert.deepEqual(member.tree, members[0].tree)
  return members[0].tree
}

const textsIn = (tree, directory) =>
  Object.entries(tree)
    .flatMap(([path, text]) => (path.startsWith(`${directory}/`) ? [text] : []))
    .sort()

for (const order of orders) {
  for (const [way, steps, [a, b], isRefilled] of [
    ['made again', ['a old'], ['old', 'b'], true],
    ['swapped', swap, ['b', 'a'], false],
    ['renamed in a chain', ['b c', 'a b'], ['b', 'c'], false],
    ['moved into its replacement', ['a t', 't a/in'], ['a/in', 'b'], true],
  ])
    test(`edits and new files follow a directory that is ${way} (${order})`, async (t) => {
      const filesOf = (directory, text, ends = ['notes', 'sub/notes', 'new', 'more/new']) =>
        Object.fromEntries(ends.map((end) => [`${directory}/${end}`, `${end} ${text}`]))
      const world = await pair(t, { ...notes, 'a/sub/notes': 'inner a', 'b/sub/notes': 'inner b' })
      const { anna, ben } = world
      const carl = await world.add('carl')
      const own = isRefilled ? filesOf('a', 'by anna') : {}
      await race(world, order, () => {
        saveAll(ben, { ...filesOf('a', 'of a'), ...filesOf('b', 'of b') })
        rename(anna, steps)
        saveAll(anna, own)
      })
      const expected = { ...filesOf(a, 'of a'), ...filesOf(b, 'of b'), ...own }
      assert.deepEqual(await converge(world, [anna, ben, carl]), expected)
    })

  /** Runs `act` as a race, and returns the final tree. */
  const outcome = async (t, texts, act) => {
    const world = await pair(t, texts)
    await race(world, order, () => act(world))
    return await converge(world, [world.anna, world.ben])
  }

  test(`an edit follows a swap of directories with identical files (${order})`, async (t) => {
    const tree = await outcome(t, { 'a/notes': 'same', 'b/notes': 'same' }, ({ anna, ben }) => {
      ben.save('a/notes', 'ben')
      rename(anna, swap)
    })
    assert.deepEqual(tree, { 'a/notes': 'same', 'b/notes': 'ben' })
  })

  test(`an edit and a new file of the same name trade places in a swap (${order})`, async (t) => {
    const tree = await outcome(t, { ...notes, 'a/x': 'first' }, ({ anna, ben }) => {
      saveAll(ben, { 'a/x': 'edited', 'b/x': 'new' })
      rename(anna, swap)
    })
    assert.deepEqual(tree, { 'a/notes': 'first b', 'b/notes': 'first a', 'a/x': 'new', 'b/x': 'edited' })
  })

  test(`a save that keeps a backup follows a swap (${order})`, async (t) => {
    const tree = await outcome(t, notes, ({ anna, ben }) => {
      ben.rename('a/notes', 'a/notes~')
      ben.save('a/notes', 'ben')
      rename(anna, swap)
    })
    assert.deepEqual(tree, { 'a/notes': 'first b', 'b/notes': 'ben', 'b/notes~': 'first a' })
  })

  test(`a renamed file does not take along the file that a swap put in its place (${order})`, async (t) => {
    const tree = await outcome(t, notes, ({ anna, ben }) => {
      ben.rename('a/notes', 'moved')
      rename(anna, swap)
    })
    assert.deepEqual(tree, { 'a/notes': 'first b', 'b/notes': 'first a', moved: 'first a' })
  })

  test(`an edit causes no conflict if the swap is undone (${order})`, async (t) => {
    const tree = await outcome(t, notes, async ({ anna, ben, rest }) => {
      ben.save('a/notes', 'ben')
      rename(anna, swap)
      await rest()
      rename(anna, swap)
    })
    assert.deepEqual(tree, { ...notes, 'a/notes': 'ben' })
  })

  test(`edits of one file by three machines conflict at its new path (${order})`, async (t) => {
    const world = await pair(t, notes)
    const { anna, ben, rest } = world
    const carl = await world.add('carl')
    await race(world, order, async () => {
      for (const member of [anna, ben, carl]) member.save('a/notes', member.options.name)
      await rest()
      await ben.hear(carl)
      rename(anna, swap)
    })
    const tree = await converge(world, [anna, ben, carl])
    assert.deepEqual([textsIn(tree, 'a'), textsIn(tree, 'b')], [['first b'], ['anna', 'ben', 'carl']])
  })

  for (const name of ['notes', 'other'])
    test(`an edit of a deleted file follows its directory, whose replacement has ${name} (${order})`, async (t) => {
      const tree = await outcome(t, { 'a/notes': 'first', 'a/kept': 'kept' }, ({ anna, ben, files }) => {
        ben.save('a/notes', 'ben')
        anna.rename('a', 'old')
        anna.save(`a/${name}`, 'anna')
        files.delete('/anna/old/notes')
      })
      assert.deepEqual(tree, { [`a/${name}`]: 'anna', 'old/kept': 'kept', 'old/notes': 'ben' })
    })

  test(`an edit stays with a file that was moved back into the replacement (${order})`, async (t) => {
    const tree = await outcome(t, { 'a/notes': 'first', 'a/kept': 'kept' }, ({ anna, ben }) => {
      ben.save('a/notes', 'ben')
      rename(anna, ['a old', 'old/notes a/notes'])
    })
    assert.deepEqual(tree, { 'a/notes': 'ben', 'old/kept': 'kept' })
  })

  for (const step of ['a a.bak', 'a .trash/a', 'a/notes b/notes~', 'a/notes backups/notes'])
    test(`an edit stays beside the new file after mv ${step} (${order})`, async (t) => {
      const tree = await outcome(t, notes, ({ anna, ben }) => {
        ben.save('a/notes', 'ben')
        rename(anna, [step])
        anna.save('a/notes', 'anna')
      })
      assert.deepEqual(textsIn(tree, 'a'), ['anna', 'ben'])
    })

  test(`edits follow a replaced directory that is larger than a batch (${order})`, async (t) => {
    t.mock.property(folderLimits, 'editsAtOnce', 5)
    const filesOf = (directory, text) =>
      Object.fromEntries(Array.from({ length: 12 }, (_, at) => [`${directory}/${at}`, `${text} ${at}`]))
    const tree = await outcome(t, filesOf('a', 'first'), ({ anna, ben }) => {
      saveAll(ben, filesOf('a', 'ben'))
      anna.rename('a', 'old')
      saveAll(anna, filesOf('a', 'anna'))
    })
    assert.deepEqual(tree, { ...filesOf('a', 'anna'), ...filesOf('old', 'ben') })
  })
}

for (const first of ['edit', 'swap'])
  test(`an edit follows when a machine that moves nothing merged it with a swap (${first} first)`, async (t) => {
    const world = await pair(t, notes)
    const { anna, ben, rest } = world
    const hub = await world.add('hub', { policy: { ...standalonePolicy, followsRenames: false } })
    const acts = [() => ben.save('a/notes', 'ben'), () => rename(anna, swap)]
    for (const act of first === 'edit' ? acts : acts.reverse()) {
      act()
      await rest()
    }
    for (const member of [anna, ben]) await hub.hear(member)
    assert.equal(hub.state.state.top.copies, 1)
    for (const member of [anna, ben]) await member.hear(hub)
    assert.deepEqual(await converge(world, [anna, ben, hub]), { 'a/notes': 'first b', 'b/notes': 'ben' })
  })

/**
 * Plays a history on three machines. Each directory has a file `id`, and every text begins with the ID of the directory
 * in which it was saved. Returns the final tree, and the texts that no user has overwritten.
 */
async function play(t, steps) {
  const world = await pair(t, { 'a/id': 'A', 'a/notes': 'A first', 'b/id': 'B', 'b/notes': 'B first' })
  const members = [world.anna, world.ben, await world.add('carl')]
  const current = new Set(Object.values(world.anna.tree))
  for (const [at, [who, kind, directory, hears]] of steps.entries()) {
    const member = members[who]
    const save = (name, text) => {
      current.add(text).delete(member.tree[`${directory}/${name}`])
      member.save(`${directory}/${name}`, text)
    }
    if (hears !== null) await member.stop().then(() => member.hear(members[hears]))
    if (kind === 'swap') rename(member, swap)
    else if (kind === 'replace') {
      member.rename(directory, `moved${at}`)
      save('id', `D${at}`)
      save('notes', `D${at} first`)
    } else if (kind !== 'wait') save(kind, `${member.tree[`${directory}/id`]} text ${at}`)
    if (hears !== null) await member.start()
    await world.rest()
  }
  const tree = await converge(world, members)
  for (const member of members) await member.stop()
  return { tree, current }
}

/** Each step names a machine, its action in `a`, and optionally the machine that it merges before its scan. */
const rareHistories = [
  '2 notes, 0 notes 2, 1 notes, 0 notes, 0 swap',
  '0 notes, 1 notes 0, 0 notes, 0 swap',
  '2 new, 0 new, 0 swap 2',
  '0 swap, 1 notes, 1 notes 0, 2 notes, 0 swap',
]

function stepOf(text) {
  const [who, kind, hears = null] = text.split(' ')
  return [who, kind, 'a', hears]
}

for (const movers of [1, 3])
  test(`random edits and moves by ${movers} of three machines converge and lose nothing`, async (t) => {
    const [directory, hears] = [fc.constantFrom('a', 'b'), fc.option(fc.nat(2), { freq: 3 })]
    const step = fc.oneof(
      { arbitrary: fc.tuple(fc.nat(2), fc.constantFrom('notes', 'notes', 'new', 'wait'), directory, hears), weight: 3 },
      { arbitrary: fc.tuple(fc.nat(movers - 1), fc.constantFrom('swap', 'replace'), directory, hears), weight: 1 },
    )
    const check = async (steps) => {
      const { tree, current } = await play(t, steps)
      assert.deepEqual([...current.difference(new Set(Object.values(tree)))], [])
      // Concurrent moves of one directory leave it under several names, so no path is the right one.
      if (movers > 1) return
      const isAstray = ([path, text]) => tree[path.replace(/\/.*/, '/id')] !== text.split(' ')[0]
      assert.deepEqual(Object.entries(tree).filter(isAstray), [])
    }
    for (const steps of movers === 1 ? rareHistories : []) await check(steps.split(', ').map(stepOf))
    await fc.assert(fc.property(fc.array(step, { minLength: 3, maxLength: 10 }), check), { seed: 1, numRuns: 20 })
  })

for (const [way, steps, [a, b]] of [
  ['renamed', ['a c'], ['c', 'b']],
  ['swapped', swap, ['b', 'a']],
  ['renamed in a chain', ['b c', 'a b'], ['b', 'c']],
])
  test(`changes that arrive during a slow first scan follow a directory that was ${way}`, async (t) => {
    const world = await pair(t, notes)
    const { anna, ben, files, clock } = world
    const fast = files.process()
    const list = (...all) => sleep(clock, diskLimits.scanAloneMs).then(() => fast.list(...all))
    t.mock.method(files, 'process', () => ({ ...fast, list }))
    const changesIn = (directory, text) => ({ [`${directory}/notes`]: text, [`${directory}/${text}`]: 'new' })
    await race(world, 'the mover has merged the edit', () => {
      saveAll(ben, { ...changesIn('a', 'of a'), ...changesIn('b', 'of b') })
      rename(anna, steps)
    })
    await clock.advance(60_000)
    assert.deepEqual(await converge(world, [anna, ben]), { ...changesIn(a, 'of a'), ...changesIn(b, 'of b') })
  })
