// The pure decisions about snapshots: merging, expiry, the start of a mass change, and reading `--at`.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { pointInHistory } from '../../../src/cli/commands/history-flags.ts'
import { decodeState, encodeState } from '../../../src/folders/map/encoding.ts'
import { includes, joinStates, upgradeState } from '../../../src/folders/map/join.ts'
import { addSnapshotEntry, withoutVersions } from '../../../src/folders/map/snapshots.ts'
import { listed } from '../../../src/folders/snapshots/labels.ts'
import { massLimits, snapshotLimits } from '../../../src/folders/snapshots/limits.ts'
import { LossWindow } from '../../../src/folders/snapshots/loss-window.ts'
import { expired } from '../../../src/folders/snapshots/schedule.ts'
import { isRestore } from '../../../src/folders/state/writers.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { Machine } from '../machines.ts'

const seeded = { seed: Number(process.env.POTLUCK_TEST_SEED ?? 1) }
const blocks = new MemoryBlocks()
const anna = new Machine('anna', blocks)
await anna.write('a', 'a')
const base = await upgradeState(anna.deps, anna.state, 3)
const { top } = base

test('joins keep every snapshot, and give the same bytes in any order', async () => {
  const labels = fc.array(fc.constantFrom('a', 'b', 'c'), { minLength: 1, maxLength: 3 })
  const join = (states) => states.reduce(async (one, other) => joinStates(anna.deps, await one, other))
  const property = fc.property(fc.array(labels, { minLength: 2, maxLength: 4 }), async (machines) => {
    const states = machines.map((some, at) =>
      some.reduce(
        (state, label) =>
          addSnapshotEntry(state, { writer: `w${at}` }, (dot) => ({ kind: 'named', dot, label, atMs: 1, top })),
        base,
      ),
    )
    const [one, other] = [await join(states), await join([anna.state, ...states.toReversed()])]
    assert.deepEqual(encodeState(one), encodeState(other))
    assert.equal(decodeState(encodeState(one)).snapshots.length, machines.flat().length)
    assert.ok(!includes(base, states[0]))
  })
  await fc.assert(property, { ...seeded, numRuns: 30 })
})

test('a snapshot writes only the nodes that have versions', async () => {
  const ben = new Machine('ben')
  await ben.edit(Array.from({ length: 2_000 }, (_, at) => ({ path: `${at}`, now: anna.disk.get('a').item })))
  ben.state = await upgradeState(ben.deps, ben.state, 3)
  await ben.write('7', 'changed')
  const { nodes } = ben.deps
  const [put, written] = [nodes.put.bind(nodes), []]
  nodes.put = (block) => written.push(block) && put(block)
  const kept = await withoutVersions({ nodes, form: 3 }, ben.state.top)
  assert.deepEqual([kept.oldestMs, `${kept.unixfsRoot}`], [undefined, `${ben.state.top.unixfsRoot}`])
  assert.ok(written.length <= 6, `${written.length} blocks`)
})

test('whatever their dates, monthly snapshots stay for their count of months, and that many are left', async () => {
  const snapshot = fc.record({ atMs: fc.nat(), ageMs: fc.integer({ min: 0, max: 8 * snapshotLimits.monthMs }) })
  const property = fc.property(fc.array(snapshot), fc.nat(6), (some, monthly) => {
    const all = listed(
      some.map((one, count) => ({ ...one, kind: 'monthly', label: `m${count}`, dot: { writer: 'w', count }, top })),
    )
    const gone = expired(all, { monthly, yearly: 0 }, ({ snapshot }) => snapshot.ageMs)
    assert.ok(gone.every(({ snapshot }) => snapshot.ageMs >= monthly * snapshotLimits.monthMs))
    assert.ok(all.length - gone.length >= Math.min(monthly, all.length))
    assert.deepEqual(
      expired(all, undefined, () => Number.POSITIVE_INFINITY),
      [],
    )
  })
  await fc.assert(property, seeded)
})

test('the start of steady damage is found at any pace, after any ordinary work', async () => {
  const work = fc.array(fc.integer({ min: 1_000, max: 900_000 }), { maxLength: 40 })
  const property = fc.property(work, fc.integer({ min: 1, max: 60_000 }), (pauses, paceMs) => {
    const window = new LossWindow()
    let [nowMs, count] = [0, 200]
    const lose = (lost, afterMs) => {
      nowMs += afterMs
      window.expire(nowMs)
      window.add(
        { state: { vector: new Map([['w', count++]]), top: { files: 200 } } },
        [{ writer: 'w', count: lost }],
        nowMs,
      )
      assert.ok(window.checkpoints.length <= massLimits.checkpointsMax)
    }
    for (const pauseMs of pauses) lose(count, pauseMs)
    assert.equal(window.start, undefined)
    const before = count
    for (let file = 1; file <= 40; file++) lose(file, file === 1 ? 300_000 : paceMs)
    assert.equal(window.start.state.vector.get('w'), before)
  })
  await fc.assert(property, seeded)
})

test('damage that adds a file for each one that it deletes begins with the first', () => {
  const window = new LossWindow()
  for (let file = 1; file <= 60; file++) {
    const state = { vector: new Map([['w', 200 + file]]), top: { files: file < 4 ? 200 : 201 } }
    window.add({ state }, [{ writer: 'w', count: file }], file * 50)
  }
  assert.equal(window.start.state.vector.get('w'), 201)
})

test('--at takes a time or a label, and refuses a word that is both', async () => {
  const peer = { folders: { snapshots: () => ['audit', '2020-01-02'].map((label) => ({ label })) } }
  const context = { peer, output: { say() {} }, signal: new AbortController().signal }
  const read = (typed, label?) => pointInHistory(context, 'photos', ['--at', typed], label)
  assert.deepEqual(await read('audit'), { atMs: 0, snapshot: 'audit' })
  assert.deepEqual(await read('2020-01-01T00:00:00Z'), { atMs: Date.UTC(2020, 0, 1), snapshot: undefined })
  assert.deepEqual(await read(undefined, '2020-01-02'), { atMs: 0, snapshot: '2020-01-02' })
  for (const given of [['2020-01-02'], ['neither'], ['1d', 'audit']])
    await assert.rejects(read(...given), { code: 'REQUEST_INVALID' })
})

test('an edit on a disk is no restore, even if the random part of its writer ID ends in r', () => {
  const onDisk = ['anna~1234567r', 'anna~12345r-2', 'anna~1234567r=12345r']
  for (const writer of onDisk) assert.equal(isRestore({ writer, count: 1 }), false, writer)
  for (const writer of onDisk) assert.equal(isRestore({ writer: `${writer}r`, count: 1 }), true, writer)
})
