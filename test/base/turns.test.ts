// Backoff delays, and the queues that run tasks one at a time, globally or for each key.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { backOffMs, withJitter } from '../../src/base/backoff.ts'
import { seededRandom } from '../../src/base/random.ts'
import { Turns, TurnsByKey } from '../../src/base/turns.ts'

test('the backoff doubles with each failure, up to the maximum', () => {
  const waits = [0, 1, 2, 3, 4, 5, 2_000].map((failures) => backOffMs(failures, { firstMs: 10, mostMs: 70 }))
  assert.deepEqual(waits, [10, 10, 20, 40, 70, 70, 70])
  const random = seededRandom(1)
  for (let each = 0; each < 100; each++) {
    const spread = withJitter(100, random)
    assert.ok(spread > 75 && spread <= 100)
  }
})

/** Runs work of the given lengths, in turns of event loop, and says what overlapped. */
async function overlaps(run: (key: number, work: () => Promise<void>) => Promise<void>, lengths: [number, number][]) {
  const running = new Map<number, number>()
  const order: number[] = []
  let most = 0
  await Promise.allSettled(
    lengths.map(([key, length], index) =>
      run(key, async () => {
        order.push(index)
        running.set(key, (running.get(key) ?? 0) + 1)
        most = Math.max(most, running.get(key)!)
        for (let turn = 0; turn < length; turn++) await Promise.resolve()
        running.set(key, running.get(key)! - 1)
        if (length % 3 === 0) throw new Error('it failed')
      }),
    ),
  )
  return { most, order }
}

const lengths = fc.array(fc.tuple(fc.nat(2), fc.nat(5)), { minLength: 1, maxLength: 20 })

test('turns never overlap and keep their order, whatever fails', async () => {
  await fc.assert(
    fc.property(lengths, async (given) => {
      const turns = new Turns()
      const { most, order } = await overlaps(
        (_, work) => turns.run(work),
        given.map(([, length]) => [0, length]),
      )
      assert.equal(most, 1)
      assert.deepEqual(
        order,
        order.toSorted((a, b) => a - b),
      )
    }),
  )
})

test('TurnsByKey serializes only tasks with the same key', async () => {
  await fc.assert(
    fc.property(lengths, async (given) => {
      const turns = new TurnsByKey<number>()
      const { most, order } = await overlaps((key, work) => turns.run(key, work), given)
      assert.equal(most, 1)
      for (const key of [0, 1, 2]) {
        const own = order.filter((index) => given[index]![0] === key)
        assert.deepEqual(
          own,
          own.toSorted((a, b) => a - b),
        )
      }
    }),
  )
})
