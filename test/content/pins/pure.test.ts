// The pure decisions about pins: choosing holders, planning, merging siblings, and previewing membership changes. They
// are tested against naive oracles and with malformed input.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { silentLog } from '../../../src/base/log.ts'
import { chooseHolders, isEven } from '../../../src/content/pins/choose.ts'
import { ClusterTime } from '../../../src/content/pins/cluster-time.ts'
import { Coordinator, type CoordinatorDeps } from '../../../src/content/pins/coordinator/coordinator.ts'
import { planPin, type Situation } from '../../../src/content/pins/coordinator/plan.ts'
import { askCoordinators, reportOn } from '../../../src/content/pins/coordinator/reports.ts'
import { noteAnswer, track } from '../../../src/content/pins/coordinator/tracked-pin.ts'
import { pinLimits } from '../../../src/content/pins/limits.ts'
import { answers, type Request, requests } from '../../../src/content/pins/messages.ts'
import type { PinClient } from '../../../src/content/pins/peers.ts'
import {
  copiesOf,
  decodePin,
  encodePin,
  mergePins,
  type Pin,
  pinKey,
  pinOf,
  withoutRequests,
  withRequest,
} from '../../../src/content/pins/pin.ts'
import type { Presence } from '../../../src/content/pins/presence.ts'
import { infoOf } from '../../../src/content/pins/status.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { VirtualClock } from '../../twins/clock.ts'

const peers = [...'ABCDEFGH'] as PeerId[]
const walkArb = fc.uniqueArray(fc.record({ peer: fc.constantFrom(...peers), zone: fc.constantFrom('x', 'y', 'z') }), {
  selector: ({ peer }) => peer,
})

test('holders are spread over zones as evenly as can be, and come in the order of the walk', async () => {
  await fc.assert(
    fc.property(walkArb, fc.integer({ min: 1, max: 8 }), (walk, copies) => {
      const chosen = chooseHolders(walk, copies)
      assert.equal(chosen.length, Math.min(copies, walk.length))
      assert.equal(new Set(chosen).size, chosen.length)
      const count = (zone: string, of: readonly PeerId[]) =>
        walk.filter((one) => one.zone === zone && of.includes(one.peer)).length
      const all = walk.map(({ peer }) => peer)
      for (const zone of ['x', 'y', 'z']) {
        const taken = walk.filter((one) => one.zone === zone && chosen.includes(one.peer))
        const first = walk.filter((one) => one.zone === zone).slice(0, taken.length)
        assert.deepEqual(taken, first, 'of a zone the first')
        // No zone has two more than another that still has somebody.
        for (const other of ['x', 'y', 'z'])
          if (count(other, chosen) < count(other, all))
            assert.ok(count(zone, chosen) <= count(other, chosen) + 1, `${zone} before ${other}`)
      }
    }),
  )
})

test('the holders for fewer copies are a prefix of those for more', async () => {
  await fc.assert(
    fc.property(walkArb, fc.integer({ min: 1, max: 7 }), (walk, copies) => {
      assert.deepEqual(chooseHolders(walk, copies), chooseHolders(walk, copies + 1).slice(0, copies))
    }),
  )
})

test('holders that are spread evenly over the zones are the same whether the walk goes on or not', async () => {
  await fc.assert(
    fc.property(walkArb, fc.integer({ min: 1, max: 8 }), fc.integer({ min: 1, max: 5 }), (walk, length, copies) => {
      const chosen = chooseHolders(walk.slice(0, length), copies)
      const zoneOf = (peer: PeerId) => walk.find((one) => one.peer === peer)!.zone
      const zones = walk.map(({ zone }) => zone)
      if (chosen.length === copies && isEven(chosen.map(zoneOf), zones))
        assert.deepEqual(chosen, chooseHolders(walk, copies))
    }),
    { numRuns: 1_000 },
  )
  assert.ok(isEven(['x', 'y', 'x'], ['x', 'y']))
  assert.ok(!isEven(['x', 'x'], ['x', 'y']))
})

