// How long an application's message waits for subscribers whose queues are full, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { times } from '../../../../src/core/times.ts'
import { SendQueues } from '../../../../src/network/p2p/gossip/send-queues.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const fullBytes = networkLimits.topicQueueBytesPaced + 1

/** Begins to publish to subscribers whose queues are all full. */
function publishTo(count) {
  const clock = new VirtualClock()
  const streams = Array.from({ length: count }, () =>
    Object.assign(new EventTarget(), { writeBufferLength: fullBytes }),
  )
  const streamsOutbound = new Map(streams.map((rawStream, at) => [`${at}`, { rawStream }]))
  const gossip = { streamsOutbound, getSubscribers: () => [...streamsOutbound.keys()], sendRpc: () => true }
  const queues = new SendQueues(gossip, clock)
  const sentAtMs = []
  const startMs = clock.monotonicMs()
  const publish = () => void queues.whenReady('news', async () => sentAtMs.push(clock.monotonicMs() - startMs), {})
  publish()

  return {
    publish,
    sentAtMs,
    async pass(delayMs) {
      await new Promise(setImmediate)
      await clock.advance(delayMs)
      await new Promise(setImmediate)
    },
    drain(at, writeBufferLength) {
      Object.assign(streams[at], { writeBufferLength }).dispatchEvent(new Event('drain'))
    },
  }
}

test('a stalled subscriber delays a ready one briefly, and only once', async () => {
  const { publish, sentAtMs, pass, drain } = publishTo(2)
  await pass(1_000)
  drain(0, 0)
  drain(1, fullBytes - 2)
  await pass(networkTimes.slowSubscriberMs - 1_000 - 1)
  assert.deepEqual(sentAtMs, [])

  drain(1, fullBytes)
  await pass(1)
  publish()
  await pass(0)
  assert.deepEqual(sentAtMs, [networkTimes.slowSubscriberMs, networkTimes.slowSubscriberMs])
})

test('the only subscriber is awaited longer, and again after it has caught up', async () => {
  const { publish, sentAtMs, pass, drain } = publishTo(1)
  await pass(times.stallMs)
  assert.deepEqual(sentAtMs, [times.stallMs])

  drain(0, 0)
  publish()
  await pass(0)
  drain(0, fullBytes)
  publish()
  await pass(5_000)
  assert.equal(sentAtMs.length, 2)

  drain(0, 1_000)
  await pass(0)
  assert.equal(sentAtMs[2], times.stallMs + 5_000)
})
