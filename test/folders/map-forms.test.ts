// Both forms of the folder map: incremental results equal those computed from all rows, and mixed forms converge.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { changesOf, newestFirst } from '../../src/folders/map/changes.ts'
import { wantedBetween } from '../../src/folders/map/differences.ts'
import { DirectoryUpdate } from '../../src/folders/map/directories.ts'
import { editState } from '../../src/folders/map/edits.ts'
import { decodeState, encodeState, rowBytes } from '../../src/folders/map/encoding.ts'
import { addEntry, emptyRow, joinRows, purge } from '../../src/folders/map/entries.ts'
import { changedSince, changesIn, copiesIn } from '../../src/folders/map/history.ts'
import { emptyState, forgetVersions, joinStates, upgradeState } from '../../src/folders/map/join.ts'
import { mapLimits } from '../../src/folders/map/limits.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { putState } from '../../src/folders/map/put.ts'
import { purgeState } from '../../src/folders/map/restore.ts'
import { isSameRow } from '../../src/folders/map/same.ts'
import { tagOf } from '../../src/folders/map/tags.ts'
import type { Directory, Row, State } from '../../src/folders/map/types.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { fileOf, Machine } from './machines.ts'
import { afterStep, allShown, assertDescribed, cidOf, fillerEdits, histories, machineCount } from './map-histories.ts'

const release = { editState, forgetVersions, joinStates, purgeState, upgradeState }
const numRuns = Number(process.env.POTLUCK_TEST_RUNS ?? 12)
const nodesOver = (blocks = new MemoryBlocks()) => new Nodes({ reader: blocks, writer: blocks })

async function start(nodes: Nodes, fillers: number): Promise<State[]> {
  const { state } = await editState({ nodes }, emptyState, fillerEdits(fillers), { writer: 'first~1', nowMs: 0 })
  return Array(machineCount).fill(state)
}

async function allChanges(nodes: Nodes, top: Directory | undefined, above = ''): Promise<ReturnType<typeof changesOf>> {
  const found = []
  for (const [name, row] of await nodes.rows(top?.names))
    found.push(...changesOf(above + name, row), ...(await allChanges(nodes, row.below, `${above}${name}/`)))
  return newestFirst(found)
}

async function assertQueries(nodes: Nodes, before: State, { top }: State): Promise<void> {
  const [old, shown] = [await allShown(nodes, before.top), await allShown(nodes, top)]
  const tags = (all: typeof shown) => new Map(Array.from(all, ([path, one]) => [path, tagOf(one)]))
  const [oldTags, newTags] = [tags(old), tags(shown)]
  const paths = [...new Set([...old.keys(), ...shown.keys()])]
  for (const path of paths.filter((path) => !path.startsWith('filler')))
    assert.deepEqual(await nodes.shownAt(top, path.split('/')), shown.get(path))
  const wanted = await Array.fromAsync(wantedBetween(nodes, before.top, top), ({ path, tag }) => [path, tag])
  const changed = paths.filter((path) => oldTags.get(path) !== newTags.get(path))
  assert.deepEqual(wanted.sort(), changed.map((path) => [path, newTags.get(path)]).sort())
  const copies = [...shown.keys()].filter((path) => shown.get(path)!.isCopy)
  assert.deepEqual(
    (await copiesIn(nodes, top, 1_000)).map(({ path }) => path),
    copies.sort(),
  )
  assert.deepEqual(await changesIn(nodes, top, { most: 7 }), (await allChanges(nodes, top)).slice(0, 7))
}

test('after every step, directories and queries match the results computed from all rows', async () => {
  const property = fc.property(histories, async ({ fillers, steps }) => {
    const nodes = nodesOver()
    const states = await start(nodes, fillers)
    for (const [index, step] of steps.entries()) {
      const state = await afterStep(release, nodes, states, step, index + 1)
      await assertDescribed(nodes, state.top, state.form)
      await assertQueries(nodes, states[step.at]!, state)
      states[step.at] = state
    }
  })
  await fc.assert(property, { numRuns, seed: 1 })
})

