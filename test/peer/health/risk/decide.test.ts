// The decisions of the risk report, against a model in which it is known who really has a copy.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import {
  conclude,
  exposureOfRecord,
  RiskTally,
  repeats,
  riskFinding,
  untracked,
} from '../../../../src/peer/health/risk/decide.ts'
import { exposureOfCopies, levelOfWrite, levels, worstOf } from '../../../../src/peer/health/risk/exposure.ts'
import { riskLimits } from '../../../../src/peer/health/risk/limits.ts'

const seeded = { seed: 1, numRuns: 3_000 }
const target = 'm0'

/** `luck` decides whether a machine has a copy where its reported state leaves that open. */
const machines = fc
  .array(
    fc.record({
      state: fc.constantFrom('held', 'fetching', 'asked', 'away', 'failing', 'full', undefined),
      isSilent: fc.boolean(),
      isKeeper: fc.boolean(),
      luck: fc.boolean(),
    }),
    { minLength: 1, maxLength: 4 },
  )
  .map((all) =>
    all.map((one, at) => {
      const isOpen = one.isKeeper || (one.state !== undefined && one.state !== 'full')
      const isCertain = one.state === 'held' && !one.isSilent
      return { ...one, peer: `m${at}`, isOpen, hasCopy: isCertain || (isOpen && one.luck) }
    }),
  )

function exposureIn(all, { isReported = true } = {}) {
  const peers = (holds) => all.filter(holds).map(({ peer }) => peer)
  const holders = isReported ? all.filter(({ state }) => state !== undefined) : undefined
  const evidence = { holders, isBehind: false, keepers: peers(({ isKeeper }) => isKeeper), involved: [] }
  return exposureOfCopies(evidence, { targets: new Set([target]), silent: new Set(peers(({ isSilent }) => isSilent)) })
}

test('"proven" means that losing the machine loses nothing, and "loss" that no copy survives', async () => {
  const seen = new Set()
  const holds = fc.property(machines, (all) => {
    const [own, ...others] = all
    const { level, obstacles } = exposureIn(all)
    const survives = others.some(({ hasCopy }) => hasCopy)
    seen.add(level)
    if (level === levels.proven) assert.ok(survives || !own.hasCopy)
    if (level === levels.loss) assert.ok(!survives)
    // Unknown is no way out where the evidence suffices, and it always names a machine.
    if (level === levels.unknown) assert.ok(others.some(({ isOpen }) => isOpen) && obstacles.length > 0)
    if (others.some(({ state, isSilent }) => state === 'held' && !isSilent)) assert.equal(level, levels.proven)
  })
  await fc.assert(holds, seeded)
  assert.equal(seen.size, 3)
})

test('less evidence never makes anything proven', async () => {
  const holds = fc.property(machines, (all) => {
    assert.equal(exposureIn(all, { isReported: false }).level, levels.unknown)
    const silenced = exposureIn(all.map((one) => ({ ...one, isSilent: true })))
    assert.ok(silenced.level >= exposureIn(all).level)
    assert.equal(silenced.level === levels.proven, !all[0].isOpen)
  })
  await fc.assert(holds, seeded)
})

test('a record is proven only by a current copy that another member has sent', async () => {
  const holds = fc.property(machines, (all) => {
    const copies = all.flatMap(({ peer, luck, isSilent }) => (isSilent ? [] : [{ peer, isCurrent: luck }]))
    const silent = new Set(all.flatMap(({ peer, isSilent }) => (isSilent ? [peer] : [])))
    const exposure = exposureOfRecord(copies, { targets: new Set([target]), silent })
    const { level } = exposure
    assert.equal(untracked(exposure).level === levels.proven, level === levels.proven)
    const others = all.slice(1)
    if (level === levels.proven) assert.ok(others.some(({ luck }) => luck))
    if (level === levels.loss) assert.ok(!others.some(({ luck }) => luck))
    if (level === levels.unknown) assert.ok(others.some(({ isSilent }) => isSilent))
  })
  await fc.assert(holds, seeded)
})

test('a late write turns unknown into loss, and changes nothing else', () => {
  const [early, late] = [1, 3].map((atMs) => [0, 1, 2].map((level) => levelOfWrite(level, { atMs, lastSeenMs: 2 })))
  assert.deepEqual([early.join(), late.join()], ['0,1,2', '0,2,2'])
})

test('findings count everything, name a limited number, and the worst gives the verdict', async () => {
  const parts = fc.array(fc.constantFrom(0, 1, 2), { maxLength: 600, size: 'max' })
  const holds = fc.property(fc.oneof(parts, fc.array(fc.constantFrom(0, 1))), fc.boolean(), (all, isSoleAdmin) => {
    const tally = new RiskTally('files')
    const exposures = all.map((level) => ({ level, obstacles: [] }))
    for (const [at, exposure] of exposures.entries()) tally.add(exposure, `file ${at}`, 10)
    const { verdict, findings } = conclude([
      ...(isSoleAdmin ? [riskFinding('soleAdmin', 'access')] : []),
      ...tally.findings,
    ])
    assert.equal(verdict, [isSoleAdmin ? 'access' : 'nothing', 'unknown', 'loss'][worstOf(exposures).level])
    for (const severity of ['loss', 'unknown']) {
      const { length } = all.filter((level) => level === levels[severity])
      const { count = 0, bytes = 0, items = [] } = findings.find((one) => one.severity === severity) ?? {}
      assert.deepEqual([count, bytes, items.length], [length, 10 * length, Math.min(length, riskLimits.itemsMax)])
    }
  })
  await fc.assert(holds, { ...seeded, numRuns: 200 })
})

test('the loss of one folder does not hide that the records of another are in doubt', () => {
  const [records, lost] = [riskFinding('records', 'unknown'), riskFinding('files', 'loss', { folder: 'notes' })]
  const folder = (name: string) => ({ name, private: false, holders: ['nas'], complete: true })
  assert.equal(repeats(records, [lost], [folder('notes')]), true)
  assert.equal(repeats(records, [lost], [folder('notes'), folder('photos')]), false)
})
