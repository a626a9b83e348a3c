// Placement and repair where some members sleep: the planner's promises, and who counts for the majority.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { planPin } from '../../../src/content/pins/coordinator/plan.ts'
import { Presence } from '../../../src/content/pins/presence.ts'
import { viewOf } from '../../../src/content/placement/ring.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

const hourMs = 3_600_000
const members = fc.uniqueArray(
  fc.record({
    peer: fc.constantFrom(...'ABCDEF'),
    zone: fc.constantFrom('x', 'x', 'y'),
    sleeps: fc.constantFrom(true, true, undefined),
    isNamed: fc.boolean(),
    is: fc.constantFrom('holds', 'holds', 'empty', 'lags', 'gone', 'unfit'),
  }),
  { selector: ({ peer }) => peer, minLength: 1 },
)

function planOf(walk, copies, more = {}) {
  const standing = (peer) => ({ [walk.find((one) => one.peer === peer).is]: true })
  const named = walk.filter(({ isNamed }) => isNamed).map(({ peer }) => peer)
  return planPin({ named, copies, walk, standing, sees: true, ...more })
}

const check = (holds) =>
  fc.assert(fc.property(members, fc.integer({ min: 1, max: 3 }), holds), { seed: 40, numRuns: 500 })
const isAble = ({ is }) => is !== 'gone' && is !== 'unfit'

test('one copy goes to a member that stays on, and new content to two that are awake', async () => {
  await check((walk, copies) => {
    const { target, toRemove } = planOf(walk, copies)
    const [able, chosen] = [walk.filter(isAble), walk.filter(({ peer }) => target.includes(peer))]
    const count = (some) => Math.min(2, copies, some.filter(({ is }) => is !== 'lags').length)
    assert.equal(
      chosen.some(({ sleeps }) => !sleeps),
      able.some(({ sleeps }) => !sleeps),
    )
    assert.ok(target.length >= Math.min(copies, able.length))
    if (able.every(({ is, isNamed }) => is !== 'lags' || isNamed)) assert.equal(count(chosen), count(able))
    if (chosen.some(({ is }) => is === 'lags')) assert.deepEqual(toRemove, [])
  })
})

test('a sleeper that wakes takes no copy over, unless it adds a zone', () => {
  const nas = { peer: 'N', zone: 'x', isNamed: true, is: 'holds' }
  const other = { ...nas, peer: 'O', sleeps: true }
  const woken = { peer: 'W', zone: 'x', sleeps: true, is: 'empty' }
  assert.deepEqual(planOf([woken, other, nas], 2).target, ['N', 'O'])
  assert.deepEqual(planOf([woken, other, nas], 3).toAdd, ['W'])
  assert.deepEqual(planOf([{ ...woken, zone: 'y' }, other, nas], 2).toAdd, ['W'])
})

test('without the voters, copies are added as with them, and none is removed', async () => {
  await check((walk, copies) => {
    const { toAdd, toRemove } = planOf(walk, copies, { sees: false, mayAdd: true })
    assert.deepEqual({ toAdd, toRemove }, { toAdd: planOf(walk, copies).toAdd, toRemove: [] })
  })
})

test('the NAS holds a folder however many machines open it, and gets it while the friend is off', async () => {
  const nas = { peer: 'N', zone: 'x', is: 'empty' }
  const friends = fc.constantFrom({ zone: 'y', isStorage: true }, { zone: 'x', isStorage: true }, { zone: 'y' })
  const presences = fc.array(fc.constantFrom(true, undefined), { minLength: 2, maxLength: 5 })
  const holds = (friend, sleepers, copies, sees, isFriendFirst) => {
    const open = sleepers.map((sleeps, at) => ({ peer: `L${at}`, zone: 'x', sleeps, isNamed: true, is: 'holds' }))
    const away = { ...friend, peer: 'F', isNamed: true, is: 'holds' }
    const planWith = (own) =>
      planOf([...open, ...(isFriendFirst ? [away, own] : [own, away])], copies, {
        ...{ sees, preferred: open.map(({ peer }) => peer) },
        staysOn: (peer) => peer === 'N' || peer === 'F',
      })
    assert.deepEqual(planWith(nas).toAdd, ['N'])
    assert.deepEqual(planWith({ ...nas, isNamed: true, is: 'holds' }).toRemove, [])
    assert.deepEqual(planWith({ ...nas, is: 'unfit' }).toAdd, [])
  }
  await fc.assert(fc.property(friends, presences, fc.integer({ min: 2, max: 4 }), fc.boolean(), fc.boolean(), holds))
})