const situationArb: fc.Arbitrary<Situation & { held: Set<PeerId> }> = fc
  .record({
    walk: walkArb,
    named: fc.uniqueArray(fc.constantFrom(...peers)),
    holds: fc.uniqueArray(fc.constantFrom(...peers)),
    gone: fc.uniqueArray(fc.constantFrom(...peers)),
    left: fc.uniqueArray(fc.constantFrom(...peers)),
    unfit: fc.uniqueArray(fc.constantFrom(...peers)),
    full: fc.uniqueArray(fc.constantFrom(...peers)),
    copies: fc.integer({ min: 1, max: 5 }),
    sees: fc.boolean(),
  })
  .map(({ walk, named, holds, gone, left, unfit, full, copies, sees }) => {
    const held = new Set(holds.filter((peer) => !gone.includes(peer) && !full.includes(peer)))
    const standing = (peer: PeerId) => ({
      holds: held.has(peer),
      gone: gone.includes(peer),
      left: gone.includes(peer) && left.includes(peer),
      unfit: unfit.includes(peer) || full.includes(peer),
      full: full.includes(peer),
    })
    return { walk, named, copies, sees, standing, held }
  })

test('a plan never removes a copy before every target has one', async () => {
  await fc.assert(
    fc.property(situationArb, (situation) => {
      const { named, standing, sees, copies, held } = situation
      const { target, toAdd, toRemove, isHeld } = planPin(situation)
      if (!sees) assert.deepEqual([toAdd, toRemove], [[], []])
      for (const peer of toRemove) {
        assert.ok(named.includes(peer) && !target.includes(peer))
        if (!standing(peer).left && !standing(peer).full)
          assert.ok(target.every((other) => held.has(other)) && target.length > 0)
      }
      for (const peer of toAdd) assert.ok(target.includes(peer) && !named.includes(peer))
      for (const peer of target) assert.ok(!standing(peer).gone)
      assert.ok(target.length <= copies)
      assert.equal(isHeld, target.length > 0 && target.every((peer) => held.has(peer)))
    }),
  )
})

test('repeated plans converge on as many copies as possible', async () => {
  await fc.assert(
    fc.property(situationArb, (situation) => {
      const held = new Set(situation.held)
      const standing = (peer: PeerId) => ({ ...situation.standing(peer), holds: held.has(peer) })
      let named = situation.named
      for (let round = 0; round < 10; round++) {
        const { toAdd, toRemove } = planPin({ ...situation, sees: true, named, standing })
        named = [...named.filter((peer) => !toRemove.includes(peer)), ...toAdd]
        for (const peer of toAdd) held.add(peer)
        for (const peer of named) if (!standing(peer).gone && !standing(peer).unfit) held.add(peer)
      }
      const { target, toAdd, toRemove, isHeld } = planPin({ ...situation, sees: true, named, standing })
      const possible = situation.walk.filter(({ peer }) => {
        const { gone, unfit, holds } = standing(peer)
        return !gone && (holds || !unfit)
      })
      assert.equal(target.length, Math.min(situation.copies, possible.length))
      if (target.length > 0) assert.ok(isHeld)
      assert.deepEqual([toAdd, toRemove], [[], []])
    }),
  )
})

const block = Block.of(codecs.raw, Uint8Array.of(1)).cid
const cid = String(block)
const pinArb: fc.Arbitrary<Pin> = fc
  .record({
    pinRequests: fc.uniqueArray(
      fc.record({
        id: fc.constantFrom('a', 'b', 'c', 'd'),
        by: fc.constantFrom(...peers),
        copies: fc.integer({ min: 1, max: 4 }),
        offload: fc.boolean(),
      }),
      { selector: ({ id }) => id },
    ),
    ended: fc.uniqueArray(
      fc.record({ id: fc.constantFrom('a', 'b', 'c', 'd'), atMs: fc.integer({ min: 0, max: 9 }) }),
      {
        selector: ({ id }) => id,
      },
    ),
    holders: fc.uniqueArray(fc.constantFrom(...peers)),
    sizeBytes: fc.integer({ min: 0, max: 9 }),
    label: fc.option(
      fc.record({
        name: fc.option(fc.constantFrom('x', 'y'), { nil: undefined }),
        by: fc.constantFrom(...peers),
        atMs: fc.integer({ min: 0, max: 2 }),
      }),
      { nil: undefined },
    ),
  })
  // An id is of one pin request, which says one thing.
  .map(({ pinRequests, ended, holders, sizeBytes, label }) =>
    mergePins(
      {
        cid,
        sizeBytes,
        holders,
        label: label && { ...label },
        ended: ended.map(({ id, atMs }) => ({ id, by: byOf(id), atMs })),
        pinRequests: pinRequests.map(({ id }) => ({
          id,
          by: byOf(id),
          copies: 2,
          offload: false,
          expiresMs: undefined,
        })),
      },
      { cid, sizeBytes: 0, holders: [], ended: [], pinRequests: [] },
    ),
  )
