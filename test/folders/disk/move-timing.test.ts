// Changes follow a moved directory however the move overlaps with scans, writes and downloads.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { pair } from './pair.ts'

const filesOf = (directory, text, ends = ['f', 's/f']) =>
  Object.fromEntries(ends.map((end) => [`${directory}/${end}`, `${end} ${text}`]))
const rules = { '.potluckignore': '*.key' }
const texts = { ...rules, ...filesOf('a', 'of a'), ...filesOf('b', 'of b') }
const changed = ['f', 's/f', 'new', 'x.key']

function saveAll(member, all) {
  for (const [path, text] of Object.entries(all)) member.save(path, text)
}

/** Restarts a machine so that it awaits `gate` before each `statAll`. */
async function gated(t, { files, rest }, member, gate) {
  const real = files.process()
  const statAll = (paths) => gate().then(() => real.statAll(paths))
  t.mock.method(files, 'process', () => ({ ...real, statAll }), { times: 1 })
  await member.stop()
  await member.start()
  await rest()
}

for (const first of ['b', 'b/f', 'b/s', 'b/s/f'])
  test(`changes follow rm -r b; mv a b at any step of the scan that finds ${first} deleted`, async (t) => {
    for (let step = 0, isLast = false; !isLast; step++) {
      const world = await pair(t, texts)
      const { anna, ben, files, clock, sync } = world
      const finish = () => {
        if (first !== 'b') files.delete('/anna/b')
        anna.rename('a', 'b')
      }
      let left = -1
      await gated(t, world, anna, async () => left-- === 0 && finish())
      saveAll(ben, filesOf('a', 'by ben', changed))
      files.delete(`/anna/${first}`)
      left = step
      await clock.advance(2_000)
      isLast = left >= 0
      left = -1
      if (isLast) finish()
      await sync()
      assert.deepEqual(ben.tree, { ...rules, ...filesOf('b', 'by ben', changed) }, `at step ${step}`)
      for (const member of [anna, ben]) await member.stop()
    }
  })

test('changes follow rm -r b; mv a b if the move is shared but not indexed before a crash', async (t) => {
  const { anna, ben, files, rest, sync } = await pair(t, texts)
  saveAll(ben, filesOf('a', 'by ben', changed))
  const edit = anna.state.edit.bind(anna.state)
  const crash = t.mock.method(anna.state, 'edit', async (...all) => {
    if (crash.mock.callCount() === 0) await edit(...all)
    throw new Error('crash')
  })
  files.delete('/anna/b')
  anna.rename('a', 'b')
  await rest()
  await anna.stop()
  crash.mock.restore()
  await anna.start()
  await sync()
  assert.deepEqual(ben.tree, { ...rules, ...filesOf('b', 'by ben', changed) })
})

for (const heard of ['123', '13', '23'])
  for (const fetchMs of [0, 1_500, 4_000])
    test(`ignored files follow steps ${heard} of a swap while a download takes ${fetchMs} ms`, async (t) => {
      const { anna, ben, clock, sync } = await pair(t, texts)
      saveAll(ben, { 'a/x.key': 'a', 'b/x.key': 'b' })
      const fetchAll = ben.state.fetchAll.bind(ben.state)
      t.mock.method(ben.state, 'fetchAll', (...all) => sleep(clock, fetchMs).then(() => fetchAll(...all)))
      saveAll(anna, { ...filesOf('a', 'edit of a'), ...filesOf('b', 'edit of b') })
      for (const [at, step] of ['a t', 'b a', 't b'].entries()) {
        anna.rename(...step.split(' '))
        await clock.advance(1_000)
        if (heard.includes(`${at + 1}`)) await ben.hear(anna)
      }
      await sync()
      const keys = { 'a/x.key': 'b', 'b/x.key': 'a' }
      assert.deepEqual(ben.tree, { ...rules, ...filesOf('b', 'edit of a'), ...filesOf('a', 'edit of b'), ...keys })
    })

/** Holds back the events of all watchers. Returns the function that delivers them. */
function delayEvents({ watchers }) {
  const [all, paths] = [[...watchers], []]
  watchers.clear()
  watchers.add((path) => paths.push(path))
  return () => {
    watchers.clear()
    for (const watcher of all) watchers.add(watcher)
    for (const watcher of all) for (const path of paths) watcher(path)
  }
}

for (const [steps, a, b] of [
  [['a t'], 't', 'b'],
  [['a t', 'b a', 't b'], 'b', 'a'],
])
  test(`changes that arrive between mv ${steps} and its scan wait for it, and others do not`, async (t) => {
    const { anna, ben, files, clock, rest, sync } = await pair(t, texts)
    saveAll(ben, { ...filesOf('a', 'by ben', changed), other: 'other' })
    await rest()
    const deliver = delayEvents(files)
    for (const step of steps) anna.rename(...step.split(' '))
    const moved = anna.tree
    await anna.hear(ben)
    await clock.advance(300)
    assert.deepEqual(anna.tree, { ...moved, other: 'other' })
    assert.equal(files.statAt('/anna/a') !== undefined, b === 'a')
    deliver()
    await clock.advance(300)
    assert.equal(anna.tree[`${a}/new`], 'new by ben')
    await sync()
    assert.deepEqual(ben.tree, { ...rules, ...filesOf(a, 'by ben', changed), ...filesOf(b, 'of b'), other: 'other' })
  })

test('a change does not wait for ever for a scan that fails', async (t) => {
  const { anna, ben, files, clock, rest } = await pair(t, texts)
  ben.save('a/new', 'new')
  await rest()
  t.mock.method(anna.state, 'edit', () => Promise.reject(new Error('cannot record')))
  anna.rename('a', 't')
  await anna.hear(ben)
  await clock.advance(20_000)
  assert.ok(files.statAt('/anna/a/new'))
})
