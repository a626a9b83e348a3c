// How many copies members keep of a folder beside the machines that have it open.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MeasuredDag } from '../../src/content/files/read/dag.ts'
import { Block, codecs } from '../../src/core/block.ts'
import type { PeerId } from '../../src/core/peer.ts'
import { times } from '../../src/core/times.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import type { LegacyReplicationDeps } from '../../src/folders/replication/legacy.ts'
import { LegacyStatePinner } from '../../src/folders/replication/legacy-pinner.ts'
import { VirtualClock } from '../twins/clock.ts'

const cidOf = (text: string) => Block.of(codecs.raw, Buffer.from(text)).cid
const { signal } = new AbortController()

/** Anna has a folder open, as others may, in a cluster of five; members keep for it what `kept` says. */
function scene(open: { peer: string; root: string }[] = []) {
  const clock = new VirtualClock()
  const settings = { copies: 3, state: 'a state', awayMs: new Map<string, number>(), kept: { held: 1, state: 'held' } }
  const kept = new Map<string, number>()
  const told: number[] = []
  let pinned: string[] = []
  const deps = {
    membership: {
      self: 'anna' as PeerId,
      view: () => ({ members: ['anna', 'ben', 'cleo', 'dora', 'emil'].map((peer) => ({ peer, capacity: 1 })) }),
    },
    records: {
      pinned: async () => pinned,
      setPinned: async (_id: string, now: string[]) => {
        pinned = now
      },
    },
    pins: {
      pin: async (root: ReturnType<typeof cidOf>, { copies, sizeBytes }: { copies: number; sizeBytes: number }) => {
        kept.set(`${root}`, copies)
        told.push(sizeBytes)
      },
      unpin: async (root: ReturnType<typeof cidOf>) => kept.delete(`${root}`),
      status: async (root: ReturnType<typeof cidOf>) => ({ copies: kept.get(`${root}`), ...settings.kept }),
      awayMs: (peer: string) => settings.awayMs.get(peer) ?? 0,
    },
    measure: async (_root: unknown, { earlier }: { earlier?: MeasuredDag }) => (earlier ? earlier.dagBytes + 10 : 100),
    copies: () => settings.copies,
    clock,
  }
  const folder = {
    get state() {
      return { cid: cidOf(settings.state), roots: { isWhole: true }, state: { top: undefined }, nodes: undefined }
    },
    options: { name: 'photos', id: 'photos', mode: 'both', keepMs: 1 },
    get others() {
      return open.map(({ peer, root }) => ({ peer, root: cidOf(root), isWhole: true }))
    },
  }
  const copying = new LegacyStatePinner(folder as never, deps as unknown as LegacyReplicationDeps)
  const step = async () => {
    for (let steps = 0; steps < 2; steps++) await copying.step(signal)
    assert.deepEqual(pinned, [...kept.keys()])
    return [...kept.values()]
  }
  /** The folder changes before each look. */
  const change = async (state: string) => {
    settings.state = state
    await copying.step(signal)
  }
  return { settings, clock, kept, step, change, told }
}

test('members keep enough extra copies of a folder to reach the number that is currently required', async () => {
  const { settings, step } = scene()
  assert.deepEqual(await step(), [2])
  settings.copies = 4
  assert.deepEqual(await step(), [3])
  settings.copies = 1
  assert.deepEqual(await step(), [])
})

test('new content gets its copies while machines with the folder open sleep, and keeps them for some days', async () => {
  const open = ['ben', 'cleo'].map((peer) => ({ peer, root: 'a state' }))
  const { settings, clock, step } = scene(open)
  assert.deepEqual(await step(), [], 'all have it open')
  for (const { peer } of open) settings.awayMs.set(peer, folderLimits.lateMs)
  assert.deepEqual(await step(), [], 'they have what they had')
  settings.state = 'a new state'
  assert.deepEqual(await step(), [2])
  settings.awayMs.clear()
  for (const one of open) one.root = settings.state
  assert.deepEqual(await step(), [2], 'the next night they sleep again')
  await clock.advance(times.folderAwayMs)
  assert.deepEqual(await step(), [])
})

test('a sleeping machine counts as a copy if no member could replace it', async () => {
  const open = ['ben', 'cleo', 'dora', 'emil'].map((peer) => ({ peer, root: 'a state' }))
  const { settings, step } = scene(open)
  for (const { peer } of open) settings.awayMs.set(peer, folderLimits.lateMs)
  settings.state = 'a new state'
  assert.deepEqual(await step(), [])
})

test('only the additions of a later state are measured, until they exceed a threshold', async () => {
  const { settings, clock, step, told } = scene()
  for (const state of ['first', 'second', 'third']) {
    settings.state = state
    await step()
  }
  assert.deepEqual(told, [100, 110, 100])
  await clock.advance(times.folderForgetEveryMs)
  settings.state = 'after versions may have been forgotten'
  await step()
  assert.deepEqual(told.slice(3), [100])
})

test('of several sleeping machines, only as many count as cannot be replaced', async () => {
  const open = ['ben', 'cleo', 'dora'].map((peer) => ({ peer, root: 'a state' }))
  const { settings, step } = scene(open)
  for (const { peer } of open) settings.awayMs.set(peer, folderLimits.lateMs)
  settings.state = 'a new state'
  assert.deepEqual(await step(), [1], 'emil is free')
})

test('members release content that has been purged', async () => {
  const open = ['ben', 'cleo'].map((peer) => ({ peer, root: 'a state' }))
  const { settings, kept, step } = scene(open)
  for (const { peer } of open) settings.awayMs.set(peer, folderLimits.lateMs)
  settings.state = 'with a secret'
  await step()
  settings.awayMs.clear()
  settings.state = 'without it'
  assert.deepEqual(await step(), [2])
  assert.deepEqual([...kept.keys()], [`${cidOf('without it')}`])
})

for (const kept of [
  { held: 1, state: 'held' },
  { held: 0, state: 'copying' },
])
  test(`members keep few states of a folder that changes all the time (${kept.state})`, async () => {
    const { settings, kept: roots, change } = scene()
    settings.kept = kept
    for (let count = 0; count < 100; count++) await change(`${count}`)
    assert.ok(roots.size <= (kept.held > 0 ? 2 : 16), `${roots.size} are kept`)
    assert.ok(roots.has(`${cidOf('99')}`))
    assert.ok(kept.held > 0 || roots.has(`${cidOf('0')}`))
  })
