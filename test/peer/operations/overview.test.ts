// The overview operations: the activity list, the history of disk usage, search and settings.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import type { Liveness, MemberState } from '../../../src/core/member.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { Change } from '../../../src/folders/map/changes.ts'
import { type Sample, withSample } from '../../../src/peer/health/space-log.ts'
import { mergeConfig, parseSetting } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { inFolder, type Kept, pinAddedEntries } from '../../../src/peer/operations/overview/happenings.ts'
import { MachineLog } from '../../../src/peer/operations/overview/machine-log.ts'
import { wordMatcher } from '../../../src/peer/operations/overview/search.ts'
import { describeSettings } from '../../../src/peer/operations/overview/settings.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const a = '12D3KooWQ1bxr3fV6PiPxhKjKQvjRoLUdZEuHZB2pnXKXDFmbVAk' as PeerId
const b = '12D3KooWCRScMgHgEo3ojm8ovzheydpvTEqsDtq7Vby38cMHrYjt' as PeerId

test('consecutive changes by one machine are one entry, and a pause or another machine begins the next', () => {
  const change = (path: string, atMs: number, machine = 'laptop', what: Change['what'] = 'added'): Change => ({
    ...{ path, atMs, machine, what },
    ...{ cid: undefined, sizeBytes: 1 },
  })
  const t = 1e12
  const changes = [
    change('c', t),
    change('b', t - 1000),
    change('a', t - 2000, 'attic', 'deleted'),
    change('z', t - 3000, 'laptop', 'changed'),
    change('y', t - 3000 - hourMs),
    change('x', t - 3000 - hourMs),
  ]
  const texts = (options?: { isAll: boolean }) => inFolder('photos', changes, options).map(({ text }) => text)
  assert.deepEqual(texts(), [
    'laptop added 2 files in photos',
    "attic deleted 'a' in photos",
    "laptop changed 'z' in photos",
    'laptop added 2 files in photos',
  ])
  assert.equal(texts({ isAll: false }).at(-1), 'laptop added at least 2 files in photos')
})

test('consecutive pins by one machine are one entry, however many', () => {
  const [t, nameOf] = [1e12, (peer: PeerId) => (peer === a ? 'laptop' : 'attic')]
  const kept = (label: string | undefined, atMs: number, by = a): Kept => ({ cid: 'bafy', label, held: 2, by, atMs })
  const all = Array.from({ length: 10_000 }, (_, at) => kept(`letter ${at}`, t - at))
  const told = pinAddedEntries([kept('old', t - hourMs), ...all, kept('film', t + 1, b), kept(undefined, 0)], nameOf)
  assert.deepEqual(
    told.map(({ text }) => text),
    [
      "attic added 'film', kept on 2 machines",
      "laptop added 'letter 0' and 9999 more",
      "laptop added 'old', kept on 2 machines",
      'laptop added content without a name, kept on 2 machines',
    ],
  )
})

test('a machine is away, or back, when two checks in a row agree; the log survives a restart', async () => {
  const [clock, table] = [new VirtualClock(), new MemoryTable()]
  let log = new MachineLog(table, clock)
  const look = (liveness: Liveness, state: MemberState = 'joined') =>
    log.observe([
      { peer: a, state: 'joined', liveness: 'alive' },
      { peer: b, state, liveness },
    ])
  const told = () => log.events.map(({ what }) => what)
  await look('alive')
  await look('dead')
  await look('alive')
  assert.deepEqual(told(), [], 'it was there from the first, and one hiccup is no news')
  await look('dead')
  await look('dead')
  log = new MachineLog(table, clock)
  await look('dead')
  await look('alive')
  await look('alive')
  await look('alive', 'left')
  await look('alive')
  await look('alive')
  assert.deepEqual(told(), ['away', 'back', 'left', 'joined'])
  const { writes } = table
  await look('alive')
  assert.equal(table.writes, writes, 'nothing is written while nothing happens')
})

test('a join is listed at once and only once, even if the machine is offline by the next check', async () => {
  const log = new MachineLog(new MemoryTable(), new VirtualClock())
  const self = { peer: a, state: 'joined', liveness: 'alive' }
  const both = [self, { peer: b, state: 'joined', liveness: 'dead' }]
  const told = () => log.withNewJoins(both).map(({ what }) => what)

  await log.observe([self])
  assert.deepEqual(told(), ['joined'])
  await log.observe(both)
  assert.deepEqual(told(), ['joined'])
})

