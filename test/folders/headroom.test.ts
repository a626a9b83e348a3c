// A folder pauses for lack of space only if a collection cannot make enough.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../src/base/log.ts'
import { claimDisk } from '../../src/content/pins/holder/group-space.ts'
import { PendingWrites } from '../../src/core/pending-writes.ts'
import { Headroom } from '../../src/folders/space/headroom.ts'
import { VirtualClock } from '../twins/clock.ts'

test('garbage is collected before a claim is refused, and a disk that stays full is not collected again', async () => {
  const disk = { freeBytes: 0, garbageBytes: 5e9, collections: 0 }
  const store = {
    garbage: () => ({ bytes: disk.garbageBytes }),
    room: { make: async () => false },
    gc: async () => Object.assign(disk, { freeBytes: 5e9, garbageBytes: 0, collections: disk.collections + 1 }),
  }
  const space = async () => ({ totalBytes: 1e10, freeBytes: disk.freeBytes })
  const room = new Headroom({
    space,
    store,
    pendingWrites: new PendingWrites(),
    collect() {},
    clock: new VirtualClock(),
    log: silentLog,
  }).roomOf('id')
  using _first = await room.claim(1e9)
  await assert.rejects(room.claim(9e9))
  assert.equal(disk.collections, 1)
})

for (const [first, second, code] of [
  ['folder', 'replica', 'NO_ROOM'],
  ['replica', 'folder', 'DISK_FULL'],
  ['replica', 'replica', 'NO_ROOM'],
])
  for (const isSame of [false, true])
    test(`a ${second} waits for a ${first} that takes the last space for ${isSame ? 'the same' : 'other'} blocks`, async () => {
      const [clock, pendingWrites, disk] = [new VirtualClock(), new PendingWrites(), { freeBytes: 17, absentBytes: 10 }]
      const space = async () => ({ totalBytes: 100, freeBytes: disk.freeBytes, reserveBytes: 0 })
      const headroom = new Headroom({
        space,
        store: { garbage: () => ({ bytes: 0 }), room: { make: async () => false } },
        pendingWrites,
        clock,
        log: silentLog,
      })
      const room = { diskFreeBytes: async () => disk.freeBytes }
      const claim = {
        folder: () => headroom.roomOf('id').claim(10, async () => disk.absentBytes),
        replica: () =>
          claimDisk(
            { room, pendingWrites },
            { replica: { pin: { pinRequests: [] } }, onDiskFull() {} },
            () => disk.absentBytes,
          ),
      }
      const granted = await claim[first]()
      const outcome = claim[second]().then(
        () => 'granted',
        (error) => error.code,
      )
      await clock.advance(1_000)
      assert.equal(pendingWrites.bytes, 10)
      Object.assign(disk, { freeBytes: 7, absentBytes: isSame ? 0 : 10 })
      granted[Symbol.dispose]()
      assert.equal(await outcome, isSame ? 'granted' : code)
    })
