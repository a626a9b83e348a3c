// The pure decisions about copies in other houses: where they go, when they stay, and what is said when one is missing.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { planPin } from '../../../../src/content/pins/coordinator/plan.ts'
import { siteCauses, whyOnOneSite } from '../../../../src/content/pins/safety/sites.ts'
import { joinOnOneSite } from '../../../../src/content/pins/verdict.ts'
import { limits } from '../../../../src/core/limits.ts'
import { safetyOf } from '../../../../src/peer/health/findings/verdict.ts'
import { offSiteOf } from '../../../../src/peer/health/off-site.ts'
import { lacksAfter, lacksWith } from '../../../../src/peer/health/problems/content.ts'
import { forOutside } from '../../../../src/peer/health/problems/problem.ts'

const machines = fc.uniqueArray(
  fc.record({
    peer: fc.constantFrom(...'ABCDEFG'),
    zone: fc.constantFrom('home', 'home', 'home', 'Home', 'cabin'),
    kind: fc.constantFrom('open', 'open', 'other', 'storage'),
    sleeps: fc.constantFrom(undefined, undefined, true),
    holds: fc.boolean(),
  }),
  { selector: ({ peer }) => peer, minLength: 2 },
)
const forAll = (holds) =>
  fc.assert(fc.property(machines, fc.integer({ min: 1, max: 4 }), holds), { seed: 41, numRuns: 1000 })
const memberOf = ({ kind, ...rest }) => ({ ...rest, capacity: 1, isStorage: kind === 'storage' || undefined })

/** The holders after each round, until the plan asks for nothing more. */
function roundsOf(all, copies) {
  const walk = all.map(memberOf)
  const preferred = all.filter(({ kind }) => kind === 'open').map(({ peer }) => peer)
  const rounds = [all.filter(({ holds }) => holds).map(({ peer }) => peer)]
  while (rounds.length < 6) {
    const named = rounds.at(-1)
    const standing = (peer) => ({ holds: named.includes(peer), gone: false, left: false, full: false, unfit: false })
    const { toAdd, toRemove } = planPin({ named, copies, walk, preferred, standing, sees: true })
    if (toAdd.length + toRemove.length === 0)
      return rounds.map((peers) => all.filter(({ peer }) => peers.includes(peer)))
    rounds.push([...named.filter((peer) => !toRemove.includes(peer)), ...toAdd])
  }
  assert.fail('the copies keep moving')
}

test('off-site copies are displaced only by each other and by the first copy at home', async () => {
  await forAll((all, copies) => {
    const homes = all.filter(({ kind }) => kind === 'open').map(({ zone }) => zone)
    const elsewhere = (some) =>
      some.filter(({ kind, zone }) => kind === 'storage' || (homes.length > 0 && !homes.includes(zone))).length
    const [first, ...later] = roundsOf(all, copies)
    for (const holders of later) assert.ok(elsewhere(holders) >= Math.min(elsewhere(first), Math.max(1, copies - 1)))
  })
})

test('a storage machine gets a copy even if no zone is set, and so does another machine', async () => {
  await forAll((placed, copies) => {
    const all = placed.map((one) => ({ ...one, zone: 'home' }))
    const kinds = (some) => new Set(some.map(({ kind }) => kind === 'storage')).size
    if (copies > 1) assert.equal(kinds(roundsOf(all, copies).at(-1)), kinds(all))
  })
})

test('an off-site copy needs a proof in a second zone that is named, and not merely spelled differently', async () => {
  const seen = new Set()
  await forAll((all, copies) => {
    const proven = all.filter(({ holds }) => holds)
    const evidence = { copies, allowed: all.map(memberOf), proven: proven.map(memberOf), obstacles: () => () => 'room' }
    const cause = whyOnOneSite(evidence)
    const atHome = proven.some(({ zone, kind }) => zone === 'Home' || (zone === 'home' && kind !== 'storage'))
    assert.equal(cause === undefined, atHome && proven.some(({ zone }) => zone === 'cabin'))
    seen.add(cause)
  })
  assert.deepEqual(seen, new Set([undefined, 'single', 'members', 'room']))
})