test('that costs at most one more copy, and none if a single machine that stays on has the folder open', async () => {
  await check((walk, copies) => {
    const staysOn = (peer) => !walk.find((one) => one.peer === peer).sleeps
    for (const open of [walk.slice(0, 1), walk.slice(0, 3)]) {
      const preferred = open.map(({ peer }) => peer)
      const [before, after] = [{}, { staysOn }].map(
        (more) => planOf(walk, copies, { preferred, ...more }).target.length,
      )
      const isServed = copies === 1 || (open.length === 1 && !open[0].sleeps && isAble(open[0]))
      assert.ok(after <= before + (isServed ? 0 : 1))
    }
  })
})

/** The NAS stays on, and A, B and C sleep. */
function householdAt(self, { sleeps = true } = {}) {
  const clock = new VirtualClock()
  const all = ['A', 'B', 'C', 'NAS'].map((peer) => ({ peer, zone: 'home', capacity: 1, state: 'joined' }))
  const view = viewOf(all.map((one) => ({ ...one, sleeps: sleeps && one.peer !== 'NAS' })))
  const member = (peer) => all.find((one) => one.peer === peer)
  const membership = { self, members: () => all, member, view: () => view, proven: () => true }
  const presence = new Presence({ membership, table: new MemoryTable(), clock }, { graceMs: 12 * hourMs })
  const after = async (ms, ...here) => {
    for (const one of all) one.liveness = here.includes(one.peer) ? 'alive' : 'dead'
    await presence.update()
    await clock.advance(ms)
    await presence.update()
    return presence
  }
  return after
}

test('an absence counts from the departure, however late the next update comes, and after a restart', async () => {
  const [clock, table] = [new VirtualClock(), new MemoryTable()]
  const other = { peer: 'B', zone: 'home', capacity: 1, state: 'joined', liveness: 'dead' }
  const membership = { self: 'A', members: () => [other], member: () => other, view: () => viewOf([other]) }
  const open = () => new Presence({ membership, table, clock }, { graceMs: hourMs })
  const presence = open()
  presence.noteDepartures()
  await clock.advance(5_000)
  await presence.update()
  assert.deepEqual([presence.awayMs('B'), open().awayMs('B')], [5_000, 5_000])
})

test('the NAS alone repairs, and waits 14 days for a sleeper', async () => {
  const after = householdAt('NAS')
  const presence = await after(13 * 24 * hourMs)
  assert.deepEqual([presence.seesMajority, presence.isGone('A')], [true, false])
  assert.equal((await after(25 * hourMs)).isGone('A'), true)
  assert.equal((await householdAt('NAS', { sleeps: false })(hourMs)).seesMajority, false)
})

test('sleepers add copies once the NAS is past its grace, but not alone and not right after they meet', async () => {
  const after = householdAt('A')
  const presence = await after(11 * hourMs, 'B', 'C')
  assert.deepEqual([presence.seesMajority, presence.mayAdd], [false, false])
  assert.equal((await after(2 * hourMs)).mayAdd, false)
  assert.equal((await after(1_000, 'B')).mayAdd, false)
  assert.equal((await after(60_000, 'B')).mayAdd, true)
  assert.equal(presence.seesMajority, false)
})
