// Compares the safety model with a brute-force enumeration of all losses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { silentLog } from '../../../../src/base/log.ts'
import { Groups } from '../../../../src/content/pins/groups/group-access.ts'
import { RecentCopies } from '../../../../src/content/pins/groups/recent-copies.ts'
import { byHolders, byOtherHolders, isJustified } from '../../../../src/content/pins/safety/deletion.ts'
import { holdersOf, summarize, withoutCopies, withRecentCopies } from '../../../../src/content/pins/verdict.ts'
import { Block, codecs } from '../../../../src/core/block.ts'
import { exposureOfCopies, levels } from '../../../../src/peer/health/risk/exposure.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const zones = { A: 'home', B: 'home', C: 'office', D: 'office', E: 'friend' }
const machines = Object.keys(zones)
const zoneOf = (peer) => zones[peer]

function stateOf(places, copies = 3) {
  const holders = Object.entries(places).map(([peer, state]) => ({
    peer,
    state,
    doneBytes: 0,
    ...(state === 'full' && { why: 'no room' }),
  }))
  const absent = holders.flatMap(({ peer, state }) => (state === 'away' ? [peer] : []))
  const pin = { pinRequests: [{ id: 'w', by: 'A', copies }], group: { blocks: 1, placement: {} } }
  return { key: 'group/set/0', pin, report: { holders, absent, possible: machines.length } }
}

const place = fc.constantFrom('held', 'held', 'held', 'away', 'fetching', 'failing', 'full')
const group = fc.dictionary(fc.constantFrom(...machines), place, { minKeys: 3 }).map((places) => stateOf(places))
const groups = fc.array(group, { minLength: 1, maxLength: 3 })
const subsets = (all) => all.reduce((sets, one) => sets.flatMap((set) => [set, [...set, one]]), [[]])

/** One less than the fewest domains whose loss leaves some part without a copy. */
function tolerated(parts, domainOf) {
  const isFatal = (lost) => parts.some((part) => part.every((peer) => lost.includes(domainOf(peer))))
  const fatal = subsets([...new Set(machines.map(domainOf))]).filter(isFatal)
  return Math.min(...fatal.map(({ length }) => length)) - 1
}

test('the verdict names exactly the losses that every part survives', async () => {
  const expected = (parts) => {
    const count = tolerated(parts, String)
    return { machines: count, disks: count, zones: tolerated(parts, zoneOf) }
  }
  await fc.assert(
    fc.property(groups, (states) => {
      const now = expected(states.map(holdersOf))
      const withAway = expected(states.map((state) => [...holdersOf(state), ...state.report.absent]))
      const { tolerates, copies, state } = summarize(states, 3, zoneOf)
      assert.deepEqual(tolerates, now.machines < 0 ? undefined : { now, withAway })
      assert.equal(copies, now.machines + 1)
      assert.equal(state === 'safe', now.machines >= 2)
    }),
  )
})

test('risk and status agree on whether one machine may be lost', async () => {
  await fc.assert(
    fc.property(group, (state) => {
      const evidence = { holders: state.report.holders, isBehind: false, keepers: [], involved: machines }
      const survives = (target) =>
        exposureOfCopies(evidence, { targets: new Set([target]), silent: new Set() }).level === levels.proven
      assert.equal(machines.every(survives), summarize([state], 3).tolerates?.now.machines >= 1)
    }),
  )
})

test('only copies that are proven, and whose machines answer, justify a deletion', async () => {
  await fc.assert(
    fc.property(group, fc.subarray(machines), fc.boolean(), (state, answering, isHolder) => {
      const left = holdersOf(state).filter((peer) => answering.includes(peer))
      assert.equal(isJustified(byHolders(state), new Set(answering)), left.length >= 3)
      const others = left.filter((peer) => peer !== 'A').length
      assert.equal(isJustified(byOtherHolders(state, 'A', isHolder), new Set(answering)), others >= (isHolder ? 2 : 3))
    }),
  )
  assert.equal(isJustified(byHolders({ key: 'untracked' }), new Set(machines)), false)
})

/** Nobody has been declared dead. */
function groupsAmong(answers) {
  const asked = []
  const ask = async (peer) => {
    asked.push(peer)
    if (!answers[peer]) throw new Error('no answer')
    return { isDamaged: answers[peer] === 'damaged' }
  }
  return {
    asked,
    groups: new Groups({
      log: silentLog,
      membership: {},
      presence: { seesPeer: () => true },
      peers: { ask },
      clock: new VirtualClock(),
    }),
  }
}

test('before a deletion each machine is asked once, and silent or damaged ones do not count', async () => {
  const { groups, asked } = groupsAmong({ A: 'well', B: 'well', C: 'damaged' })
  const cases = ['AB', 'AC', 'AD', 'ABD', 'E'].map((provers) => ({ provers: [...provers], needed: 2 }))
  assert.deepEqual(await groups.withConfirmedCopies(cases), [cases[0], cases[3]])
  assert.deepEqual(asked.sort(), [...'ABCD'])
  assert.equal(await groups.areJustified([]), false)
})

test('recent copies count while a group is being proven, unless its coordinator contradicts them', () => {
  const said = (places) => {
    const states = [stateOf(places)]
    const { state, copies } = withRecentCopies(withoutCopies(summarize(states, 3)), states, [['A', 'B']])
    return `${state} ${copies}`
  }
  assert.equal(said({ A: 'fetching', B: 'fetching', C: 'fetching' }), 'copying 2')
  assert.equal(said({ A: 'held', B: 'held', C: 'held' }), 'copying 2')
  assert.equal(said({ A: 'fetching', B: 'failing', C: 'fetching' }), 'copying 1')
  assert.equal(said({ A: 'held', B: 'full', C: 'full' }), 'waiting 1')
  assert.match(said({}), / 2$/, 'a new group has no holders yet')
})

test('a late proof of the state before a commit does not replace the copies of the commit', () => {
  const recent = new RecentCopies({ monotonicMs: () => 0 })
  const [before, after] = ['before', 'after'].map((text) => Block.of(codecs.raw, Buffer.from(text)).cid)
  recent.note(after, [['A', 'B']])
  recent.note(before, [['A', 'B', 'C']])
  assert.deepEqual([recent.of(before), recent.of(after)], [[['A', 'B', 'C']], [['A', 'B']]])
})

test('the only member needs no report to know what would be lost with it', () => {
  const evidence = { holders: undefined, isBehind: false, keepers: [], involved: [] }
  const exposure = exposureOfCopies(evidence, { targets: new Set(['A']), silent: new Set(), offline: [] })
  assert.deepEqual(exposure, { level: levels.loss, obstacles: [] })
})

test('while all other members are offline, a report that lags does not mean that copies are being made', () => {
  const evidence = { holders: undefined, isBehind: true, keepers: [], involved: [] }
  const exposure = exposureOfCopies(evidence, { targets: new Set(['A']), silent: new Set(), offline: ['B'] })
  assert.deepEqual(exposure, { level: levels.unknown, obstacles: [{ reason: 'offline', peerId: 'B' }] })
})
