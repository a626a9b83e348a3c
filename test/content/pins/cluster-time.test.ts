// Cluster time follows the majority of the clocks, but not clocks that were wrong at different times.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterTime } from '../../../src/content/pins/cluster-time.ts'
import { VirtualClock } from '../../twins/clock.ts'

const dayMs = 24 * 3_600_000

test('an old reading of a clock that was ahead does not form a majority with a new one', async () => {
  const clock = new VirtualClock()
  const time = new ClusterTime(clock)

  time.noteReading('A', clock.nowMs() + dayMs)
  await clock.advance(10 * 60_000)
  time.noteReading('B', clock.nowMs() + dayMs)
  assert.equal(time.nowMs(), clock.nowMs())

  time.noteReading('A', clock.nowMs() + dayMs)
  assert.equal(time.nowMs(), clock.nowMs() + dayMs, 'two recent readings outvote the local clock')

  await clock.advance(10 * 60_000)
  time.noteReading('B', clock.nowMs() + dayMs)
  assert.equal(time.nowMs(), clock.nowMs() + dayMs, 'and keep doing so')
})
