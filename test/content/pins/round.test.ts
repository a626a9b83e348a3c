// A coordinator's round takes time, in which users unpin and members release copies. Earlier decisions and answers must
// not overwrite that. Members that were full are retried one after the other, not one per round.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { Coordinator, type CoordinatorDeps } from '../../../src/content/pins/coordinator/coordinator.ts'
import { execute, type RoundDeps } from '../../../src/content/pins/coordinator/round.ts'
import { noteAnswer, track } from '../../../src/content/pins/coordinator/tracked-pin.ts'
import { pinTimes } from '../../../src/content/pins/limits.ts'
import { decodePin, encodePin, type Pin, pinKey } from '../../../src/content/pins/pin.ts'
import { ringOf, viewOf } from '../../../src/content/placement/ring.ts'
import { partitionOf } from '../../../src/core/keyspace.ts'
import type { Member } from '../../../src/core/member.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { times } from '../../../src/core/times.ts'
import { dagOf } from '../../network/exchange/dags.ts'
import { VirtualClock } from '../../twins/clock.ts'

const copyLog = { around: (_events, change) => change() }

test('a decision is not written over a record that has changed since', async () => {
  const cid = dagOf({ leaves: 1 }).root.toString()
  const pin: Pin = { cid, sizeBytes: 1, pinRequests: [], ended: [], holders: [] }
  const driven = track('pin/one', { pin, context: 'before', isSplit: false })
  const other = track('pin/other', { pin, context: 'same', isSplit: false })
  const puts: string[] = []
  const peer = 'p' as PeerId
  const deps = {
    peers: {
      ask: async () => {
        driven.context = 'after'
        return { progress: [{ state: 'held', doneBytes: 1 }] }
      },
    },
    records: {
      put: async (key: string, _value: Uint8Array, { context }: { context: string }) => puts.push(`${key} ${context}`),
    },
    clock: systemClock,
    log: silentLog,
    copyLog,
  } as unknown as RoundDeps
  const request = { key: driven.key, pin: new Uint8Array(), others: 0, from: [], again: false }
  const round = new Map([
    [driven, { ask: new Map([[peer, request]]), write: pin }],
    [other, { write: pin }],
  ])
  await execute(deps, round, new AbortController().signal)
  assert.deepEqual(puts, ['pin/other same'])
})

for (const [answered, reported] of [
  ['held', 'fetching'],
  ['full', 'fetching'],
  ['full', 'held'],
])
  test(`the answer '${answered}' does not undo the report '${reported}' that has overtaken it`, async () => {
    const pin = { cid: dagOf({ leaves: 1 }).root.toString(), sizeBytes: 1, pinRequests: [], ended: [], holders: [] }
    const driven = track('pin/one', { pin, context: 'same', isSplit: false })
    const ask = async () => {
      noteAnswer(driven, 'p', { state: reported, doneBytes: 0 }, 0)
      return { progress: [{ state: answered, doneBytes: 1 }] }
    }
    const request = { key: driven.key, pin: new Uint8Array(), others: 0, from: [], again: false }
    const round = new Map([[driven, { ask: new Map([['p', request]]) }]])
    await execute({ peers: { ask }, clock: systemClock, log: silentLog }, round, new AbortController().signal)
    assert.equal(driven.answers.get('p').state, 'fetching')
  })

test('if a retried member is still full, the pin is checked again to try the next member', async () => {
  const cid = dagOf({ leaves: 1 }).root.toString()
  const pin: Pin = { cid, sizeBytes: 1, pinRequests: [], ended: [], holders: [] }
  const driven = track('pin/one', { pin, context: 'same', isSplit: false })
  const peer = 'p' as PeerId
  const clock = new VirtualClock()
  const answers = ['full', 'full', 'full']
  const deps = {
    peers: { ask: async () => ({ progress: [{ state: answers.pop(), doneBytes: 0, why: 'no room' }] }) },
    clock,
    log: silentLog,
    copyLog,
  } as unknown as RoundDeps
  const seen: string[][] = []
  const request = { key: driven.key, pin: new Uint8Array(), others: 0, from: [], again: false }
  for (const afterMs of [0, pinTimes.holderRetryMs, 1_000]) {
    await clock.advance(afterMs)
    const round = new Map([[driven, { ask: new Map([[peer, request]]) }]])
    const { changed, refused } = await execute(deps, round, new AbortController().signal)
    seen.push([...changed, ...refused])
    if (refused.size > 0) assert.equal(afterMs, pinTimes.holderRetryMs)
  }
  assert.deepEqual(seen, [[driven.key], [driven.key], []])
})