const byOf = (id: string) => peers['abcd'.indexOf(id)]!

test('values of one record are merged the same in any order and however often, and what ended stays ended', async () => {
  await fc.assert(
    fc.property(pinArb, pinArb, pinArb, (a, b, c) => {
      assert.deepEqual(mergePins(a, b), mergePins(b, a))
      assert.deepEqual(mergePins(mergePins(a, b), c), mergePins(a, mergePins(b, c)))
      assert.deepEqual(mergePins(a, a), a)
      const over = mergePins(
        withoutRequests(a, () => true, 5),
        a,
      )
      assert.deepEqual(over.pinRequests, [])
      assert.equal(copiesOf(over), 0)
    }),
  )
})

test('many concurrent pins of the same content merge into one pin that can be decoded and ended', () => {
  const pinRequests = Array.from({ length: 2 * pinLimits.requestsMax - 2 }, (_, index) => ({
    id: `w${index}`,
    by: 'A' as PeerId,
    copies: 2,
    offload: false,
    expiresMs: undefined,
  }))
  const siblings = pinRequests.map((pinRequest) => ({ value: encodePin(withRequest(undefined, block, 5, pinRequest)) }))
  const pin = pinOf({ key: pinKey(block), siblings })
  assert.equal(pin?.pinRequests.length, pinRequests.length)
  const ended = decodePin(encodePin(withoutRequests(decodePin(encodePin(pin)), () => true, 1)))
  assert.equal(
    pinOf({ key: pinKey(block), siblings: [...siblings, { value: encodePin(ended) }] })?.pinRequests.length,
    0,
  )
})

test('a value is decoded once for all its readers, and is still refused under another key', () => {
  const pinRequest = { id: 'w', by: 'A' as PeerId, copies: 2, offload: false, expiresMs: undefined }
  const value = encodePin(withRequest(undefined, block, 5, pinRequest))
  const read = (key: string) => pinOf({ key, siblings: [{ value }] })

  const pins = new Set([read(pinKey(block)), read(pinKey(block)), read(pinKey(block))])
  assert.deepEqual([...pins], [decodePin(value)])

  const otherBlock = Block.of(codecs.raw, Uint8Array.of(2)).cid
  assert.equal(read(pinKey(otherBlock)), undefined)
})

test('a pin survives encoding and decoding, and malformed bytes are refused', async () => {
  await fc.assert(fc.property(pinArb, (pin) => assert.deepEqual(decodePin(encodePin(pin)), pin)))
  await fc.assert(
    fc.property(fc.uint8Array(), (bytes) => {
      assert.throws(() => decodePin(bytes), { code: 'PIN_INVALID' })
    }),
  )
})

