// A folder pauses for lack of space only if a collection cannot make enough.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../src/base/log.ts'
import { Headroom } from '../../src/folders/space/headroom.ts'
import { VirtualClock } from '../twins/clock.ts'

test('garbage is collected before a claim is refused, and a disk that stays full is not collected again', async () => {
  const disk = { freeBytes: 0, garbageBytes: 5e9, collections: 0 }
  const store = {
    garbage: () => ({ bytes: disk.garbageBytes }),
    gc: async () => Object.assign(disk, { freeBytes: 5e9, garbageBytes: 0, collections: disk.collections + 1 }),
  }
  const space = async () => ({ totalBytes: 1e10, freeBytes: disk.freeBytes })
  const room = new Headroom({ space, store, collect() {}, clock: new VirtualClock(), log: silentLog }).roomOf('id')
  using _first = await room.claim(1e9)
  await assert.rejects(room.claim(9e9))
  assert.equal(disk.collections, 1)
})
