// The watch queue when the system refuses to watch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { WatchQueue } from '../../../src/folders/disk/scan/watch-queue.ts'
import { VirtualClock } from '../../twins/clock.ts'

test('watching is retried only after a delay when the system refuses it', async () => {
  const clock = new VirtualClock()
  let tries = 0
  const watch = () => {
    tries++
    throw new Error('too many folders')
  }
  const watching = new WatchQueue(
    { files: { watch }, entryEvents: { note() {} }, log: silentLog, clock },
    '/photos',
    () => {},
  )
  for (const expected of [1, 1, 2]) {
    watching.start()
    assert.deepEqual([tries, watching.isOn], [expected, false])
    await clock.advance(diskLimits.watchAgainMs / 2)
  }
})

test('many changed paths cause a full scan only if they are much of the folder', () => {
  const needsScan = (files, changed) => {
    const queue = new WatchQueue({}, '/photos', () => {})
    queue.fitTo(files)
    for (let at = 0; at < changed; at++) queue.suspect(`${at}.jpg`)
    // A scan that ends now must not make an incomplete queue look complete.
    queue.fitTo(1_000_000)
    return [queue.takeMissed(), queue.paths.size]
  }
  assert.deepEqual(needsScan(17_000, 16_000), [true, 0])
  assert.deepEqual(needsScan(170_000, 16_000), [false, 16_000])
})
