// Failures of background work reach the status of the peer that had them. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { fileOf, worldOf } from './world.ts'

test('a member that does not answer is counted by the peer that asked', async () => {
  using world = await worldOf([{ role: 'whole' }, {}], { copies: 2 })
  const [anna, ben] = world
  const countOf = async ({ program }) => {
    const { failures } = await world.call(program.peer.status())
    return failures.find(({ task }) => task === 'ask a member for blocks')?.count
  }

  ben.cutOff()
  await world.call(anna.program.folderOf(poolFolder).replication.set.probe([fileOf('absent').cid], {}))

  assert.equal(await countOf(anna), 1)
  assert.equal(await countOf(ben), undefined)
})
