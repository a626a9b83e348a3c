// `wait` on a machine that is taking over records. A whole peer in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Records } from '../../../src/content/records/records.ts'
import { worldOf } from '../../content/pool/world.ts'

test('wait fails if it gives up on a takeover of records', async (t) => {
  using world = await worldOf([{ role: 'whole' }])
  const { peer } = world[0].program

  const isCatchingUp = t.mock.method(Records.prototype, 'isCatchingUp', () => true)
  await assert.rejects(world.call(peer.wait()), { code: 'UNSETTLED', message: /still taking over records/ })

  isCatchingUp.mock.restore()
  await world.call(peer.wait())
})
