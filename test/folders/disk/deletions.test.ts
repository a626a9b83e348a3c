// A mass deletion is shared once it has settled, so that moving the whole folder deletes nothing elsewhere.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DeletionPace, settleLimits } from '../../../src/folders/disk/scan/deletion-pace.ts'
import { StateLookup } from '../../../src/folders/state/lookup.ts'
import { pair } from './pair.ts'

const textsOf = (length) => Object.fromEntries(Array.from({ length }, (_, at) => [`d/${at}`, `text ${at}`]))
const countOf = ({ state }) => state.state.top.files

for (const [disk, count, gapMs, earlyMost] of [
  ['a fast disk', 40, 5, 0],
  ['a slow disk', 30, 200, 9],
  ['a disk with a few large files', 4, 3_000, 4],
])
  for (const lean of [false, true])
    test(`moving a ${lean ? 'lean' : 'whole'} folder off ${disk} deletes nothing elsewhere`, async (t) => {
      const texts = textsOf(count)
      const { anna, ben, files, clock, sync } = await pair(t, texts, { anna: { lean } })
      files.makeFolder('/')
      for (const path of Object.keys(texts)) {
        files.delete(`/anna/${path}`)
        await clock.advance(gapMs)
        await ben.hear(anna)
      }
      assert.ok(count - countOf(anna) <= earlyMost, `${countOf(anna)} are left`)
      files.delete('/anna/d')
      files.delete('/anna')
      await sync()
      const { state, why, pending } = anna.disk.status()
      assert.deepEqual([ben.tree, state, pending], [texts, 'paused', 0])
      assert.match(why, /folder set NAME --path/)
    })

test('a move of the folder that deletes the ignore file first shares no ignored file', async (t) => {
  const texts = { '.potluckignore': '*.key', ...textsOf(12) }
  const { anna, ben, files, clock, sync } = await pair(t, { ...texts, 'anna.key': 'secret' })
  anna.shared = new StateLookup(anna.state, 'folder', { isComplete: true })
  await anna.stop().then(() => anna.start())
  files.makeFolder('/')
  ben.save('ben.key', 'secret')
  await sync()
  for (const path of Object.keys(texts)) {
    files.delete(`/anna/${path}`)
    await clock.advance(200)
    await ben.hear(anna)
  }
  files.delete('/anna')
  await sync()
  assert.deepEqual([ben.tree, countOf(ben)], [{ ...texts, 'ben.key': 'secret' }, 13])
})

test('a delayed deletion follows a directory that another machine has moved', async (t) => {
  const { anna, ben, files, clock, rest, sync } = await pair(t, textsOf(4))
  ben.rename('d', 'e')
  await rest()
  for (const at of [0, 1]) files.delete(`/anna/d/${at}`)
  await clock.advance(300)
  await anna.hear(ben)
  await rest()
  assert.equal(countOf(anna), 2)
  await sync()
  assert.deepEqual(Object.keys(ben.tree), ['e/2', 'e/3'])
})

for (const name of ['.potluckignore', '.stignore']) {
  const rules = { [name]: `${name}\nhidden` }
  const hidden = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`hidden/${at}`, 'secret']))

  test(`a move that deletes ${name} first and a large ignored tree last changes nothing elsewhere`, async (t) => {
    const all = { ...rules, ...textsOf(12), ...hidden }
    const { anna, ben, files, clock, sync } = await pair(t, all)
    const before = anna.state.root
    files.makeFolder('/')
    for (const path of Object.keys(all)) {
      files.delete(`/anna/${path}`)
      await clock.advance(200)
    }
    files.delete('/anna')
    await sync()
    assert.deepEqual([ben.tree, anna.state.root], [textsOf(12), before])
  })

  test(`a scan after deleting only ${name} shares what it hid`, async (t) => {
    const { anna, files, clock } = await pair(t, { ...rules, a: 'a', hidden: 'b' })
    files.delete(`/anna/${name}`)
    await clock.until(anna.disk.scan())
    assert.equal(countOf(anna), 2)
  })
}

test('a recorder that keeps deleting its oldest files does not hold the folder up', async (t) => {
  const { anna, ben, files, clock } = await pair(t, textsOf(40))
  ben.save('letter', 'ben')
  for (let at = 0; at < 12; at++) files.delete(`/anna/d/${at}`)
  for (let at = 12; at < 35; at++) {
    await clock.advance(1_000)
    await anna.hear(ben)
    anna.save(`today/${at}`, `clip ${at}`)
    files.delete(`/anna/d/${at}`)
  }
  assert.equal(anna.tree.letter, 'ben')
})

