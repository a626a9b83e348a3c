// All pinned roots are announced, including those that were pinned while no peer was running.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { seededRandom } from '../../../src/base/random.ts'
import { announceKept } from '../../../src/peer/node/roots.ts'

test('all pinned roots are announced after a start, however many, and stopping aborts that', async () => {
  const random = seededRandom(1)
  const cids = Array.from({ length: 3_000 }, () => CID.createV1(0x55, Digest.create(0x12, random.bytes(32))))
  const pins = { list: () => cids.values().map((cid) => ({ cid, recursive: true })) as never }
  const announced = new Set<string>()
  const announcer = {
    announce: async (cid: CID) => {
      await Promise.resolve()
      announced.add(`${cid}`)
    },
  }
  const worker = announceKept(pins, announcer)
  const stop = new AbortController()
  assert.deepEqual(await worker.step(stop.signal), { next: 'never' })
  assert.equal(announced.size, cids.length)
  stop.abort(new Error('this peer stops'))
  await assert.rejects(worker.step(stop.signal), /this peer stops/)
})
