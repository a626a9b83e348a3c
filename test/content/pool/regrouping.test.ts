// Dividing a whole pin into groups. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Groups } from '../../../src/content/pins/groups/group-access.ts'
import { PinSets } from '../../../src/content/pins/groups/pin-sets.ts'
import { Holder } from '../../../src/content/pins/holder/holder.ts'
import { contentOf, simulatedCluster } from '../../peer/silence/cluster.ts'

test('a machine that has offloaded a pin gets none of its groups, even before they have its request', async (t) => {
  using machines = await simulatedCluster(3)
  const [author] = machines
  await machines.call(author.peer.add(contentOf('film'.repeat(50_000)), { offload: true }))
  const holds = t.mock.method(Holder.prototype, 'hold')

  // The holder that divides the pin stalls before it has copied the pin's requests to the groups.
  t.mock.method(PinSets.prototype, 'align', () => new Promise(() => {}))
  t.mock.getter(Groups.prototype, 'bytesMax', () => 100_000)
  for (const { online } of machines) online.components.pins.workers.find((one) => one instanceof PinSets).sweepSoon()
  await machines.run(120_000)

  assert.ok(holds.mock.calls.some((call) => call.arguments[0].key.startsWith('group/')))
  assert.equal(author.online.components.pins.summary().pins, 0)
})