test('machines converge on one root whenever each of them upgrades, and an upgrade changes no file', async () => {
  const property = fc.property(histories, async ({ fillers, steps }) => {
    const deps = { nodes: nodesOver() }
    const states = await start(deps.nodes, fillers)
    for (const [index, step] of steps.entries())
      states[step.at] = await afterStep(release, deps.nodes, states, step, index + 1)
    const [a, b, c] = states as [State, State, State]
    const join = async (...all: State[]) => {
      let joined = all[0]!
      for (const other of all.slice(1)) joined = await joinStates(deps, joined, other)
      return joined
    }
    const joined = await join(a, b, c)
    assert.equal(joined.form, Math.max(a.form, b.form, c.form))
    assert.equal(cidOf(await join(c, b, a)), cidOf(joined))
    assert.equal(cidOf(await join(b, await join(c, a))), cidOf(joined))
    const upgraded = await upgradeState(deps, joined)
    assert.deepEqual(await Array.fromAsync(wantedBetween(deps.nodes, joined.top, upgraded.top)), [])
    assert.equal(cidOf(await join(await upgradeState(deps, a), b, c)), cidOf(upgraded))
    assert.equal(cidOf(await join(c, a, await upgradeState(deps, b))), cidOf(upgraded))
    assert.equal(cidOf(await join(emptyState, upgraded)), cidOf(upgraded))
  })
  await fc.assert(property, { numRuns: 2 * numRuns, seed: 2 })
})

test('a change of several batches equals one of a single batch, and flushes its blocks on the way', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  const edits = fillerEdits(2.5 * mapLimits.batchRows)
  await anna.edit(edits)
  await ben.edit(edits.slice(0, 100).map((edit) => ({ ...edit, now: fileOf('other') })))
  await anna.hear(ben)
  let flushes = 0
  blocks.flush = async () => void flushes++
  const nodes = nodesOver(blocks)
  const state = await joinStates({ nodes }, await upgradeState({ nodes }, ben.state), anna.state)
  const update = new DirectoryUpdate({ nodes, form: 2 }, undefined)
  for (const [name, row] of await nodes.rows(anna.state.top!.names)) update.set(name, undefined, row)
  assert.deepEqual(state.top, await update.finish())
  await assertDescribed(nodes, state.top, 2)
  assert.ok(flushes > 0)
  assert.equal((await copiesIn(nodes, state.top, 30)).length, 30)
  await anna.write('last', 'last')
  assert.deepEqual(await Array.fromAsync(changedSince(nodes, anna.state.top, 1), ({ path }) => path), ['last'])
})

test('a lost block of a UnixFS directory is rebuilt, not fetched', async () => {
  const machine = new Machine('m')
  await machine.edit(fillerEdits(100))
  const blocks = machine.deps.writer
  const nodes = new Nodes({ reader: blocks, local: new MemoryBlocks(), writer: blocks })
  const edits = [{ path: 'new', before: undefined, now: fileOf('new') }]
  const { state } = await editState({ nodes }, machine.state, edits, { writer: 'm~1', nowMs: 2 })
  assert.ok(!blocks.asked.some((cid) => cid.equals(machine.state.top!.unixfsRoot)))
  await assertDescribed(nodes, state.top, 1)
})

test('in form 2, purging again and again leaves one marker per writer, and absent machines bring nothing back', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  for (let round = 0; round < 20; round++) {
    if (round === 5) anna.state = await upgradeState(anna.deps, anna.state)
    await anna.write('a', `secret ${round}`)
    if (round === 1) await ben.hear(anna)
    await anna.purge('a')
  }
  await ben.hear(anna)
  assert.deepEqual(await ben.versions(), [])
  const row = await nodesOver(blocks).row(ben.state.top!.names, 'a')
  assert.deepEqual(row!.purged, [{ writer: 'anna~1', count: 19, andEarlier: true }])
  await anna.write('a', 'later')
  assert.deepEqual(await anna.versions(), ['secret 19'])
})

const entry = (count: number) => ({ dot: { writer: 'm', count }, item: fileOf(`${count}`), atMs: 1, isCopy: false })

test('a purge does not cover an earlier write that is still live', () => {
  const ended = (count: number) => ({ ...entry(count), untilMs: 2, by: undefined })
  const vector = new Map([['m', 3]])
  const purged = purge({ ...emptyRow, live: [entry(2)], past: [ended(3), ended(1)] }, 2)
  const joined = joinRows({ row: purged, vector }, { row: { ...emptyRow, past: [1, 2, 3].map(ended) }, vector })
  assert.deepEqual(joined.past, [ended(2)])
})

