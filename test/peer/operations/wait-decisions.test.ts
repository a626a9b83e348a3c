// The pure decisions of `wait`: when work is done or blocked, and which reasons a status gives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decide, pinReasons, replicationReasons } from '../../../src/peer/health/wait/decide.ts'
import { diskReasons } from '../../../src/peer/health/wait/disk-reasons.ts'
import { patienceMs } from '../../../src/peer/health/wait/limits.ts'
import { reasonText } from '../../../src/peer/health/wait/text.ts'
import { started } from '../../folders/disk/world.ts'

const reason = fc.record({ kind: fc.constantFrom(...Object.keys(patienceMs)), files: fc.integer({ min: 1, max: 2 }) })
const observation = fc.record({
  reasons: fc.array(reason, { maxLength: 2 }),
  repeats: fc.integer({ min: 1, max: 4 }),
  everyMs: fc.constantFrom(0, 1_000, 5_000, 60_000),
})

test('work is done only without reasons, and blocked only when each has stayed unchanged past its time limit', async () => {
  await fc.assert(
    fc.property(fc.array(observation), (observations) => {
      const history = []
      let [firstSeen, nowMs] = [new Map(), 0]
      const hasLasted = ({ kind, files }) => {
        const gap = history.findLastIndex(
          (past) => !past.reasons.some((one) => one.kind === kind && one.files === files),
        )
        return nowMs - history[gap + 1].nowMs >= patienceMs[kind]
      }
      for (const { reasons, repeats, everyMs } of observations)
        for (let round = 0; round < repeats; round++) {
          nowMs += everyMs
          history.push({ reasons, nowMs })
          const worded = reasons.map((one) => ({ ...one, why: `attempt ${history.length}` }))
          const decision = decide(worded, firstSeen, nowMs)
          assert.equal(
            decision.outcome,
            reasons.length === 0 ? 'done' : reasons.every(hasLasted) ? 'blocked' : 'working',
          )
          firstSeen = decision.firstSeen
        }
    }),
  )
})

test('a folder is done with every possible copy, and never without a copy that a member could hold', () => {
  const kindOf = (status, hasHolder = true) => replicationReasons({ wanted: 3, ...status }, { hasHolder })[0]?.kind
  assert.equal(kindOf({ state: 'safe', copies: 2 }), undefined)
  assert.equal(kindOf({ state: 'waiting', cause: 'members', copies: 1 }), undefined)
  assert.equal(kindOf({ state: 'waiting', cause: 'members', copies: 0 }, false), undefined)
  assert.equal(kindOf({ state: 'waiting', cause: 'members', copies: 0 }), 'untracked')
  for (const cause of ['away', 'room', 'failing']) assert.equal(kindOf({ state: 'waiting', cause, copies: 2 }), cause)
  assert.equal(kindOf({ state: 'unknown', copies: 0 }, false), 'untracked')
  assert.equal(kindOf({ state: 'unavailable', copies: 0 }, false), 'lost')
})

test('a pin that nobody has begun to fetch has its obstacle as the reason', () => {
  const pin = { cid: 'c', state: 'copying', held: 0, copies: 3, size: 1, cause: 'away', why: 'a minority' }
  const kindWith = (state) => pinReasons({ ...pin, places: [{ state }] })[0].kind
  assert.deepEqual([kindWith('asked'), kindWith('fetching')], ['away', 'copying'])
})

test('every kind of reason has a sentence, also without its details', () => {
  for (const kind of Object.keys(patienceMs)) assert.doesNotMatch(reasonText({ kind }), /undefined|NaN|^$/)
})

test('a disk reports whether its writes are in progress, are refused or cannot even be listed', async (context) => {
  const world = await started(context)
  const kinds = () => diskReasons(world.disk.status(), 'docs').map(({ kind }) => kind)
  await world.rest()
  assert.deepEqual(kinds(), [])
  world.refuses = () => true
  await world.saveElsewhere('a', 'twelve bytes')
  assert.deepEqual(kinds(), ['writing'])
  await world.clock.advance(500)
  assert.deepEqual(kinds(), ['failed'])
  world.refuses = () => false
  world.files.capacityBytes = 5
  await world.clock.advance(30_000)
  assert.deepEqual(kinds(), ['full'])
  world.files.capacityBytes = 100
  await world.clock.until(world.disk.scan())
  assert.notDeepEqual(kinds(), ['full'], 'a scan tries again')
  await world.clock.advance(500)
  assert.deepEqual(kinds(), [])
})

test('the commands in a reason name the folder', () => {
  assert.match(reasonText({ kind: 'paused', folder: 'my files' }), /'potluck folder resume "my files"'/)
  assert.match(reasonText({ kind: 'held', folder: 'my files', files: 1 }), /accept "my files"'.*revert "my files"'/)
})
