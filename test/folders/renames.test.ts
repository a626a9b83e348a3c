// Renames in the map: random histories converge and keep every edit, and a query reads little of a large folder.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { followRenames } from '../../src/folders/map/follow-renames.ts'
import { historyOf } from '../../src/folders/map/history.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { rowsWithin } from '../../src/folders/map/paths.ts'
import { putState } from '../../src/folders/map/put.ts'
import { purgeState } from '../../src/folders/map/restore.ts'
import { joinAndFollow } from '../../src/folders/map/stranded.ts'
import { planMove } from '../../src/folders/state/move.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { fileOf, Machine, textOf } from './machines.ts'
import { cidOf } from './map-histories.ts'

const isWithin = (path, top) => `${path}/`.startsWith(`${top}/`)

class Renamer extends Machine {
  /** False for an earlier release. */
  follows = true

  get #mover() {
    return this.follows ? () => ({ writer: `${this.writer}r`, nowMs: ++this.nowMs }) : undefined
  }

  async edit(edits) {
    const stranded = await super.edit(edits)
    if (this.follows) this.state = await followRenames(this.deps, this.state, stranded, this.#mover)
  }

  async hear(other) {
    this.state = await joinAndFollow(this.deps, [this.state, other.state], this.#mover)
  }

  /** `between` runs after the deletions, which are then a change of their own. */
  async rename(from, to, between) {
    const moved = [...this.disk].filter(([path]) => isWithin(path, from))
    const gone = moved.map(([path, { tag }]) => ({ path, before: tag, now: undefined }))
    const come = moved.map(([path, { item, tag }]) => ({
      path: to + path.slice(from.length),
      now: item,
      from: { path, tag },
    }))
    if (between) await this.edit(gone).then(between)
    await this.edit(between ? come : [...gone, ...come])
  }
}

const machinesOf = (names, blocks = new MemoryBlocks()) => names.map((name) => new Renamer(name, blocks))

/** Everybody hears everybody at the same moment, until nothing changes. */
async function converge(machines) {
  for (let round = 0; new Set(machines.map(({ state }) => cidOf(state))).size > 1; round++) {
    assert.ok(round < 10, 'the machines go on moving files')
    const states = machines.map(({ state }) => ({ state }))
    for (const machine of machines) for (const other of states) await machine.hear(other)
  }
  for (const machine of machines) await machine.writeOut()
}

test('after any renames all machines agree, and every text that no user replaced is current', async () => {
  const [who, directory, name] = [fc.nat(2), fc.constantFrom('d', 'e', 'f'), fc.constantFrom('x', 'y', 'z')]
  const path = fc.tuple(directory, name).map((names) => names.join('/'))
  const step = fc.oneof(
    fc.tuple(fc.constant('write'), who, path),
    fc.tuple(fc.constant('rename'), who, path, path, fc.boolean()),
    fc.tuple(fc.constant('rename'), who, directory, directory, fc.boolean()),
    fc.tuple(fc.constant('hear'), who, who, fc.boolean()),
  )
  const run = async (steps) => {
    const machines = machinesOf(['anna', 'ben', 'carl'])
    machines[2].follows = false
    const current = new Set(['d/x', 'd/y', 'e/x'])
    for (const path of current) await machines[0].write(path, path)
    await converge(machines)
    for (const [at, [kind, who, first, second, isSplit]] of steps.entries()) {
      const machine = machines[who]
      machine.nowMs = 100 * (at + 1)
      const { disk } = machine
      if (kind === 'write') {
        current.add(`text ${at}`).delete(disk.get(first)?.text)
        await machine.write(first, `text ${at}`)
      } else if (kind === 'hear') await machine.hear(machines[first]).then(() => second && machine.writeOut())
      else if (disk.has(first) && !disk.has(second))
        await machine.rename(first, second, isSplit && (() => machines[(who + 1) % 3].hear(machine)))
    }
    await converge(machines)
    assert.deepEqual([...current.difference(new Set(Object.values(machines[0].tree)))], [])
  }
  const chained = [
    ['write', 0, 'd/y'],
    ['rename', 2, 'e', 'f'],
    ['rename', 2, 'd/y', 'e/z'],
    ['rename', 1, 'e', 'f'],
  ]
  const converging = [
    ['write', 0, 'd/x'],
    ['rename', 2, 'd/x', 'd/z'],
    ['hear', 1, 2, true],
    ['write', 1, 'd/z'],
    ['rename', 2, 'd/z', 'e/z'],
  ]
  for (const steps of [chained, converging]) await run(steps)
  await fc.assert(fc.property(fc.array(step, { minLength: 4, maxLength: 16 }), run), { numRuns: 50 })
})

for (const order of ['edit', 'rename'])
  test(`an edit follows when a machine that does not follow renames merged them (${order} first)`, async () => {
    const machines = machinesOf(['anna', 'ben', 'hub'])
    const [anna, ben, hub] = machines
    hub.follows = false
    await anna.write('old', 'one')
    await converge(machines)
    ;[anna.nowMs, ben.nowMs] = order === 'edit' ? [200, 100] : [100, 200]
    await anna.rename('old', 'new')
    await ben.write('old', 'two')
    for (const machine of [anna, ben]) await hub.hear(machine)
    for (const machine of [anna, ben]) await machine.hear(hub)
    await converge(machines)
    assert.deepEqual(hub.tree, { new: 'two' })
  })

for (const order of ['edit', 'rename'])
  test(`a new file under the old name is not moved with an edit that crossed the rename (${order} first)`, async () => {
    const machines = machinesOf(['anna', 'ben'])
    const [anna, ben] = machines
    await anna.write('log', 'one')
    await converge(machines)
    ;[anna.nowMs, ben.nowMs] = order === 'edit' ? [200, 100] : [100, 200]
    await anna.rename('log', 'rotated')
    await anna.write('log', 'fresh')
    await ben.write('log', 'two')
    await ben.hear(anna)
    await anna.hear(ben)
    await converge(machines)
    const [path] = Object.entries(anna.tree).find(([, text]) => text === 'fresh')
    assert.match(path, /^log( \(conflict|$)/)
    assert.ok(Object.values(anna.tree).includes('two'))
  })

test('a conflict copy that gets a row of its own is no rename, and takes no file with it', async () => {
  for (const texts of [
    ['one', 'two'],
    ['two', 'one'],
  ]) {
    const machines = machinesOf(['anna', 'ben', 'carl'])
    const [anna, ben, carl] = machines
    await anna.write('file', texts[0])
    await ben.write('file', texts[1])
    await carl.hear(ben).then(() => carl.writeOut())
    await anna.hear(ben).then(() => anna.writeOut())
    await anna.write('file', 'of anna')
    carl.nowMs = 1_000
    await carl.write('file', 'of carl')
    await carl.hear(anna)
    await anna.hear(carl)
    await converge(machines)
    assert.match(anna.tree.file, /^of /)
    for (const path of Object.keys(anna.tree)) assert.doesNotMatch(path, /conflict.*conflict/)
  }
})

test('a rename is linked although others have its deletion already', async () => {
  const [anna, ben] = machinesOf(['anna', 'ben'])
  await anna.write('old', 'one')
  await anna.rename('old', 'new', () => ben.hear(anna))
  await converge([anna, ben])
  const [latest] = await historyOf(ben.deps.nodes, ben.state.top, { most: 5, names: ['new'] })
  assert.equal(latest.renamedFrom, 'old')
})

test('the versions of one file of a large renamed directory are found in a few blocks', async () => {
  const blocks = new MemoryBlocks()
  const [{ deps, state: empty }] = machinesOf(['anna'], blocks)
  const put = (state, puts, hour) => putState(deps, state, puts, { writer: 'anna~1', nowMs: hour * 3_600_000 })
  const files = Array.from({ length: 1_500 }, (_, at) => ({ names: ['draft', `${at}`], item: fileOf(`${at}`) }))
  const filled = await put({ ...empty, form: 2 }, files, 1)
  const { puts } = await planMove(deps.nodes, filled.top, { from: ['draft'], to: ['final'] })
  const { top } = await put(await put(filled, puts, 2), [{ names: ['final', '7'], item: fileOf('later') }], 3)
  blocks.asked.length = 0
  const changes = await historyOf(new Nodes({ reader: blocks, writer: blocks }), top, {
    most: 5,
    names: ['final', '7'],
  })
  assert.deepEqual(
    changes.map(({ path }) => path),
    ['final/7', 'final/7', 'draft/7'],
  )
  assert.ok(blocks.asked.length <= 10, `${blocks.asked.length} blocks`)
})

test('a restore brings the content from before a rename to the present name', async () => {
  const [anna] = machinesOf(['anna'])
  for (const name of ['text', 'gone', 'same']) await anna.write(`draft/${name}`, name)
  const atMs = anna.nowMs
  await anna.write('draft/text', 'junk')
  await anna.remove('draft/gone')
  await anna.rename('draft', 'next')
  await anna.write('next/added', 'added')
  await anna.rename('next', 'final')
  const { state } = anna
  const restored = async (path) => {
    anna.state = state
    await anna.restore(path, atMs)
    await anna.writeOut()
    return Object.entries(anna.tree).flatMap(([path, text]) => (text ? [`${path}: ${text}`] : []))
  }
  assert.deepEqual(await restored('final/text'), ['final/added: added', 'final/same: same', 'final/text: text'])
  assert.ok((await restored('final/gone')).includes('final/gone: gone'))
  assert.deepEqual(await restored('final'), ['final/gone: gone', 'final/same: same', 'final/text: text'])
  assert.deepEqual(await restored(''), ['draft/gone: gone', 'draft/same: same', 'draft/text: text'])
})

test('a path that had another file at that time gets that one back', async () => {
  const [anna] = machinesOf(['anna'])
  for (const name of ['good', 'junk']) await anna.write(name, name)
  const atMs = anna.nowMs
  await anna.remove('good')
  await anna.rename('junk', 'good')
  await anna.restore('good', atMs)
  await anna.writeOut()
  assert.deepEqual(anna.tree, { good: 'good' })
})

test('a directory that existed through its contents alone is followed, and does not return with a restore', async () => {
  const [anna] = machinesOf(['anna'])
  const put = async (puts, nowMs) => {
    anna.state = await putState(anna.deps, anna.state, puts, { writer: 'anna~1r', nowMs })
  }
  await put([{ names: ['inbox', 'scan'], item: fileOf('good') }], 100)
  await put([{ names: ['inbox', 'scan'], item: fileOf('junk') }], 200)
  await put((await planMove(anna.deps.nodes, anna.state.top, { from: ['inbox'], to: ['2026'] })).puts, 300)
  anna.nowMs = 500
  assert.deepEqual([await anna.restore('', 400), await anna.restore('2026', 150)], [0, 1])
  await anna.writeOut()
  assert.deepEqual(anna.tree, { '2026/': '', '2026/scan': 'good' })
})

/** The texts of all earlier versions below the directories `d`, `e` and `f`, sorted. */
async function earlierTexts({ deps, state }) {
  const texts = new Set()
  for (const directory of ['d', 'e', 'f']) {
    for (const { past } of (await rowsWithin(deps.nodes, state.top, directory)).values())
      for (const { item } of past) if (item.type === 'file') texts.add(textOf(item))
  }
  return [...texts].sort()
}

/** Each step is `write PATH TEXT`, `rename FROM TO`, `remove PATH` or `purge PATH`. `stays` are the versions after them. */
const purges = {
  'a chain of renames': {
    steps: 'write d/a 1; write d/a 2; rename d/a d/b; write d/b 3; rename d/b e/c; write e/c 4; purge e/c',
    stays: [],
  },
  'a deleted file': { steps: 'write d/a 1; rename d/a d/b; remove d/b; purge d/b', stays: [] },
  'a name that the file has returned to': {
    steps: 'write d/a 1; rename d/a d/b; write d/b 2; rename d/b d/a; write d/a 3; rename d/a d/c; purge d/c',
    stays: [],
  },
  'a file that was deleted and written again before its rename': {
    steps: 'write d/a 1; remove d/a; write d/a 2; rename d/a d/b; purge d/b',
    stays: [],
  },
  'a name that later files have had': {
    steps: 'write d/a 1; rename d/a d/b; write d/a x; remove d/a; write d/a y; write d/a z; purge d/b',
    stays: ['x', 'y'],
  },
  'a name from which an earlier file has moved': {
    steps: 'write d/a x; write d/a y; rename d/a d/other; write d/a 1; rename d/a d/b; purge d/b',
    stays: ['x', 'y'],
  },
  'a name that another file has had before': {
    steps: 'write d/first x; rename d/first d/b; write d/b 1; rename d/b d/other; write d/b 2; purge d/b',
    stays: ['1', 'x'],
  },
  'a deleted file whose name another file has had before': {
    steps: 'write d/b x; write d/b y; rename d/b d/other; write d/b 1; remove d/b; purge d/b',
    stays: ['x', 'y'],
  },
  'the old name of a file': { steps: 'write d/a 1; write d/a 2; rename d/a d/b; purge d/a', stays: [] },
  'a name that the file has now returned to': {
    steps: 'write d/a 1; rename d/a d/b; write d/b 2; rename d/b d/a; write d/a 3; purge d/a',
    stays: [],
  },
  'a directory from which a file has moved': {
    steps: 'write d/a x; write d/a y; write d/b 1; rename d/a e/a; rename d/b d/c; purge d',
    stays: ['x', 'y'],
  },
  'a file in a moved directory': {
    steps: 'write d/a 1; write d/a 2; write d/other x; rename d e; purge e/a',
    stays: ['x'],
  },
  'a file that was deleted before its directory moved': {
    steps: 'write d/a 1; write d/other x; remove d/a; rename d e; write d/a y; write d/a z; purge e/a',
    stays: ['x', 'y'],
  },
  'a directory': {
    steps:
      'write f/in 1; write d/s/gone 2; write d/out x; rename f/in d/in; rename d/out f/out; remove d/s/gone; rename d e; write d/in y; remove d/in; purge e',
    stays: ['x', 'y'],
  },
}

for (const [subject, { steps, stays }] of Object.entries(purges))
  test(`a purge follows renames on all machines: ${subject}`, async () => {
    const [anna, ben] = machinesOf(['anna', 'ben'])
    for (const directory of ['d', 'f']) await anna.write(`${directory}/kept`, 'kept')
    if (!steps.includes('rename d e')) await anna.write('e/kept', 'kept')

    for (const [action, ...words] of steps.split('; ').map((step) => step.split(' '))) {
      await ben.hear(anna)
      await anna[action](...words)
    }
    await converge([anna, ben])

    for (const machine of [anna, ben]) {
      const texts = await earlierTexts(machine)
      assert.deepEqual(
        texts.filter((text) => text !== 'kept'),
        stays,
      )
    }
  })

/** `d/a` is renamed to `backup` and written again in one change. */
async function backedUp(backup) {
  const [anna] = machinesOf(['anna'])
  for (const text of ['1', '2']) await anna.write('d/a', text)

  const { item, tag } = anna.disk.get('d/a')
  await anna.edit([
    { path: 'd/a', before: tag, now: fileOf('3') },
    { path: backup, now: item, from: { path: 'd/a', tag } },
  ])
  return anna
}

test('a purge of NAME.old deletes the versions that NAME had until the rename', async () => {
  const anna = await backedUp('d/a.old')
  await anna.write('d/a', '4')

  await anna.purge('d/a.old')
  assert.deepEqual(await earlierTexts(anna), ['3'])
})

test("a purge of an editor's backup is refused until the file is purged", async () => {
  const anna = await backedUp('d/a~')
  await assert.rejects(anna.purge('d/a~'), { code: 'REQUEST_INVALID', message: /backup of 'd\/a'/ })
  assert.deepEqual(await earlierTexts(anna), ['1', '2'])

  await anna.rename('d/a', 'd/b')
  await anna.purge('d/b')
  await anna.purge('d/a~')
  assert.deepEqual(await earlierTexts(anna), [])
})

/** Purges a path, and returns the paths that the purge reports. */
async function purgeAndReport(machine, path) {
  const { state, purged, ...paths } = await purgeState(machine.deps, machine.state, path.split('/'))
  machine.state = state
  return paths
}

/** `d/x` and `d/y` get each other's content. `linked` are the names whose rename is recorded. */
async function swapped({ linked = [] as string[], laterMs = 0 }) {
  const [anna] = machinesOf(['anna'])
  for (const text of ['x1', 'y1', 'x2', 'y2']) await anna.write(`d/${text[0]}`, text)

  const arrival = (from, path) => {
    const { item, tag } = anna.disk.get(from)
    const now = { ...item, mtimeMs: item.mtimeMs + laterMs }
    return { path, before: anna.disk.get(path).tag, now, ...(linked.includes(from) && { from: { path: from, tag } }) }
  }
  await anna.edit([arrival('d/x', 'd/y'), arrival('d/y', 'd/x')])
  await anna.write('d/y', 'x3')
  return anna
}

for (const linked of [['d/x', 'd/y'], ['d/x'], ['d/y'], []])
  test(`a purge tells swapped files apart, with ${linked.join(' and ') || 'neither'} recorded as renamed`, async () => {
    const anna = await swapped({ linked })

    const report = await purgeAndReport(anna, 'd/y')
    assert.deepEqual(report, { earlierPaths: ['d/x'], sparedPaths: ['d/x'], sameContentPaths: [] })
    assert.deepEqual(await earlierTexts(anna), ['y1', 'y2'])
  })

test('a purge spares the file with which an earlier name was swapped', async () => {
  const anna = await swapped({})
  await anna.rename('d/y', 'd/z')

  await anna.purge('d/z')
  assert.deepEqual(await earlierTexts(anna), ['y1', 'y2'])
})

test('a purge names a file that was only edited to the same content, and keeps its versions', async () => {
  const anna = await swapped({ laterMs: 5 })

  const report = await purgeAndReport(anna, 'd/y')
  assert.deepEqual(report, { earlierPaths: [], sparedPaths: [], sameContentPaths: ['d/x'] })
  assert.deepEqual(await earlierTexts(anna), ['x1', 'x2'])
})

/** Each of `rounds` is one change of plain edits. In it, `ab` gives `b` the item of `a`, and `+a` gives `a` a new one. */
async function shift(anna, rounds: string[]) {
  for (const text of ['a1', 'a2', 'b1', 'b2', 'c1', 'c2']) await anna.write(`d/${text[0]}`, text)

  for (const round of rounds) {
    anna.nowMs += 60_000
    const edits = round.split(' ').map(([from, to]) => ({
      path: `d/${to}`,
      before: anna.disk.get(`d/${to}`)?.tag,
      now: from === '+' ? fileOf('new') : anna.disk.get(`d/${from}`).item,
    }))
    await anna.edit(edits)
  }
}

const shifts = {
  'a swap': { rounds: ['ab ba'], spared: ['d/a'], stays: ['b1', 'b2'] },
  'a rotation': { rounds: ['ab bc ca'], spared: ['d/c'], stays: ['b1', 'b2', 'c1', 'c2'] },
  'two rotations': {
    rounds: ['ab bc ca', 'ab bc ca'],
    spared: ['d/a', 'd/c'],
    stays: ['a1', 'a2', 'b1', 'b2'],
  },
  'a chain that ends at a new name': { rounds: ['+a ab bz'], spared: ['d/z'], stays: ['b1', 'b2'] },
  'a copy whose original is edited': { rounds: ['+a ab'], spared: [], stays: ['a1', 'a2'] },
}

for (const [subject, { rounds, spared, stays }] of Object.entries(shifts))
  test(`repeated purges keep the versions of other files after ${subject}`, async () => {
    const [anna, ben] = machinesOf(['anna', 'ben'])
    await shift(anna, rounds)
    const untouched = rounds[0].includes('c') ? [] : ['c1']

    // Ben has the state from before the purge.
    await ben.hear(anna)
    for (const time of ['first', 'second']) {
      await anna.hear(ben)
      assert.deepEqual((await purgeAndReport(anna, 'd/b')).sparedPaths, spared, time)
      assert.deepEqual(await earlierTexts(anna), [...stays, ...untouched], time)
    }
  })

test('repeated purges of a swapped and deleted file keep the versions of the other', async () => {
  const anna = await swapped({})
  await anna.remove('d/y')

  await anna.purge('d/y')
  await anna.purge('d/y')
  assert.deepEqual(await earlierTexts(anna), ['y1', 'y2'])
})
