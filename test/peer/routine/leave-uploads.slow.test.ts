// The multipart uploads of a member that leaves, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { previewText } from '../../../src/cli/pin-text.ts'
import { uploadLimits } from '../../../src/peer/buckets/uploads.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { client } from '../buckets/buckets.ts'
import { simulatedCluster } from '../silence/cluster.ts'

const statesOf = ({ endingUploads }) => endingUploads.map(({ key, active }) => [key, active])

/** The first member has the uploads `idle` and `busy`. */
async function open(t) {
  const machines = await simulatedCluster(4)
  const { call, run, 0: leaver } = machines
  const bucket = client(leaver, 'data')

  await call(leaver.peer.folders.create('data'))
  await call(bucket.putPart('idle', 1))
  await run(uploadLimits.activeMs)
  await call(bucket.putPart('busy', 1))

  // A simulated home cannot be reopened as a cluster of its own.
  t.mock.method(Home.prototype, 'writeChange', async () => {})
  return Object.assign(machines, { bucket, busy: leaver.peer.uploads.multipart()[1] })
}

test('a leave waits for an active upload, hands off its object, and names the idle one', async (t) => {
  using machines = await open(t)
  const { call, run, bucket, busy, 0: leaver, 1: other } = machines
  const preview = await call(leaver.peer.status({ preview: 'leave' }))
  assert.match(previewText(preview), /data\/idle will end\n.*data\/busy will end, unless/)

  let progress = {}
  const leaving = leaver.peer.leave({ onProgress: (latest) => (progress = latest) })
  for (const number of [2, 3, 4]) {
    await run(uploadLimits.activeMs * 0.75)
    await call(bucket.putPart('busy', number))
  }
  assert.match(progress.note, /^for 1 active S3 upload, at most/)

  const content = 'too large to be forwarded '.repeat(50_000)
  await call(leaver.peer.uploads.complete(busy, () => bucket.put('busy', content)))
  assert.deepEqual(statesOf(await call(leaving)), [['idle', false]])

  machines.cluster.crash(leaver.sim, { power: true })
  assert.ok((await call(client(other, 'data').text('busy'))) === content)
})

test('a part that never finishes delays a leave for a bounded time', async (t) => {
  using machines = await open(t)
  const { call, cluster, busy, 0: leaver } = machines
  using _ = leaver.peer.uploads.keepActive(busy)

  const startMs = cluster.time.nowMs
  assert.deepEqual(statesOf(await call(leaver.peer.leave())).at(-1), ['busy', true])
  assert.equal(Math.floor((cluster.time.nowMs - startMs) / uploadLimits.leaveWaitMs), 1)
})
