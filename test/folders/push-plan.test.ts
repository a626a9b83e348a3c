// When a push may delay the groups of a folder.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { planPush } from '../../src/folders/replication/push-plan.ts'

const member = fc.record({
  liveness: fc.constantFrom('alive', 'alive', 'suspect', 'dead'),
  accepts: fc.boolean(),
  depends: fc.boolean(),
  holds: fc.boolean(),
})

test('a push reaches every online holder, and makes as many copies as an append could', async () => {
  let plans = 0
  const check = (drawn, copies) => {
    const members = drawn.map((one, at) => ({ ...one, peer: `${at}`, state: 'joined', capacity: 1 }))
    const having = (flag) => new Set(members.filter((one) => one[flag]).map(({ peer }) => peer))
    const plan = planPush({
      self: '0',
      members,
      accepting: having('accepts'),
      dependent: having('depends'),
      holders: having('holds'),
      copies,
    })
    if (!plan) return
    plans++
    const present = members.slice(1).filter(({ liveness }) => liveness !== 'dead')
    assert.ok(plan.targets.every((peer) => peer !== '0' && members[peer].accepts))
    assert.ok(present.every(({ peer, holds, depends }) => !(holds || depends) || plan.targets.includes(peer)))
    assert.ok(plan.targets.length >= Math.max(1, Math.min(copies - 1, present.length)))
    assert.equal(plan.reachesAll, plan.targets.length === members.length - 1)
  }
  await fc.assert(fc.property(fc.array(member, { maxLength: 5 }), fc.integer({ min: 1, max: 4 }), check), {
    seed: 1,
    numRuns: 1_000,
  })
  assert.ok(plans > 50, `${plans} plans`)
})