test('messages survive encoding and decoding, and malformed ones are refused cleanly', async () => {
  const pin = encodePin({ cid, sizeBytes: 5, pinRequests: [], ended: [], holders: ['A' as PeerId] })
  const all: Request[] = [
    { kind: 'hold', pins: [{ key: 'pin/x', pin, others: 2, from: ['B' as PeerId], again: true }] },
    { kind: 'release', keys: ['pin/x', 'pin/y'] },
    { kind: 'report', progress: [{ key: 'pin/x', state: 'failing', doneBytes: 7, why: 'no', root: cid }] },
    { kind: 'has', blocks: [block] },
    { kind: 'waiting', except: ['a folder'], away: ['b'], hasSites: true },
    { kind: 'tell', keys: [], isDetailed: true },
    { kind: 'audit', blocks: [block], nonce: Uint8Array.of(1, 2) },
    { kind: 'used' },
  ]
  for (const request of all) assert.deepEqual(requests.decode(requests.encode(request)), request)
  const holder = { peer: 'A' as PeerId, state: 'away' as const, doneBytes: 1, why: undefined }
  const report = {
    pin,
    enough: false,
    holders: [holder],
    bytesPerSecond: 3,
    why: 'so',
    cause: 'away' as const,
    possible: 3,
    copiesWithAway: 2,
    absent: [holder.peer],
  }
  const head = { nowMs: 1, usedBytes: 2 }
  for (const answer of [
    {
      ...head,
      kind: 'progress' as const,
      progress: [{ state: 'held' as const, doneBytes: 1, why: undefined, root: cid }],
    },
    { ...head, kind: 'has' as const, present: Uint8Array.of(1, 0) },
    { ...head, kind: 'told' as const, reports: [undefined, report] },
    { ...head, kind: 'hashes' as const, hashes: [undefined, Uint8Array.of(1)] },
    {
      ...head,
      kind: 'waiting' as const,
      reasons: [{ why: 'no room', pins: 3, cause: 'room', copies: 1, sets: ['f'], down: [] }],
      pins: 4,
      isCopying: true,
      hasSinglePins: true,
      doubt: 'records',
      backlog: {
        shortPins: 1,
        shortSets: ['set'],
        bytesToReceive: 2,
        membersToCompare: 3,
        uncountedPins: 4,
        uncountedSets: ['other'],
      },
      onOneSite: [{ cause: 'room', isFolder: true, count: 1, set: 'f', name: 'photos' }],
    },
    { ...head, kind: 'noted' as const, level: 1, freeBytes: 9, storedBytes: 11, isDamaged: true },
  ])
    assert.deepEqual(answers.decode(answers.encode(answer)), answer)
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(all.length - 1), fc.nat(), (noise, which, at) => {
      const good = requests.encode(all[which]!)
      const bad = Uint8Array.from(good)
      bad.set(noise.subarray(0, good.length), Math.min(at % good.length, Math.max(0, good.length - noise.length)))
      for (const bytes of [noise, bad]) {
        for (const message of [requests, answers]) {
          try {
            message.decode(bytes)
          } catch (error) {
            assert.equal((error as { code?: string }).code, 'PIN_INVALID')
          }
        }
      }
    }),
  )
  const many = Array.from({ length: pinLimits.perMessage + 1 }, (_, index) => `pin/${index}`)
  assert.throws(() => requests.decode(requests.encode({ kind: 'tell', keys: many, isDetailed: true })), {
    code: 'PIN_INVALID',
  })
})

test('a report can be decoded whatever progress a member has claimed', () => {
  const peer = 'B' as PeerId
  const pinRequest = { id: 'w', by: peer, copies: 2, expiresMs: undefined, offload: false }
  const pin: Pin = { cid, sizeBytes: 1_000, pinRequests: [pinRequest], ended: [], holders: [peer] }
  const driven = track('pin/one', { pin, context: '', isSplit: false })
  const why = 'x'.repeat(512)
  noteAnswer(driven, peer, { state: 'fetching', doneBytes: 0, why: undefined }, 1)
  noteAnswer(driven, peer, { state: 'fetching', doneBytes: Number.MAX_SAFE_INTEGER, why }, 1.001)
  assert.deepEqual(
    Array.from(driven.answers.values(), ({ doneBytes, bytesPerSecond }) => [doneBytes, Math.round(bytesPerSecond)]),
    [[1_000, 1e9]],
  )
  const holders = [{ peer, state: 'failing' as const, doneBytes: 1_000, why: `once more: ${why}` }]
  const report = { pin: encodePin(pin), enough: false, holders, bytesPerSecond: 1e300, why: `B: ${why}` }
  const answer = answers.decode(answers.encode({ nowMs: 1, usedBytes: 2, kind: 'told', reports: [report] }))
  assert.ok(answer.kind === 'told' && answer.reports[0]?.why?.startsWith('B: xxx'))
})