test('the extension of a file survives joins, conflicts, becoming a version and restoring', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  const extension = Uint8Array.of(1, 2, 3)
  anna.state = await upgradeState(anna.deps, anna.state)
  await anna.edit([{ path: 'a', before: undefined, now: { ...fileOf('one'), extension } as never }])
  await ben.write('a', 'two')
  await ben.hear(anna)
  await ben.write('a', 'three')
  await ben.writeOut()
  const [copy] = (await copiesIn(ben.deps.nodes, ben.state.top, 1)).map(({ path }) => path)
  await ben.remove(copy!)
  await ben.restore(copy!, ben.nowMs - 1)
  const row = await nodesOver(blocks).row(ben.state.top!.names, copy!)
  const kept = [...row!.live, ...row!.past].map(({ item }) => [...item.extension!])
  assert.deepEqual(kept, Array(2).fill([...extension]))
})

test('rows that differ only in what form 2 adds are different, and an oversized extension is refused', () => {
  const withExtension = (extension: Uint8Array): Row =>
    addEntry(emptyRow, { ...entry(1), item: { ...entry(1).item, extension } })
  assert.ok(isSameRow(withExtension(Uint8Array.of(1)), withExtension(Uint8Array.of(1))))
  assert.ok(!isSameRow(withExtension(Uint8Array.of(1)), withExtension(Uint8Array.of(2))))
  assert.ok(!isSameRow(withExtension(new Uint8Array()), addEntry(emptyRow, entry(1))))
  const { dot } = entry(1)
  assert.ok(!isSameRow({ ...emptyRow, purged: [dot] }, { ...emptyRow, purged: [{ ...dot, andEarlier: true }] }))
  const extension = new Uint8Array(mapLimits.extensionBytesMax + 1)
  assert.throws(() => rowBytes.encode(['a', withExtension(extension)]), { code: 'FOLDER_INVALID' })
  const packed = decode(rowBytes.encode(['a', withExtension(extension.subarray(1))]))
  packed[1][0][0][1][6] = extension
  const large = encode(packed)
  assert.throws(() => rowBytes.decode(large), { code: 'FOLDER_INVALID' })
})

test('a state of a later form is refused', () => {
  assert.throws(() => decodeState(encode([5, [], 0, null])), /update potluck/)
  assert.throws(() => encodeState({ ...emptyState, form: 5 as never }), { code: 'FOLDER_INVALID' })
})

test('directories that a disk does not enter are listed without their contents', async () => {
  const machine = new Machine('m')
  for (const path of ['a/b/c', 'a/d/e']) await machine.write(path, path)
  const paths = (before?: Directory, now?: Directory) =>
    Array.fromAsync(
      wantedBetween(machine.deps.nodes, before, now, (path) => path !== 'a/b'),
      ({ path }) => path,
    )
  assert.deepEqual(await paths(undefined, machine.state.top), ['a', 'a/b', 'a/d', 'a/d/e'])
  assert.deepEqual(await paths(machine.state.top, undefined), ['a/b', 'a/d/e', 'a/d', 'a'])
})

test('a put replaces what is shown, the given tag, or nothing', async () => {
  const machine = new Machine('m')
  await machine.write('a', 'first')
  const copiesAfter = async (before: string | null | undefined, copyOfMs?: number) => {
    const puts = [{ names: ['a'], item: fileOf('second'), before, copyOfMs }]
    return (await putState(machine.deps, machine.state, puts, { writer: 'other~1', nowMs: 5 })).top!.copies
  }
  const { tag } = machine.disk.get('a')!
  assert.deepEqual([await copiesAfter(undefined), await copiesAfter(tag), await copiesAfter(null)], [0, 0, 1])
  assert.equal(await copiesAfter(tag, 3), 1)
})

test('a version that a slow clock ended before the expiry cutoff does not prevent convergence', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  anna.state = await forgetVersions(anna.deps, anna.state, 1_000)
  await anna.write('a', 'brief')
  await anna.remove('a')
  await ben.hear(anna)
  await anna.write('b', 'later')
  await anna.hear(ben)
  assert.deepEqual(await anna.versions(), [])
  await ben.hear(anna)
  assert.equal(cidOf(anna.state), cidOf(ben.state))
})

test('states with equal vectors converge although a restored home used a dot twice', async () => {
  const blocks = new MemoryBlocks()
  const [anna, restored] = [new Machine('anna', blocks), new Machine('anna', blocks)]
  await anna.write('a', 'one')
  await restored.write('b', 'two')
  const joined = await joinStates(anna.deps, anna.state, restored.state)
  assert.equal(cidOf(joined), cidOf(await joinStates(anna.deps, restored.state, anna.state)))
})
