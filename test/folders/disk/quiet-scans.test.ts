// Where the watcher can lose events without notice, a folder is scanned soon after events, and seldom without them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Activity } from '../../../src/base/activity.ts'
import { quietPauseMs } from '../../../src/folders/disk/scan/intervals.ts'
import { World } from './world.ts'

test('a quiet folder is scanned six times an hour, and within a minute after an event', async (context) => {
  const world = await World.open()
  world.options = { scansAlways: true, activity: new Activity(world.clock, 75_000) }
  world.save('a', 'a')
  await world.start()
  context.after(() => world.kill())
  const scansIn = async (ms) => {
    const times = new Set([world.disk.status().scannedAtMs])
    for (let at = 0; at < ms; at += 10_000) {
      await world.clock.advance(10_000)
      times.add(world.disk.status().scannedAtMs)
    }
    return times.size - 1
  }
  await scansIn(120_000)
  assert.equal(await scansIn(3_600_000), 6)
  world.save('b', 'b')
  assert.equal(await scansIn(60_000), 1)
})

test('a costly scan gets a longer pause', () => {
  const pauses = [3_000, 60_000].map((tookMs) => quietPauseMs({ files: 5_000, tookMs }))
  assert.deepEqual(pauses, [3_000_000, 6 * 3_600_000])
})
