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
  const pins = { count: cids.length, list: () => cids.values().map((cid) => ({ cid, recursive: true })) as never }
  const announced = new Set<string>()
  const announcer = {
    size: () => announced.size,
    announce: async (cid: CID) => {
      await Promise.resolve()
      announced.add(`${cid}`)
    },
  }
  const worker = announceKept(pins, announcer, { isUrgent: false })
  const stop = new AbortController()
  let result = await worker.step(stop.signal)
  while (result.next !== 'never') {
    assert.equal(result.delayMs > 0, announced.size === cids.length, 'it pauses only if nothing is missing')
    result = await worker.step(stop.signal)
  }
  assert.equal(announced.size, cids.length)
  stop.abort(new Error('this peer stops'))
  await assert.rejects(announceKept(pins, announcer, { isUrgent: false }).step(stop.signal), /this peer stops/)
})
