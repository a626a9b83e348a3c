// A release that leaves one holder, whose copy has damage that a sample would miss. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { ContentMaker } from '../../../src/lab/sim/pins/content.ts'
import { worldOf } from './world.ts'

for (const [kind, groupBytes] of [
  ['a whole pin', 10_000_000],
  ['groups', 600_000],
])
  test(`the last holder of ${kind} is repaired before the other has left`, async () => {
    using world = await worldOf([{}, {}], { copies: 2, groupBytes })
    const [staying, leaving] = world
    const maker = new ContentMaker(seededRandom(1))
    const [dag] = Array.from({ length: 20 }, () => maker.make({ leavesMost: 200 })).sort(
      (a, b) => b.blocks.length - a.blocks.length,
    )
    await world.call(staying.program.pin(dag, { copies: 2 }))
    await world.pass(0, 2)
    assert.equal(leaving.program.store.pins.names('group/').length > 0, kind === 'groups')
    const { cid } = dag.blocks.find(({ cid }) => cid.code === 0x55)
    staying.peer.disk.blocks.lose([cid])
    await world.call(leaving.program.leave())
    assert.ok(staying.holds(cid))
  })