test('a released member is recorded as a holder only after it attests the copy again', async () => {
  const peers = ['A', 'B'] as PeerId[]
  const asked: PeerId[] = []
  const answer = (peer: PeerId) => {
    asked.push(peer)
    return 'held'
  }
  const { coordinator, key, named } = driverOf({ zones: { A: '', B: '' }, clock: systemClock, answer })
  const { signal } = new AbortController()
  const step = async () => {
    coordinator.recheck(key)
    await coordinator.step(signal)
  }
  await step()
  const driven = coordinator.get(key)!
  driven.released = new Set(peers)
  for (const peer of peers) driven.answers.set(peer, { ...driven.answers.get(peer)!, atMs: Number.NEGATIVE_INFINITY })
  named.length = 0
  asked.length = 0
  await step()
  assert.deepEqual([asked.sort(), named], [peers, []])
  await step()
  assert.deepEqual(named, [peers])
})

test('a pin whose record goes to others while nobody answers about it is forgotten', async () => {
  const answer = () => {
    coordinator.follow({ key, siblings: [], context: 'none' })
    throw new Error('no answer')
  }
  const { coordinator, key } = driverOf({ zones: { A: '', B: '' }, clock: systemClock, answer })
  await coordinator.step(new AbortController().signal)
  assert.equal(coordinator.get(key), undefined)
  assert.equal(coordinator.status(), 'every pin that it manages has its copies')
})

test('the one member that has room again is found, however many before it have none', async () => {
  const shed = [...'CDEFGHJKMNPQRSTUVWXYZ'] as PeerId[]
  const zones = { A: 'house', B: 'house', ...Object.fromEntries(shed.map((peer) => [peer, 'shed'])) }
  const clock = new VirtualClock()
  let roomAt: PeerId | undefined
  const answer = (peer: PeerId) => (peer === roomAt || !shed.includes(peer) ? 'held' : 'full')
  const { coordinator, walk, named } = driverOf({ zones, clock, answer, isFollowed: true })
  const { signal } = new AbortController()
  const runUntil = async (endMs: number) => {
    while (clock.monotonicMs() < endMs) {
      const result = await coordinator.step(signal)
      if (result.next === 'later') await clock.advance(result.delayMs)
    }
  }
  await runUntil(pinTimes.unsettledMostMs)
  assert.deepEqual(named.at(-1), ['A', 'B'])
  roomAt = walk.findLast((peer) => shed.includes(peer))
  await runUntil(3 * times.pinsConfirmedMs)
  assert.ok(roomAt && named.at(-1)?.includes(roomAt))
})

interface DriverOptions {
  /** Of every member. */
  zones: Record<string, string>
  clock: Clock
  /** What a member says when it is asked to hold. */
  answer: (peer: PeerId) => string
  /** Whether what is written is heard of, as it should be. */
  isFollowed?: boolean
}

/** A driver that sees everybody, and has one pin, of two copies. */
function driverOf({ zones, clock, answer, isFollowed = false }: DriverOptions) {
  const { root } = dagOf({ leaves: 1 })
  const key = pinKey(root)
  const members = Object.entries(zones).map(
    ([peer, zone]) => ({ peer, incarnation: 1, state: 'joined', zone, capacity: 1e9 }) as Member,
  )
  const view = viewOf(members)
  const walk = ringOf(view).owners(partitionOf(key), members.length)
  const membership = {
    self: walk[0],
    members: () => members,
    member: (peer: PeerId) => members.find((member) => member.peer === peer),
    view: () => view,
  }
  const yes = () => true
  const no = () => false
  const presence = {
    update() {},
    seesMajority: true,
    votes: {},
    seesPeer: yes,
    isHere: yes,
    isGone: no,
    hasLeft: no,
    isAwayForLong: no,
    isUnresponsive: no,
    noteAsked() {},
  }
  const named: (readonly PeerId[])[] = []
  const put = async (_key: string, value: Uint8Array) => {
    named.push(decodePin(value).holders)
    if (isFollowed) follow(value)
  }
  const parts = {
    membership,
    presence,
    peers: { ask: async (peer: PeerId) => ({ progress: [{ state: answer(peer), doneBytes: 1, why: 'a reason' }] }) },
    records: { put },
    clock,
    time: { hasReading: true, nowMs: () => 0 },
    passed: { expiredBeforeMs: (periodMs) => -periodMs },
    log: silentLog,
    copyLog,
  }
  const coordinator = new Coordinator(parts as unknown as CoordinatorDeps, { copies: 3 })
  const pinRequest = { id: 'w', by: 'A' as PeerId, copies: 2, expiresMs: undefined, offload: false }
  const pin: Pin = { cid: root.toString(), sizeBytes: 1, pinRequests: [pinRequest], ended: [], holders: [] }
  const follow = (value: Uint8Array) =>
    coordinator.follow({ key, siblings: [{ value }], context: String(named.length) })
  follow(encodePin(pin))
  return { coordinator, key, walk, named }
}
