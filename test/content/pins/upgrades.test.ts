// Finding out which release a member runs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { poolLevel, Upgrades } from '../../../src/content/pins/upgrades.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

/** The other member refuses so many requests, as it does until its handshake with this one has ended. */
function besideMember(refusals, level = poolLevel) {
  const clock = new VirtualClock()
  const ask = async () => (refusals-- > 0 ? Promise.reject(new Error('not proven yet')) : { level })
  const upgrades = new Upgrades({
    log: silentLog,
    membership: { self: 'a', members: () => [{ peer: 'b', state: 'joined', incarnation: 1 }] },
    presence: { seesPeer: () => true },
    peers: { ask },
    records: { get: async () => ({ siblings: [] }) },
    table: new MemoryTable(),
    clock,
  })
  return (method) => clock.until(upgrades[method]('a feature'))
}

for (const method of ['require', 'requireRoles'])
  test(`${method} does not take a member that has only just appeared for an earlier release`, async () => {
    await besideMember(3)(method)
    await assert.rejects(besideMember(Number.POSITIVE_INFINITY)(method), {
      code: 'UPGRADE_NEEDED',
      message: /b did not answer/,
    })
  })

test('no folder is made private beside a member that could not follow', async () => {
  await besideMember(0)('requireConversion')
  await assert.rejects(besideMember(0, 3)('requireConversion'), {
    code: 'UPGRADE_NEEDED',
    message: /newer potluck on b/,
  })
})

test('long names wait for every member that reads folders, which is asked once for each of its starts', async () => {
  const members = ['b', 'friend'].map((peer) => ({ peer, state: 'joined', incarnation: 1, level: 4 }))
  let asked = 0
  const upgrades = new Upgrades({
    log: silentLog,
    membership: { self: 'a', members: () => members },
    presence: { seesPeer: () => true },
    peers: { ask: async (peer) => ++asked && members.find((member) => member.peer === peer) },
    rights: { roleOf: (peer) => (peer === 'friend' ? 'storage' : 'admin') },
    table: new MemoryTable(),
    clock: new VirtualClock(),
  })
  for (let scan = 0; scan < 3; scan++) assert.match((await upgrades.longNamesRefusal()).message, /newer potluck on b:/)
  assert.deepEqual([asked, upgrades.knownWithoutForm4()], [2, ['b']])
  Object.assign(members[0], { incarnation: 2, level: poolLevel })
  assert.deepEqual(upgrades.knownWithoutForm4(), [])
  assert.equal(await upgrades.longNamesRefusal(), undefined)
})
