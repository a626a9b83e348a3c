// The changes that a reader of any speed gets lead to the present subscribers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { SubscriberChanges } from '../../../src/interfaces/library/subscriber-changes.ts'

const readAll = async (changes, most = Number.POSITIVE_INFINITY) => {
  const read = []
  try {
    while (read.length < most) read.push(await changes.next(AbortSignal.abort('empty')))
  } catch (error) {
    assert.equal(error, 'empty')
  }
  return read
}

test('the changes alternate for each peer, stay few, and end at the present subscribers', async () => {
  const step = fc.record({ present: fc.subarray(['a', 'b', 'c']), reads: fc.nat(2) })

  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 30, size: 'max' }), async (steps) => {
      const changes = new SubscriberChanges()
      const read = []
      for (const { present, reads } of steps) {
        changes.update(present)
        read.push(...(await readAll(changes, reads)))
      }
      const rest = await readAll(changes)
      assert.ok(rest.length <= 6)

      const known = new Set()
      for (const { peerId, subscribed } of [...read, ...rest]) {
        assert.equal(known.delete(peerId), !subscribed)
        if (subscribed) known.add(peerId)
      }
      assert.deepEqual(known, new Set(steps.at(-1).present))
    }),
  )
})

test('a slow reader learns that a subscriber was away', async () => {
  const changes = new SubscriberChanges()
  changes.update(['a'])
  await readAll(changes)
  for (const present of [[], ['a', 'b'], ['a']]) changes.update(present)

  assert.deepEqual(await readAll(changes), [
    { peerId: 'a', subscribed: false },
    { peerId: 'a', subscribed: true },
  ])
})
