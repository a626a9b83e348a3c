// What a follower says about its directory while an update hangs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../../src/base/log.ts'
import { stallTimes } from '../../../../src/base/step-progress.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import { LinkFollower } from '../../../../src/peer/sharing/tickets/follow/follower.ts'
import { VirtualClock } from '../../../twins/clock.ts'

test('a directory is not current while its update makes no progress', async () => {
  const clock = new VirtualClock()
  const update = Promise.withResolvers<undefined>()
  const followed = { missing: { listed: [] }, edits: {}, update: () => update.promise, tidy: async () => {} }
  const follower = new LinkFollower({ clock, log: silentLog, expiredBeforeMs: () => 0 }, followed, '/share/copy')
  follower.noteChecked(undefined)

  const loop = new WorkerLoop({ worker: follower, clock, log: silentLog })
  loop.start()
  await clock.advance(stallTimes.otherMs)
  assert.deepEqual([follower.standing.state, follower.standing.why], ['waiting', 'the update makes no progress'])

  update.resolve(undefined)
  await clock.advance(1)
  assert.equal(follower.standing.state, 'current')
  await loop.stop()
})