for (const gapMs of [0, 300])
  test(`loose refs that git deletes ${gapMs} ms after packing them do not wait for other deletions`, async (t) => {
    const { anna, files, clock } = await pair(t, { ...textsOf(20), '.git/refs/heads/main': 'old' })
    anna.save('.git/packed-refs', 'new')
    if (gapMs > 0) await clock.advance(gapMs)
    for (const path of ['d', '.git/refs/heads/main']) files.delete(`/anna/${path}`)
    await clock.advance(500)
    assert.equal(countOf(anna), 21)
  })

test('a single deletion is shared at once, and stays when the folder is moved afterwards', async (t) => {
  const { anna, files, clock, rest } = await pair(t, textsOf(20))
  files.makeFolder('/')
  for (const at of [1, 2, 3]) {
    files.delete(`/anna/d/${at}`)
    await clock.advance(100)
    assert.equal(countOf(anna), 20 - at)
  }
  await clock.advance(1_000)
  files.delete('/anna')
  await rest()
  assert.equal(countOf(anna), 17)
})

test('edits are shared while a deletion settles, the status shows it, and a scan waits for it', async (t) => {
  const { anna, ben, files, clock } = await pair(t, { ...textsOf(20), a: 'a', b: 'b' })
  files.delete('/anna/d')
  anna.save('a', 'anna')
  ben.save('b', 'ben')
  await clock.advance(200)
  await anna.hear(ben).then(() => ben.hear(anna))
  await clock.advance(200)
  const { pending, isDeleting } = anna.disk.status()
  assert.deepEqual([anna.tree.b, ben.tree.a, countOf(anna), pending, isDeleting], ['ben', 'anna', 22, 21, true])
  await clock.until(anna.disk.scan())
  assert.deepEqual([countOf(anna), anna.disk.status().pending], [2, 0])
})

test('a file that is renamed elsewhere stays on the disk while a deletion settles', async (t) => {
  const { anna, ben, files, clock, rest } = await pair(t, { ...textsOf(20), old: 'text' })
  ben.rename('old', 'new')
  await rest()
  files.delete('/anna/d')
  await clock.advance(200)
  await anna.hear(ben)
  await clock.advance(1_000)
  assert.deepEqual(Object.values(anna.tree), ['text'])
  await rest()
  assert.deepEqual(anna.tree, { new: 'text' })
})

test('a directory that is ignored before its deletion has settled is deleted on that machine only', async (t) => {
  const texts = { ...textsOf(20), a: 'a' }
  const { anna, ben, files, clock, sync } = await pair(t, texts)
  files.delete('/anna/d')
  await clock.advance(500)
  anna.save('.stignore', 'd')
  await sync()
  assert.deepEqual([ben.tree, anna.disk.status().pending], [texts, 0])
  anna.save('.stignore', '')
  await sync()
  assert.deepEqual(anna.tree, { ...texts, '.stignore': '' })
})

test('a delayed deletion survives a restart, and temporary files do not prolong it', async (t) => {
  const { anna, files, clock } = await pair(t, textsOf(20))
  files.delete('/anna/d')
  await clock.advance(200)
  await anna.stop().then(() => anna.start())
  for (let at = 0; at < 6; at++) {
    await clock.advance(400)
    anna.save(`lock${at}`, `${at}`)
    await clock.advance(400)
    files.delete(`/anna/lock${at}`)
  }
  await clock.advance(100)
  assert.equal(countOf(anna), 0)
})

test('a delayed deletion is shared with the move or replacement that it turns out to belong to', async (t) => {
  const { anna, ben, files, clock, sync } = await pair(t, { ...textsOf(2), 'e/a': 'a', 'e/b': 'b' })
  files.rename('/anna/d', '/outside')
  files.delete('/anna/e')
  ben.save('d/0', 'edited')
  await clock.advance(200)
  files.rename('/outside', '/anna/back')
  anna.save('e', 'file')
  await sync()
  assert.deepEqual(ben.tree, { 'back/0': 'edited', 'back/1': 'text 1', e: 'file' })
})

test('a burst settles only after a pause, which is bounded', async () => {
  const step = fc.record({ gapMs: fc.nat(6_000), paths: fc.integer({ min: 1, max: 50_000 }) })
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const pace = new DeletionPace()
      let nowMs = 0
      for (const { gapMs, paths } of steps) {
        nowMs += gapMs
        pace.note({ paths, isBurst: true }, nowMs)
        const pauseMs = pace.settlesAtMs - nowMs
        assert.ok(pauseMs >= settleLimits.fewMs && pauseMs <= settleLimits.pauseMostMs)
      }
    }),
  )
})
