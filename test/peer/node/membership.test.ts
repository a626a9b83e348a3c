// Leaving with content, how much each member holds, and previews: what a member does for its cluster beyond records.
import assert from 'node:assert/strict'
import { beforeEach, test } from 'node:test'
import type { Member } from '../../../src/core/member.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { Progress } from '../../../src/core/progress.ts'
import type { Components } from '../../../src/peer/node/assemble.ts'
import { leaveCluster } from '../../../src/peer/node/leave-cluster.ts'
import { memberInfos } from '../../../src/peer/node/member-infos.ts'
import { previewChange } from '../../../src/peer/operations/preview.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { FakePins } from './fake-pins.ts'

type Cluster = Pick<Components, 'members' | 'records' | 'pins'>

let clock: VirtualClock
let fakePins: FakePins
let told: string[]
beforeEach(() => {
  clock = new VirtualClock()
  fakePins = new FakePins()
  told = []
})

const names = new Map([['12D3KooWabcdef' as PeerId, 'attic-pc']])

const member = (peer: string, more: Partial<Member> = {}) =>
  ({ peer, state: 'joined', liveness: 'alive', zone: 'attic', capacity: 1e9, addresses: [], ...more }) as Member

function cluster(others: Member[], partitions = { left: 0, keys: 0 }): Cluster {
  const all = [member('12D3me'), ...others]
  const joined = all.filter(({ state }) => state === 'joined')
  const members = {
    self: '12D3me',
    members: () => all,
    view: () => ({ epoch: 'e', members: joined }),
    beginLeave: async () => void told.push('begin'),
    finishLeave: async () => void told.push('finish'),
  }
  const records = {
    drained: () => partitions.left === 0,
    status: () => ({ partitionsToHandOver: partitions.left, keys: partitions.keys }),
    local: () => Array.from({ length: partitions.keys }, () => ({ key: 'name/photos' })),
    votes: { stateWithout: () => 'available' },
  }
  const ledger = { state: {}, hasRoles: false, roleOf: () => 'admin', standingOf: () => undefined, admitted: () => [] }
  const takedowns = { ready: async () => {} }
  return { members, records, pins: fakePins, ledger, takedowns, vault: () => undefined } as unknown as Cluster
}

test('leaving waits until others hold the content too, and shows what is left', async () => {
  Object.assign(fakePins, { isDrained: false, toHandOver: 5_000, pinsHeld: 1 })
  const partitions = { left: 10, keys: 1 }
  const progress: Progress[] = []
  const leaving = leaveCluster(cluster([member('12D3b')], partitions), clock, {
    onProgress: (one) => progress.push(one),
  })
  await clock.advance(1)
  assert.deepEqual(progress.at(-1), {
    phase: 'handing off',
    done: 0,
    total: 10,
    unit: 'partitions',
    note: 'and 4.9 KiB of content',
  })
  partitions.left = 0
  fakePins.toHandOver = 2_000
  await clock.advance(1_000)
  const { phase, done, total, unit } = progress.at(-1) ?? {}
  assert.deepEqual({ phase, done, total, unit }, { phase: 'copying', done: 3_000, total: 5_000, unit: 'bytes' })
  assert.deepEqual(told, ['begin'])
  fakePins.isDrained = true
  await clock.until(leaving)
  assert.deepEqual(told, ['begin', 'finish'])
})

test('a sole member without content leaves at once', async () => {
  fakePins.isDrained = false
  await clock.until(leaveCluster(cluster([]), clock, {}))
  assert.deepEqual(told, ['begin', 'finish'])
})

test('a member does not leave while others have lost copies that they had proven', async () => {
  fakePins.proofs = [false, false]
  await clock.until(leaveCluster(cluster([member('12D3b')]), clock, {}))
  assert.deepEqual([fakePins.proofs, told], [[], ['begin', 'finish']])
})

test('a member with content cannot leave unless another can take it over', async () => {
  const full = member('12D3b', { capacity: 0 })
  await leaveCluster(cluster([full]), clock, {})
  fakePins.pinsHeld = 1
  await assert.rejects(leaveCluster(cluster([full]), clock, {}), { code: 'NO_HEIR' })
  await assert.rejects(leaveCluster(cluster([member('12D3b', { liveness: 'dead' })]), clock, {}), { code: 'NO_HEIR' })
  await leaveCluster(cluster([member('12D3b')]), clock, {})
})

test('each member is asked how much it holds, and unresponsive ones delay the list by one second in total', async () => {
  const asked: string[] = []
  fakePins.used = (peer) => {
    asked.push(peer)
    if (peer === '12D3me') return Promise.resolve(7)
    if (peer === '12D3b') return Promise.reject(new Error('no'))
    return new Promise(() => {})
  }
  const others = [
    member('12D3b'),
    member('12D3c'),
    member('12D3d'),
    member('12D3e', { liveness: 'dead' }),
    member('12D3f', { state: 'left' }),
  ]
  const infos = await clock.until(memberInfos(cluster(others), names, { clock }), 1_000)
  assert.deepEqual(
    infos.map(({ used }) => used),
    [7, null, null, null, null, null],
  )
  assert.deepEqual(asked, ['12D3me', '12D3b', '12D3c', '12D3d'], 'whoever is away is not asked')
  assert.equal(clock.pendingTimers, 0)
  await assert.rejects(
    memberInfos(cluster(others), names, { clock, signal: AbortSignal.abort(new Error('enough')) }),
    /enough/,
  )
})

test('a preview accepts a change as the user types it', async () => {
  const components = cluster([member('12D3KooWabcdef')])
  const self = '12D3me' as PeerId
  const figures = { pins: 2, bytes: 300, byPeer: { b: 300 }, short: 1, unreached: [] }
  assert.deepEqual(await previewChange(components, names, 'leave', {}), { change: 'leave', peerId: self, ...figures })
  const forgotten = await previewChange(components, names, 'forget=abcdef', {})
  assert.deepEqual(forgotten, { change: 'forget', peerId: '12D3KooWabcdef', ...figures })
  assert.deepEqual(await previewChange(components, names, 'forget=attic-pc', {}), forgotten)
  const moved = await previewChange(components, names, 'zone=the cellar', {})
  assert.deepEqual(moved, { change: 'zone', peerId: self, zone: 'the cellar', ...figures })
  assert.deepEqual(fakePins.asked, [
    { what: 'preview', kind: 'leave', peer: self },
    { what: 'preview', kind: 'forget', peer: '12D3KooWabcdef' },
    { what: 'preview', kind: 'forget', peer: '12D3KooWabcdef' },
    { what: 'preview', kind: 'zone', peer: self, zone: 'the cellar' },
  ])
  for (const asked of ['', 'stay', 'leave=x', 'forget', 'forget='])
    await assert.rejects(previewChange(components, names, asked, {}), { code: 'REQUEST_INVALID' }, asked)
  for (const asked of ['forget=nobody', 'forget=f'])
    await assert.rejects(previewChange(components, names, asked, {}), { code: 'REF_NOT_FOUND' }, asked)
  for (const asked of ['zone', 'zone=', 'zone=\n', `zone=${'x'.repeat(65)}`])
    await assert.rejects(previewChange(components, names, asked, {}), { code: 'CONFIG_INVALID' }, asked)
})