test('cluster time is the median of the clocks', () => {
  const clock = new VirtualClock()
  const time = new ClusterTime(clock)
  assert.equal(time.nowMs(), clock.nowMs())
  const dayMs = 24 * 3_600_000
  time.noteReading('B' as PeerId, clock.nowMs() + dayMs)
  assert.equal(time.nowMs(), clock.nowMs(), 'of two the earlier')
  clock.jump(dayMs)
  time.noteReading('B' as PeerId, clock.nowMs() - dayMs)
  time.noteReading('C' as PeerId, clock.nowMs() - dayMs)
  assert.equal(time.nowMs(), clock.nowMs() - dayMs, 'its own clock is the one that is off')
  assert.equal(time.hasReading, true)
  clock.jump(dayMs)
  assert.equal(time.hasReading, false, 'what was heard before it jumped says nothing')
  assert.equal(time.nowMs(), clock.nowMs())
})

test('a coordinator forgets a pin whose record has gone to others', () => {
  const presence = { votes: {}, seesMajority: true }
  const coordinator = new Coordinator({ presence, clock: new VirtualClock() } as CoordinatorDeps, { copies: 3 })
  const key = pinKey(block)
  const value = encodePin({ cid, sizeBytes: 5, pinRequests: [], ended: [], holders: [] })
  coordinator.follow({ key, siblings: [{ value }], context: 'one' })
  assert.equal(coordinator.get(key)?.pin.sizeBytes, 5)
  coordinator.follow({ key, siblings: [], context: 'none' })
  assert.equal(coordinator.get(key), undefined)
  assert.equal(coordinator.status(), 'every pin that it manages has its copies')
})

test('an expiry beyond the range of dates is still shown', () => {
  const pinRequest = { id: 'w', by: 'B' as PeerId, copies: 1, expiresMs: Number.MAX_SAFE_INTEGER, offload: false }
  const pin: Pin = { cid, sizeBytes: 5, pinRequests: [pinRequest], ended: [], holders: [] }
  const info = infoOf({ membership: { member: () => undefined } }, pin, undefined)
  assert.equal(info.expires, '+275760-09-13T00:00:00.000Z')
})

test('reports that did not fit into an answer are requested again', async () => {
  const one = { pin: new Uint8Array(), enough: true, holders: [], bytesPerSecond: 0, why: undefined }
  const keys = ['a', 'b', 'unknown', 'c', 'd', 'e', 'never heard of']
  let calls = 0
  const peersOf = (fits: number) => ({
    ask: async (_peer: PeerId, request: Request) => {
      calls++
      assert.ok(request.kind === 'tell')
      let room = fits
      return { reports: request.keys.map((key) => (key.length === 1 && room-- > 0 ? one : undefined)) }
    },
  })
  const coordinator = { ownersOf: () => ['A'] as PeerId[] } as unknown as Coordinator
  const presence = { seesPeer: () => true } as unknown as Presence
  for (const fits of [2, 9]) {
    const deps = { coordinator, presence, peers: peersOf(fits) as unknown as PinClient, log: silentLog }
    assert.deepEqual([...(await askCoordinators(deps, keys)).keys()], ['a', 'b', 'c', 'd', 'e'])
  }
  assert.ok(calls < 8)
})

test('a report does not claim enough holders while a target is not recorded yet', () => {
  const { cid } = Block.of(codecs.raw, new Uint8Array(1))
  const pinRequest = { id: 'w', by: 'B' as PeerId, copies: 2, expiresMs: undefined, offload: false }
  const pin: Pin = { cid: cid.toString(), sizeBytes: 1, pinRequests: [pinRequest], ended: [], holders: ['B' as PeerId] }
  const driven = track('pin/one', { pin, context: '', isSplit: false })
  const plan = { target: ['A', 'B'] as PeerId[], toRemove: [], isHeld: true }
  const presence = { seesPeer: () => true, isUnresponsive: () => false, counted: {}, votes: {} } as unknown as Presence
  const enough = (toAdd: string[]) => {
    const coordinator = { get: () => driven, coordinates: () => true, plan: () => ({ ...plan, toAdd }), largestRoom: 1 }
    const parts = { coordinator: { ...coordinator, possibleFor: () => 2 } as unknown as Coordinator, presence }
    return reportOn(parts, 'pin/one')?.enough
  }
  assert.equal(enough(['A']), false)
  assert.equal(enough([]), true)
})
