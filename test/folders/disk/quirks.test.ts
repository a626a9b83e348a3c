// Disks that invent modes, round times, rewrite names, lose events or lie about syncs. None of that may reach other machines as a change.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { scanPauseMs } from '../../../src/folders/disk/scan/intervals.ts'
import { fatDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import { personalities } from '../../../src/lab/sim/folders/personalities.ts'
import { root, started, textAt } from './world.ts'

const itemAt = (world, path) => world.state.live.get(path)?.item

for (const isRunning of [true, false])
  test(`renames and edits on FAT keep modes and dates (peer ${isRunning ? 'running' : 'stopped'})`, async (context) => {
    const world = await started(context, { quirks: fatDisk })
    world.state.elsewhereDone('keys', { type: 'folder', mode: 0o700 })
    await world.saveElsewhere('keys/secret', 'secret', { mode: 0o600, mtimeMs: 1_234 })
    await world.saveElsewhere('Run', 'script', { mode: 0o755 })
    for (const path of ['note', 'other']) await world.saveElsewhere(path, path, { mode: 0o640 })
    await world.rest()
    assert.deepEqual(world.disk.status().warnings, [{ path: 'keys/secret', losses: ['date'] }])
    const before = ['keys', 'keys/secret', 'Run'].map((path) => itemAt(world, path))
    if (!isRunning) {
      await world.kill()
      world.files.losePower(world.random)
    }
    world.files.rename(`${root}/keys`, `${root}/a`)
    world.files.rename(`${root}/Run`, `${root}/run`)
    for (const path of ['note', 'new']) world.save(path, `${path}, edited`)
    if (!isRunning) await world.start()
    await world.rest()
    assert.deepEqual(Object.keys(world.inState), ['a/secret', 'new', 'note', 'other', 'run'])
    assert.deepEqual(
      ['a', 'a/secret', 'run'].map((path) => itemAt(world, path)),
      before,
    )
    assert.deepEqual([itemAt(world, 'note').mode, itemAt(world, 'new').mode], [0o640, 0o644])
  })

test('files of one size and time that were swapped on FAT take their modes along', async (context) => {
  const world = await started(context, { quirks: fatDisk })
  await world.saveElsewhere('a', 'one', { mode: 0o600 })
  await world.saveElsewhere('b', 'two')
  await world.rest()
  world.files.losesEvent = () => true
  for (const [from, to] of ['ac', 'ba', 'cb']) world.files.rename(`${root}/${from}`, `${root}/${to}`)
  await world.clock.until(world.disk.scan({ rehash: true }))
  assert.deepEqual([itemAt(world, 'a').mode, itemAt(world, 'b').mode], [0o644, 0o600])
})

test('two saves of the same size within one tick of FAT are both found', async (context) => {
  const world = await started(context, { quirks: fatDisk })
  await world.clock.advance(4_000 - (world.clock.nowMs() % 2_000))
  world.save('a', 'one')
  await world.clock.advance(500)
  world.save('a', 'two')
  await world.clock.advance(5_000)
  assert.deepEqual([world.state.told.size, world.isInStep], [2, true])
})

test('a disk that rewrites names to another Unicode form renames nothing', async (context) => {
  const world = await started(context, { quirks: { unicode: 'rewritten' } })
  await world.saveElsewhere('\u00e9t\u00e9/caf\u00e9', 'text')
  await world.clock.advance(120_000)
  assert.deepEqual(Object.keys(world.onDisk), ['e\u0301te\u0301/cafe\u0301'])
  assert.deepEqual(Object.keys(world.inState), ['\u00e9t\u00e9/caf\u00e9'])
})

test('a bind mount that is absent at the start is a missing disk', async (context) => {
  const world = await started(context)
  world.save('bound/a', 'a')
  await world.rest()
  world.files.bindMounts.add(`${root}/bound`)
  await world.clock.advance(60_000)
  await world.kill()
  world.files.unmount(`${root}/bound`)
  await world.start()
  await world.clock.advance(60_000)
  assert.deepEqual(Object.keys(world.inState), ['bound/a'])
  assert.match(world.disk.status().problems[0].why, /mounted at 'bound' is not there/)
})

test('writes that a power cut undoes on a disk that ignores syncs are repeated, and no change is reported', async (context) => {
  let damaged = 0
  for (let seed = 1; seed <= 25; seed++) {
    const world = await started(context)
    for (const path of ['replaced', 'deleted']) world.save(path, path)
    await world.clock.advance(60_000)
    world.files.liesAbout = 'bytes and names'
    for (const path of ['replaced', 'new', 'd/e/new']) await world.saveElsewhere(path, `the new text of ${path}`)
    world.state.elsewhereDone('deleted', undefined)
    await world.clock.advance(2_000)
    const before = world.inState
    await world.kill()
    world.files.losePower(seededRandom(seed))
    if (!world.isInStep) damaged++
    await world.start()
    await world.rest(60_000)
    assert.deepEqual([world.inState, world.onDisk], [before, before], `seed ${seed}`)
  }
  assert.ok(damaged > 20)
})

for (const isRestarted of [false, true])
  test(`a power cut soon after a clean ${isRestarted ? 'restart' : 'stop'} leaves no zeroed file behind`, async (context) => {
    for (let seed = 1; seed <= 6; seed++) {
      const world = await started(context, { quirks: fatDisk })
      world.files.liesAbout = 'bytes'
      for (const path of ['a', 'b', 'c']) await world.saveElsewhere(path, `the text of ${path}`)
      await world.clock.advance(5_000)
      const before = world.inState
      await world.kill({ isClean: true })
      if (isRestarted) {
        await world.start()
        await world.clock.advance(5_000)
        await world.kill()
      }
      world.files.losePower(seededRandom(seed))
      await world.start()
      await world.clock.advance(15_000)
      assert.deepEqual([world.inState, world.onDisk], [before, before], `seed ${seed}`)
    }
  })

test('a user may shorten, empty and delete a file that has just arrived', async (context) => {
  const world = await started(context)
  for (const path of ['a', 'b', 'c']) await world.saveElsewhere(path, `text of ${path}`)
  await world.rest()
  world.save('a', '')
  await world.rest()
  await world.kill()
  world.save('b', 'text')
  world.delete('c')
  await world.start()
  await world.rest()
  assert.deepEqual(
    ['a', 'b', 'c'].map((path) => itemAt(world, path)?.sizeBytes),
    [0, 4, undefined],
  )
})

test('without events, a scan finds a change within a minute, and a rehash one that stat does not show', async (context) => {
  const world = await started(context)
  await world.rest()
  world.files.losesEvent = () => true
  world.save('a', 'one')
  // A program has it mapped.
  world.files.openFiles.add(`${root}/a`)
  await world.clock.advance(60_000)
  assert.ok(world.isInStep)
  world.files.putUnseen(`${root}/a`, Buffer.from('two'))
  await world.clock.advance(60_000)
  assert.ok(!world.isInStep)
  await world.clock.advance(600_000)
  assert.ok(world.isInStep)
  world.files.putUnseen(`${root}/a`, Buffer.from('six'))
  world.files.openFiles.clear()
  await world.clock.until(world.disk.scan({ rehash: true }))
  assert.deepEqual([world.isInStep, textAt(world, 'a')], [true, 'six'])
})

test('scans keep to a minute in small folders and to 2 % in large ones', async () => {
  const coverage = fc.constantFrom('full', 'partial', 'none')
  const holds = (files, tookMs, watcher) => {
    const pauseMs = scanPauseMs({ files, tookMs }, watcher)
    return files <= 10_000 ? pauseMs + 2 * tookMs <= 60_000 : tookMs / (tookMs + pauseMs) <= 0.02
  }
  await fc.assert(fc.property(fc.nat(20_000), fc.nat(20_000), coverage, holds), { seed: 1, numRuns: 1_000 })
})

test('a changed file that a program has locked is not tried in a loop, and survives its remote deletion', async (context) => {
  const world = await started(context, { quirks: { personality: personalities.NTFS } })
  world.save('a', 'one')
  await world.rest()
  world.save('a', 'two')
  world.files.openFiles.add(`${root}/a`)
  const attempts = context.mock.method(world.files, 'isLocked', () => attempts.mock.callCount() < 50)
  world.state.elsewhereDone('a', undefined)
  await world.clock.advance(5_000)
  assert.ok(attempts.mock.callCount() < 10)
  attempts.mock.restore()
  world.files.openFiles.clear()
  await world.rest()
  assert.deepEqual([textAt(world, 'a'), world.isInStep], ['two', true])
})

test('of two directories that differ in case and arrive together, neither is shared as deleted', async (context) => {
  const world = await started(context, { folds: true })
  for (const name of ['d', 'D']) world.state.elsewhereDone(name, { type: 'folder', mode: 0o755 })
  await world.clock.advance(70_000)
  assert.deepEqual([[...world.state.live.keys()], world.disk.status().missing.files], [['d', 'D'], 1])
})
