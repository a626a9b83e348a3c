// The events that a watcher of a peer receives: every topic once, then the changes, and after reconnecting only the
// topics that have changed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PeerEvent } from '../../../src/api/events.ts'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { operationTimes } from '../../../src/peer/ground/limits.ts'
import { Live, type TopicPollers, trafficOf } from '../../../src/peer/operations/live.ts'
import { VirtualClock } from '../../twins/clock.ts'

function world() {
  const clock = new VirtualClock()
  const now = { looks: 0, sentPerSecond: 0, folders: 'well' }
  const looks = {
    status: () => new Promise(() => {}),
    members: async () => {
      throw new Error('nobody knows')
    },
    folders: () => [now.folders],
    traffic: () => {
      now.looks++
      return { sentPerSecond: now.sentPerSecond, receivedPerSecond: 0 }
    },
  } as unknown as TopicPollers
  const live = new Live({ clock, random: seededRandom(1), log: silentLog }, looks)
  const watch = (since?: string) => {
    const [heard, gone] = [[] as PeerEvent[], new AbortController()]
    const ended = (async () => {
      for await (const event of live.watch({ since, signal: gone.signal })) heard.push(event)
    })().catch(() => 'ended')
    const topics = () => heard.map(({ topic }) => topic)
    const leave = () => {
      gone.abort()
      return ended
    }
    return { heard, topics, leave }
  }
  return { clock, now, watch }
}

test('each watcher receives every topic once, and then only changes', async () => {
  const { clock, now, watch } = world()
  const one = watch()
  await clock.advance(60_000)
  assert.deepEqual(one.topics().sort(), ['folders', 'traffic'], 'a topic that hangs or fails holds up no other')
  const other = watch()
  await clock.settle()
  assert.equal(other.heard.length, 2)
  now.folders = 'ill'
  await clock.advance(operationTimes.foldersPollMs)
  assert.deepEqual([one.heard.at(-1)?.topic, other.heard.length], ['folders', 3])
  assert.equal(await one.leave(), 'ended')
  assert.equal(await other.leave(), 'ended')
})

test('nothing is polled without a watcher, and a returning watcher receives the changed topics', async () => {
  const { clock, now, watch } = world()
  const one = watch()
  await clock.advance(10_000)
  await one.leave()
  const { looks } = now
  await clock.advance(100_000)
  assert.equal(now.looks, looks)
  now.sentPerSecond = 5
  const again = watch(one.heard.at(-1)?.id)
  await clock.advance(10_000)
  assert.deepEqual(again.topics(), ['traffic'])
  await again.leave()
  for (const since of ['another.99', 'nonsense', '']) {
    const anew = watch(since)
    await clock.settle()
    assert.equal(anew.heard.length, 2, since)
    await anew.leave()
  }
})

test('traffic is the mean since the last sample, and zero after a long gap', async () => {
  const clock = new VirtualClock()
  const totals = { bytesSent: 1_000, bytesReceived: 0 }
  const look = trafficOf(clock, () => totals)
  assert.deepEqual(look(), { sentPerSecond: 0, receivedPerSecond: 0 })
  await clock.advance(2_000)
  totals.bytesSent += 500
  assert.deepEqual(look(), { sentPerSecond: 250, receivedPerSecond: 0 })
  await clock.advance(3_600_000)
  totals.bytesReceived += 500
  assert.deepEqual(look(), { sentPerSecond: 0, receivedPerSecond: 0 })
})
