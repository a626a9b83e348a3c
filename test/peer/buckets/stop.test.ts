// A stop does not wait for a commit that lacks its majority. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { times } from '../../../src/core/times.ts'
import { drainTimes } from '../../../src/interfaces/http/drain.ts'
import { simulatedCluster } from '../silence/cluster.ts'
import { client } from './buckets.ts'

test('a peer closes in the time that is left after the drain, although the other members hang', async () => {
  using machines = await simulatedCluster(3)
  const { call, 0: machine } = machines
  await call(machine.peer.folders.create('box'))
  const bucket = client(machine, 'box')
  await call(bucket.put('first', '1'))

  machines.freeze(1, 2)
  const refused = assert.rejects(bucket.put('second', '2'))
  await machines.run(drainTimes.finishMs)

  await machines.cluster.time.until(machine.peer.shutDown(), times.stopMs - drainTimes.finishMs)
  await refused
})
