// Hearing of changes in a folder, where the system refuses to tell.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { times } from '../../../src/core/times.ts'
import { Watching } from '../../../src/folders/disk/scan/watch-queue.ts'
import { VirtualClock } from '../../twins/clock.ts'

test('a system that cannot watch a folder is asked again only after a while', async () => {
  const clock = new VirtualClock()
  let tries = 0
  const watch = () => {
    tries++
    throw new Error('too many folders')
  }
  const watching = new Watching({ files: { watch }, log: silentLog, clock }, '/photos', () => {})
  for (const expected of [1, 1, 2]) {
    watching.start()
    assert.deepEqual([tries, watching.isOn], [expected, false])
    await clock.advance(times.folderWatchAgainMs / 2)
  }
})
