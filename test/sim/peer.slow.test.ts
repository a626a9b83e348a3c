// The simulator of the whole peer: each preset keeps every promise in a few seeds, and gives its checks cases to judge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerStoryOf, runPeers } from '../../src/sim/peer/run.ts'

/** Seeds are run from the first until each of these checks has had a case. */
const presets = {
  peer: {
    ...{ seed: 1, peers: 4, steps: 30 },
    checkers: [
      'claimed copies exist',
      'what status calls safe is safe',
      'status calls safe what is safe',
      'wait returns only when the work is done',
      'wait returns in a healthy cluster',
      'acknowledged objects are on a majority',
      'acknowledged writes are visible through every member',
      'conditional writes have one winner',
      'objects can be read through every member',
      'no message shows the private folder',
      'no write of a writer is lost',
    ],
  },
  folders: {
    ...{ seed: 1, peers: 4, steps: 60 },
    checkers: ['all have the same', 'only changes of users are reported', 'all copies are proven', 'no text is lost'],
  },
  pool: {
    ...{ seed: 1, peers: 4, steps: 30 },
    checkers: [
      'claimed copies exist',
      'nothing is lost without a fault',
      'what exists gets its copies',
      'what exists can be read',
      'status names what is gone',
      'removed content leaves all stores',
      'capacity is respected',
      'years of absence',
    ],
  },
  rights: {
    ...{ seed: 1, peers: 5, steps: 20 },
    checkers: [
      'no message shows the private folder',
      'machines without access store nothing readable',
      'plain content stays off storage machines',
      'a revoked machine gets nothing newer',
      'the keys of a revoked machine open nothing newer',
      'rejected edits reach nobody',
      'rejected edits stay on their disk',
      'all ledgers agree',
      'there is an admin',
      'all readers have the same state',
      'directories follow the state',
      'readers report that they are in step',
      'readers can read every version',
      'no write of a writer is lost',
      'claimed copies exist',
      'the folder gets its copies',
    ],
  },
}
const seedsMost = 10

for (const [name, { seed: first, checkers, ...size }] of Object.entries(presets)) {
  test(`${name}: short runs keep every promise, and give every check cases`, async () => {
    let idle = checkers
    for (let seed = first; seed < first + seedsMost && idle.length > 0; seed++) {
      const result = await runPeers(name, { ...size, seed })
      assert.equal(result.findings.length, 0, [`seed ${seed}`, ...peerStoryOf(result)].join('\n'))
      idle = idle.filter((checker) => !result.judged[checker])
    }
    assert.deepEqual(idle, [])
  })
}

test('one seed gives one run', async () => {
  const run = () => runPeers('peer', { seed: 1, peers: 4, steps: 10 })
  const [first, second] = [await run(), await run()]
  assert.equal(first.digest, second.digest)
  assert.deepEqual(first.history.operations, second.history.operations)
  assert.deepEqual(first.judged, second.judged)
})
