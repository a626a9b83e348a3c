// The choice of a pin's holders, case by case. sleepers.test.ts and pure.test.ts check its invariants.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planOnRing, planPin } from '../../../src/content/pins/coordinator/plan.ts'
import { pinLimits } from '../../../src/content/pins/limits.ts'

/**
 * `members` describes each member with words, in placement order. `away` puts it in a second zone, `opens` makes it
 * preferred, and `holds` also makes it a holder in the record.
 */
function situationOf(members: Record<string, string>, copies: number) {
  const peers = Object.keys(members)
  const is = (peer, word) => members[peer].split(' ').includes(word)

  return {
    copies,
    sees: true,
    named: peers.filter((peer) => is(peer, 'holds') || is(peer, 'named')),
    preferred: peers.filter((peer) => is(peer, 'opens')),
    standing: (peer) => Object.fromEntries(members[peer].split(' ').map((word) => [word, true])),
    walk: peers.map((peer) => ({
      peer,
      zone: is(peer, 'away') ? 'away' : 'home',
      sleeps: is(peer, 'sleeps') || undefined,
      isStorage: is(peer, 'storage') || undefined,
    })),
  }
}

const planOf = (members, copies, more = {}) => planPin({ ...situationOf(members, copies), ...more })
const targetOf = (members, copies) => planOf(members, copies).target.join('')
const serverOf = (members, copies = 2) =>
  planOf(members, copies, { staysOn: (peer) => members[peer].includes('always') }).server

function ringPlanOf(members, copies, offloaders = '') {
  const { walk, ...situation } = situationOf(members, copies)
  return planOnRing({ ...situation, candidates: (most) => walk.slice(0, most), offloaders: new Set(offloaders) })
}

test('a surplus holder stays until every target has a confirmed copy', () => {
  assert.deepEqual(planOf({ a: 'holds', b: '', c: 'holds' }, 2), {
    target: ['a', 'b'],
    isHeld: false,
    toAdd: ['b'],
    toRemove: [],
  })
  assert.deepEqual(planOf({ a: 'holds', b: 'holds', c: 'holds' }, 2).toRemove, ['c'])
})

test('a full holder is removed at once, and one that has left only if there is a target', () => {
  assert.deepEqual(planOf({ a: 'named full unfit' }, 1).toRemove, ['a'])
  assert.deepEqual(planOf({ a: '', b: 'named gone left', c: 'named gone' }, 1).toRemove, ['b'])
  assert.deepEqual(planOf({ b: 'named gone left' }, 1), { target: [], isHeld: false, toAdd: [], toRemove: [] })
})

test('a coordinator without a majority adds only preferred members, until the others are past their grace period', () => {
  const members = { a: '', b: 'opens', c: 'named full unfit' }

  assert.deepEqual(planOf(members, 1, { sees: false }), {
    target: ['a', 'b'],
    isHeld: false,
    toAdd: ['b'],
    toRemove: [],
  })
  assert.deepEqual(planOf(members, 1, { sees: false, mayAdd: true }).toAdd, ['a', 'b'])
})

test('an unfit member stays a target only with a confirmed copy, even if it is preferred', () => {
  assert.equal(targetOf({ a: 'unfit holds', b: 'unfit opens', c: 'opens' }, 2), 'ac')
})

test('a sleeper takes a copy over only if it is preferred, or the first holder of its zone or kind', () => {
  assert.equal(targetOf({ a: 'holds', s: 'sleeps', b: 'holds' }, 2), 'ab')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps holds', b: 'holds' }, 2), 'as')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps opens', b: 'holds' }, 2), 'as')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps away', b: 'holds' }, 2), 'as')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps storage', b: 'holds' }, 2), 'as')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps away', b: 'holds away' }, 2), 'ab')
  assert.equal(targetOf({ a: 'holds', s: 'sleeps', b: '' }, 2), 'as', 'a copy is missing')
})

test('while a sleeping target lags, a member that is awake gets a copy, preferably one that is a holder', () => {
  assert.equal(targetOf({ a: 'holds', s: 'named lags', t: 'lags', b: '', c: 'named', d: '' }, 2), 'asc')
  assert.equal(targetOf({ a: 'holds', s: 'named lags', t: 'lags', b: '' }, 2), 'asb')
  assert.equal(targetOf({ a: 'holds', b: 'holds', s: 'named lags', c: '' }, 3), 'abs')
})