test('the findings of all coordinators fit one message, count a folder once, and lose nothing', () => {
  const found = Array.from({ length: 3000 }, (_, at) => ({
    cause: siteCauses[at % siteCauses.length],
    isFolder: at % 3 > 0,
    count: 1,
    set: at % 3 > 0 ? `folder ${at}` : undefined,
  }))
  const joined = joinOnOneSite([...found, { cause: 'failing', isFolder: true, count: 1, set: 'folder 1' }])
  assert.ok(joined.length <= limits.oneSiteListed)
  assert.equal(
    joined.reduce((sum, { count }) => sum + count, 0),
    3000,
  )
  assert.equal(joined.find(({ set }) => set === 'folder 1').cause, 'failing')
})

const nas = { peer: 'N', name: 'nas', zone: 'home', capacity: 1 }
const friend = { peer: 'F', name: 'friend', zone: 'cabin', capacity: 1, isStorage: true }
const factsOf = (onOne, { members = [nas, friend], except = [], waiting = {} } = {}) => ({
  replicas: {},
  waiting: { pins: 0, reasons: [], unreached: [], ...waiting },
  folders: [{ name: 'diary', copies: 3, is: 'safe' }],
  machines: 3,
  offSite: offSiteOf({ members, onOne, silent: [], except }),
})
const diary = (cause) => ({ cause, isFolder: true, count: 1, set: 'x', name: 'diary', isPrivate: true })

test('the verdict follows the cause', () => {
  const verdicts = siteCauses.map((cause) => {
    const { ok, copying, mend } = safetyOf(factsOf([diary(cause)]))
    assert.equal(mend === undefined, ok)
    return `${cause} ${ok ? (copying ? 'not yet' : 'safe') : 'not'}`
  })
  assert.equal(verdicts.join(), 'single safe,copying not yet,away not yet,zones not,members not,room not,failing not')
  assert.equal(safetyOf(factsOf([diary('room')], { except: ['diary'] })).ok, true)
  const pins = factsOf([{ cause: 'members', isFolder: false, count: 2, isPrivate: false }])
  assert.equal(safetyOf(pins).ok, true)
  assert.match(pins.offSite.missing[0].message, /^2 pins have no off-site copy: storage machines keep only private/)
})

test('zones that differ only in case are one, with a warning; one house needs no report', () => {
  const { zones, warnings } = factsOf([], { members: [nas, { ...nas, peer: 'D', zone: 'Home' }] }).offSite
  assert.deepEqual([zones, warnings.map(({ kind, peers }) => [kind, peers])], [['home'], [['case', ['N', 'D']]]])
  assert.equal(factsOf([], { members: [nas, { ...nas, peer: 'D' }] }).offSite, undefined)
})

test('a missing off-site copy is a problem after a day, hides private names in alerts, and ends only on evidence', () => {
  const patience = { allowedMs: () => 0, lostMs: 0 }
  const [lack] = Array(24)
    .fill(3_600_000)
    .reduce(lacksAfter, lacksWith([], factsOf([diary('room')]), patience))
  assert.equal(lack.allowedMs, lack.lastedMs)
  assert.match(lack.problem.what, /diary/)
  assert.doesNotMatch(JSON.stringify(forOutside(lack.problem)), /diary/)
  assert.equal(lacksWith([lack], factsOf([], { waiting: { doubt: 'silence' } }), patience).length, 1)
  assert.deepEqual(lacksWith([lack], factsOf([]), patience), [])
})

test('a pending off-site copy is reported without denying that an earlier state has one', () => {
  for (const cause of ['away', 'copying'])
    assert.match(safetyOf(factsOf([diary(cause)])).message, /diary has no up-to-date off-site copy/)
})
