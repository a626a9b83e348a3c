// The earlier rings during a burst of joins.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { ringOf, viewOf } from '../../../src/content/placement/ring.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { Rings } from '../../../src/content/records/rings.ts'
import { newPeerId } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

async function afterJoins({ before, after, restarts = false }) {
  const random = seededRandom(1)
  const members = Array.from({ length: after }, () => ({ peer: newPeerId(random), zone: 'home', capacity: 1e9 }))
  let size = before
  const membership = { self: members[0].peer, view: () => viewOf(members.slice(0, size)) }
  const table = new MemoryTable()
  const open = () => Rings.open({ membership, table }, { copies: 3 })
  let rings = await open()

  while (size++ < after) {
    if (restarts) rings = await open()
    else await rings.update()
  }
  return rings
}

test('the ring from before a burst of joins is kept, since its owners have the records', async () => {
  const { earlier } = await afterJoins({ before: 9, after: 24 })

  assert.equal(earlier.length, recordLimits.ringsMax)
  assert.ok(earlier.some(({ members }) => members.length === 9))
})

test('a member starts although it has the most earlier rings already, and the ring has changed again', async () => {
  const { earlier } = await afterJoins({ before: 9, after: 24, restarts: true })

  assert.equal(earlier.length, recordLimits.ringsMax)
  assert.ok(earlier.some(({ members }) => members.length === 9))
})

test('no ring that requests still need is computed twice', async () => {
  const { earlier, view } = await afterJoins({ before: 9, after: 24 })
  const views = [view, ...earlier]

  assert.equal(new Set([...views, ...views].map(ringOf)).size, views.length)
})