test('an off-site copy is replaced by another off-site copy, but not by a further copy at home', () => {
  const offSite = 'storage holds'

  assert.equal(targetOf({ a: 'holds', x: offSite }, 1), 'ax')
  assert.equal(targetOf({ a: 'holds', x: offSite, y: offSite }, 1), 'ax')
  assert.equal(targetOf({ a: 'holds', x: 'storage', y: offSite }, 2), 'ax')
  assert.equal(targetOf({ a: 'holds', x: offSite, y: offSite }, 2), 'ax')
  assert.equal(targetOf({ a: 'holds', x: offSite, b: '', y: offSite, z: offSite }, 3), 'axby')
})

test('a member in another zone counts as off-site only if some machine has the folder open', () => {
  assert.equal(targetOf({ a: 'opens', x: 'away holds' }, 1), 'ax')
  assert.equal(targetOf({ a: '', x: 'away holds' }, 1), 'a')
})

test('a folder with at least two copies keeps one on an always-on machine at home', () => {
  const members = { a: 'opens', b: 'opens', x: 'always away', nas: 'always' }

  assert.equal(serverOf(members), 'nas')
  assert.equal(serverOf(members, 1), undefined)
  assert.equal(serverOf({ ...members, second: 'always holds' }), 'second')
  assert.equal(serverOf({ a: 'opens always', b: 'opens', c: '' }), undefined)
})

test('if only sleepers open a folder, any machine at home that is awake serves it', () => {
  assert.equal(serverOf({ a: 'opens sleeps', x: 'away', b: '' }), 'b')
  assert.equal(serverOf({ a: 'opens sleeps', c: 'opens', b: '' }), undefined)
  assert.equal(serverOf({ a: '', b: '' }), undefined)
})

test('no server is added if one machine that is awake has the folder open, or a server is a target anyway', () => {
  assert.equal(serverOf({ a: 'opens', x: 'away', b: '', nas: 'always' }), undefined)
  assert.equal(serverOf({ nas: 'always', a: 'opens', b: 'opens', second: 'always holds' }), 'nas')
})

test('a coordinator without a majority still adds the server, once', () => {
  const more = { sees: false, staysOn: (peer) => peer === 'nas' }

  assert.deepEqual(planOf({ a: 'opens holds', b: 'opens holds', nas: '' }, 2, more).toAdd, ['nas'])
  assert.deepEqual(planOf({ nas: '', c: '' }, 2, more).toAdd, ['nas'])
})

test('members beyond the first candidates are used only if those lack copies or an even spread', () => {
  const ringWith = (first, last) => {
    const fillers = pinLimits.candidatesFirst - Object.keys(first).length
    const unfit = Array.from({ length: fillers }, (_, at) => [`unfit ${at}`, 'unfit'])
    return { ...first, ...Object.fromEntries(unfit), z: last }
  }

  assert.deepEqual(ringPlanOf(ringWith({ a: '' }, ''), 2).target, ['a', 'z'])
  assert.deepEqual(ringPlanOf(ringWith({ a: '', b: '', x: 'away unfit' }, 'away'), 2).target, ['a', 'z'])
  assert.deepEqual(ringPlanOf(ringWith({ a: '', b: '' }, 'away'), 2).target, ['a', 'b'])
})

test('a member that offloaded a pin holds it only so that the last holder can leave', () => {
  const leaving = 'holds gone'

  assert.deepEqual(ringPlanOf({ o: '', a: 'holds' }, 2, 'o').target, ['a'])
  assert.deepEqual(ringPlanOf({ o: '', a: 'named gone' }, 2, 'o').target, [])
  assert.deepEqual(ringPlanOf({ a: leaving, b: 'named gone', n: 'unfit', o: '', p: '' }, 2, 'nop').target, ['o'])
  assert.deepEqual(ringPlanOf({ a: leaving, o: '', p: 'holds' }, 2, 'op').target, ['p'])
})
