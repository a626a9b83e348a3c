// Writes are gossiped promptly while there are few, and batched into few messages under load.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode } from '@ipld/dag-cbor'
import { silentLog } from '../../../src/base/log.ts'
import { Gossip, newsPauseMs } from '../../../src/content/records/gossip.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { VirtualClock } from '../../twins/clock.ts'

function settledPauseMs(perSecond, members) {
  let pauseMs = newsPauseMs(1, members)
  for (let round = 0; round < 20; round++) pauseMs = newsPauseMs((pauseMs * perSecond) / 1_000, members)
  return pauseMs
}

test('the gossip pause is short in a quiet cluster, and long in a busy or large one', () => {
  assert.deepEqual([settledPauseMs(50, 5), settledPauseMs(300, 5), settledPauseMs(1, 500)], [40, 800, 800])
})

test('a version that fits into no message does not block the keys queued before it', async () => {
  const read = (key) => {
    const length = key === 'huge' ? recordLimits.storesMax : 1
    const seen = new Map(Array.from({ length }, (_, at) => [`${at}`.padStart(16, '0'), 1]))
    return { set: { seen, siblings: [] }, bytes: new Uint8Array(1) }
  }
  const sent = []
  const broadcast = {
    subscribe: () => () => {},
    publish: async (_topic, bytes) => sent.push(...decode(bytes).map(([key]) => key)),
  }
  const clock = new VirtualClock()
  const membership = { view: () => ({ members: [] }) }
  const audience = { hasReported: () => true }
  using gossip = new Gossip({ replica: { read }, audience, broadcast, membership, clock, log: silentLog }, () => {})
  for (const key of ['first', 'older', 'huge', 'newer']) gossip.announce(key, ['b'])
  await clock.advance(5_000)
  assert.deepEqual(sent, ['first', 'newer', 'older'])
})
