// Who gets the last room on a disk, and who waits for whom.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { DiskClaims } from '../../../src/content/store/claims.ts'
import { DiskRoom } from '../../../src/content/store/room.ts'
import { isShortage } from '../../../src/core/claims.ts'
import { VirtualClock } from '../../twins/clock.ts'

function claimsOn(disk) {
  const clock = new VirtualClock()
  const grace = { isEmpty: true, bytes: 0, detachFromLeases() {} }
  const room = new DiskRoom({ grace, counts: { uncollectedBytes: 0 }, log: silentLog })
  room.space = async () => ({ totalBytes: 1e10, freeBytes: disk.freeBytes, reserveBytes: disk.reserveBytes })

  const store = {
    room,
    garbage: () => ({ bytes: disk.garbageBytes ?? 0 }),
    gc: async () => Object.assign(disk, { freeBytes: 5e9, garbageBytes: 0, collections: disk.collections + 1 }),
  }
  const claims = new DiskClaims({ space: room.space, store, clock, log: silentLog })
  const claim = (claimant, bytes) => claims.claim(claimant, { exactBytes: () => bytes ?? disk.absentBytes })
  return { claim, clock, pending: room.pending }
}

test('garbage is collected before a claim is refused, and a disk that stays full is not collected again', async () => {
  const disk = { freeBytes: 0, garbageBytes: 5e9, collections: 0 }
  const { claim } = claimsOn(disk)

  assert.equal(isShortage(await claim('own', 1e9)), false)
  assert.equal(isShortage(await claim('own', 9e9)), true)
  assert.equal(disk.collections, 1)
})

for (const [first, second] of [
  ['own', 'replica'],
  ['replica', 'own'],
  ['replica', 'replica'],
])
  for (const isSame of [false, true])
    test(`'${second}' waits for '${first}', which takes the last space for ${isSame ? 'the same' : 'other'} blocks`, async () => {
      const disk = { freeBytes: 17, reserveBytes: 0, absentBytes: 10 }
      const { claim, clock, pending } = claimsOn(disk)
      const granted = await claim(first)
      const outcome = claim(second)

      await clock.advance(1_000)
      assert.equal(pending.bytes, 10)
      Object.assign(disk, { freeBytes: 7, absentBytes: isSame ? 0 : 10 })
      granted[Symbol.dispose]()
      assert.equal(isShortage(await outcome), !isSame)
    })

test('a stranger leaves twice the reserve, and all that others have claimed', async () => {
  for (const other of ['own', 'replica', 'stranger']) {
    const { claim } = claimsOn({ freeBytes: 100, reserveBytes: 10 })
    await claim(other, 30)

    assert.equal(isShortage(await claim('stranger', 51)), true, other)
    assert.equal(isShortage(await claim('stranger', 50)), false, other)
  }
})

test("a stranger's pending claim stands in nobody else's way", async () => {
  for (const claimant of ['own', 'replica']) {
    const { claim } = claimsOn({ freeBytes: 100, reserveBytes: 10 })
    assert.equal(isShortage(await claim('stranger', 80)), false)
    assert.equal(isShortage(await claim(claimant, 90)), false, claimant)
  }
})
