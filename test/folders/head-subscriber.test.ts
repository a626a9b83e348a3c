// The worker that follows other machines' heads pauses after a failure.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HeadSubscriber } from '../../src/folders/heads/subscriber.ts'

test('a step that reads heads and then fails does not wake its own worker', async () => {
  const deps = {
    records: { heads: async () => [{ peer: 'B', root: 'state of B' }] },
    membership: { self: 'A' },
    clock: { monotonicMs: () => 0 },
  }
  const retention = { refresh: () => Promise.reject(new Error('nobody answers')) }
  const folder = { options: { name: 'photos' }, others: [], arrival: { isComplete: true }, retention }
  const subscriber = new HeadSubscriber(deps, folder, new Map(), new Set(['id']))
  let wakes = 0
  subscriber.onWork(() => wakes++)
  await assert.rejects(subscriber.step(new AbortController().signal), /nobody answers/)
  assert.equal(wakes, 0)
})
