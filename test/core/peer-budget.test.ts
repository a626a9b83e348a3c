// The memory budget that peers share is never exceeded, and no waiting request starves.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { PeerId } from '../../src/core/peer.ts'
import { PeerBudget } from '../../src/core/peer-budget.ts'

const settle = () => new Promise((resolve) => setImmediate(resolve))
const { signal: never } = new AbortController()

const step = fc.record({
  peer: fc.constantFrom('a', 'b', 'c', 'd') as fc.Arbitrary<PeerId>,
  amount: fc.integer({ min: 1, max: 40 }),
  does: fc.constantFrom('takes', 'tries', 'gives back', 'gives up'),
})

test('the budget is never exceeded, and every waiting request is eventually admitted', () =>
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
      const budget = new PeerBudget({ most: 100, each: 50 })
      const taken: { peer: PeerId; amount: number }[] = []
      const waiting = new Set<AbortController>()
      const check = () => {
        assert.equal(
          budget.taken,
          taken.reduce((sum, { amount }) => sum + amount, 0),
        )
        assert.ok(budget.taken <= 100)
        for (const peer of ['a', 'b', 'c', 'd'] as PeerId[]) assert.ok(budget.takenBy(peer) <= 50)
      }
      for (const { peer, amount, does } of steps) {
        if (does === 'tries' && budget.tryTake(peer, amount)) taken.push({ peer, amount })
        if (does === 'takes') {
          const stop = new AbortController()
          waiting.add(stop)
          budget
            .take(peer, amount, stop)
            .then(() => taken.push({ peer, amount }))
            .catch(() => {})
            .finally(() => waiting.delete(stop))
        }
        const [first] = waiting
        if (does === 'gives up') first?.abort(new Error('enough'))
        const back = does === 'gives back' ? taken.shift() : undefined
        if (back) budget.giveBack(back.peer, back.amount)
        await settle()
        check()
      }
      while (taken.length > 0) {
        const { peer, amount } = taken.shift()!
        budget.giveBack(peer, amount)
        await settle()
        check()
      }
      assert.equal(waiting.size, 0, 'somebody still waits, and all is free')
      assert.equal(budget.taken, 0)
    }),
  ))

test('greedy peers leave room for the next peer', async () => {
  const budget = new PeerBudget({ most: 1_000, each: 500 })
  for (let index = 0; index < 20; index++) while (budget.tryTake(`hog ${index}` as PeerId, 1));
  assert.ok(budget.tryTake('newcomer' as PeerId, 10))
  assert.ok(budget.takenBy('hog 0' as PeerId) > budget.takenBy('hog 19' as PeerId))
})

test('the rest of a share is released when its task ends, however it ends', async () => {
  const budget = new PeerBudget({ most: 1_000, each: 50 })
  {
    using share = budget.share('a' as PeerId)
    assert.ok(share.tryTake(20))
    await share.take(20, { signal: never })
    share.giveBack(10)
    assert.equal(budget.taken, 30)
  }
  assert.equal(budget.taken, 0)
})