test('the last sample of each hour is kept for a week, and of each day for a year, in time order', async () => {
  const steps = fc.array(fc.integer({ min: 1, max: 3 * dayMs }), { maxLength: 300 })
  await fc.assert(
    fc.property(steps, (steps) => {
      let [atMs, kept, all] = [1e12, [] as Sample[], [] as Sample[]]
      for (const step of steps) {
        atMs += step
        const now = { atMs, usedBytes: step, freeBytes: 0 }
        all.push(now)
        kept = withSample(kept, now)
      }
      const lasts = (each: number) =>
        all.filter((one, at) => Math.floor(one.atMs / each) !== Math.floor((all[at + 1]?.atMs ?? 1e15) / each))
      const isIn = (one: Sample) => kept.some((other) => other.atMs === one.atMs)
      assert.ok(lasts(hourMs).every((one) => atMs - one.atMs >= 7 * dayMs || isIn(one)))
      assert.ok(lasts(dayMs).every((one) => atMs - one.atMs >= 366 * dayMs || isIn(one)))
      assert.ok(kept.length <= 7 * 24 + 1 + 367)
      assert.deepEqual(
        kept.map((one) => one.atMs),
        kept.map((one) => one.atMs).toSorted((x, y) => x - y),
      )
    }),
    { numRuns: 50 },
  )
})

test('search ignores case and accents, and an empty query finds nothing', () => {
  assert.ok(wordMatcher('cafe 2026')('2026/Café am Meer.JPG'))
  assert.ok(!wordMatcher('cafe 2025')('2026/Café am Meer.JPG'))
  assert.ok(!wordMatcher('  ')('anything'))
})

test('folders and pins appear in the activity list and in search results', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-overview-'))
  after(() => rm(directory, { recursive: true, force: true }))
  await mkdir(join(directory, 'photos/Holiday'), { recursive: true })
  await writeFile(join(directory, 'photos/Holiday/Beach.jpg'), 'sand')
  await writeFile(join(directory, 'beach song.mp3'), 'waves')
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, name: 'laptop' }
  const home = new Home(join(directory, 'home'))
  await using peer = await openPeer({ home, online: true, doing: 'start', flags })
  await peer.add(join(directory, 'beach song.mp3'), {})
  await peer.folders.share(join(directory, 'photos'))
  const search = () => Array.fromAsync(peer.overview.search('BEACH'))
  await peer.wait()
  const [happened, found] = [await Array.fromAsync(peer.overview.activity()), await search()]
  assert.deepEqual(
    found.map(({ kind, name }) => [kind, name]),
    [
      ['file', 'Beach.jpg'],
      ['content', 'beach song.mp3'],
    ],
  )
  const [file, song] = found as [(typeof found)[0], (typeof found)[0]]
  assert.equal(Buffer.concat(await Array.fromAsync(peer.cat(file.ref))).toString(), 'sand')
  assert.equal(Buffer.concat(await Array.fromAsync(peer.cat(song.ref))).toString(), 'waves')
  assert.deepEqual(happened.map(({ text }) => text).sort(), [
    "laptop added 'Holiday/Beach.jpg' in photos",
    "laptop added 'beach song.mp3', kept on 1 machine",
  ])
  const [space] = await Array.fromAsync(peer.overview.space())
  assert.ok(space && space.used >= 0 && space.free !== null)
  const now = (await Array.fromAsync(peer.overview.space())).at(-1)!
  assert.equal(now.available, Math.min(now.free!, 100e9 - now.used))
})

test('each setting can be shown in a form, and its shown value is accepted as input', () => {
  const config = mergeConfig({ zone: 'attic' }, {})
  const all = [...describeSettings(config, { capacity: 5e9 })]
  for (const { key, value, kind, choices } of all) {
    assert.deepEqual(parseSetting(key, value), config[key as keyof typeof config], key)
    assert.ok(kind !== 'choice' || choices?.includes(value), key)
  }
  const capacity = all.find(({ key }) => key === 'capacity')
  assert.deepEqual([capacity?.value, capacity?.next, capacity?.isDefault], ['100GB', '5GB', false])
  assert.equal(all.find(({ key }) => key === 'repair.grace')?.kind, 'time')
})

test('an open peer gives its pins in pages, with the sizes that their roots declare', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-overview-'))
  after(() => rm(directory, { recursive: true, force: true }))
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, network: 'open', bootstrap: [] }
  await using peer = await openPeer({ home: new Home(directory), online: true, doing: 'start', flags })
  const zeros = (size) => Readable.from([Buffer.alloc(size)])
  const large = await peer.add(zeros(3_000_000), { label: 'Large' })
  const small = await Promise.all([1, 2, 3].map((size) => peer.add(zeros(size), {})))

  const first = await peer.overview.content({ most: 2 })
  const second = await peer.overview.content({ most: 2, after: first.next })
  const listed = [...first.pins, ...second.pins].map(({ cid }) => cid)
  assert.deepEqual(listed.sort(), [large, ...small].map(({ cid }) => cid).sort())
  assert.equal(second.next, undefined)

  const [found, ...others] = (await peer.overview.content({ words: `large ${large.cid.slice(-8)}` })).pins
  assert.deepEqual([found.cid, found.public, found.state, others], [large.cid, true, 'held', []])
  assert.equal(Math.floor(found.size / 1000), 3000)
  await assert.rejects(peer.overview.content({ after: 'nonsense' }), { code: 'REQUEST_INVALID' })
})
