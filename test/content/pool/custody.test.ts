// Pins in a cluster with restricted roles: what a member ends stays in custody, and what an admin removes does not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lowestRank, releases } from '../../../src/content/pins/custody/formats.ts'
import { pinKey, pinPrefix, withoutRequests } from '../../../src/content/pins/pin.ts'
import { pinDag } from './assembled.ts'
import { restrictedWorld, trashMs } from './restricted-world.ts'
import { contentOf, dayMs, fileOf, hourMs } from './world.ts'

const machines = [
  { role: 'admin', capacity: 0 },
  { role: 'member', capacity: 0 },
  { role: 'member' },
  { role: 'member' },
]
const contents = { whole: contentOf(10_000, 20_000), grouped: contentOf(150_000, 250_000) }
const copiesOf = (world, { blocks }) => blocks.map(({ cid }) => world.holders(cid))
const ended = (pin) => withoutRequests(pin, () => true, 0)

async function pin(world, dag) {
  const [{ program }] = world
  await world.call(pinDag(program, dag, { copies: 2, elsewhere: true }))
  await world.pass()
  assert.ok(await world.call(program.pins.releaseOwnCopy(dag.root)))
}

for (const [kind, dag] of Object.entries(contents)) {
  test(`an admin restores a ${kind} pin that a member has ended, and removes it for good`, async () => {
    using world = await restrictedWorld(machines)
    const [admin, member] = world
    await pin(world, dag)
    assert.equal((await world.call(admin.program.pins.status(dag.root))).groups !== undefined, kind === 'grouped')
    await assert.rejects(world.call(member.program.pins.unpin(dag.root, { isFinal: true })), { code: 'ROLE_REFUSED' })
    await member.forge(ended, pinPrefix)
    await member.forge(ended)
    const key = pinKey(dag.root)
    const release = { atMs: 2 ** 50, notBeforeMs: 0, rank: lowestRank, root: undefined, pinRequests: [], pin: key }
    await world.call(member.program.records.put(`release/${key}`, releases.encode(release)))
    await world.pass()
    await world.pass(3 * dayMs, 2)
    assert.equal(await world.call(member.program.pins.restore(dag.root)), false)
    assert.ok(await world.call(admin.program.pins.restore(dag.root)))
    await world.pass()
    await world.pass(2 * trashMs)
    assert.equal((await world.call(admin.program.pins.status(dag.root))).held, 2)
    await world.call(admin.program.pins.unpin(dag.root, { isFinal: true }))
    await world.pass(1, 2)
    assert.equal(Math.max(...copiesOf(world, dag)), 0)
  })
}

test("an admin's release of custody waits while an outdated member is connected", async (context) => {
  using world = await restrictedWorld(machines)
  const [admin, member] = world
  const dag = contents.whole
  await pin(world, dag)
  await member.forge(ended, pinPrefix)
  await world.pass()

  for (const { program } of world.slice(2)) context.mock.method(program.members, 'outdated', () => [{ peer: '' }])
  await world.call(admin.program.pins.unpin(dag.root, { isFinal: true }))
  await world.pass(hourMs, 2)
  assert.equal(Math.min(...copiesOf(world, dag)), 2)

  context.mock.restoreAll()
  await world.pass(dayMs, 2)
  assert.equal(Math.max(...copiesOf(world, dag)), 0)
})

test('custody ends after the trash period, and an old release does not cover a new pin request', async () => {
  using world = await restrictedWorld(machines)
  const [admin, member] = world
  const dag = contents.whole
  await pin(world, dag)
  await world.call(admin.program.pins.unpin(dag.root, { isFinal: true }))
  await world.pass()
  await pin(world, dag)
  await member.forge(ended, pinPrefix)
  await world.pass()
  await world.pass(trashMs - hourMs)
  assert.equal(Math.min(...copiesOf(world, dag)), 2)
  await world.pass(3 * hourMs)
  assert.equal(Math.max(...copiesOf(world, dag)), 0)
})

test("what an admin puts in the trash goes when the trash ends, and a member's removal a period later", async () => {
  using world = await restrictedWorld(machines)
  const { whole, grouped } = contents
  for (const dag of [whole, grouped]) await pin(world, dag)
  await world.call(world[0].program.pins.unpin(grouped.root))
  await world.call(world[1].program.pins.unpin(whole.root))
  await world.pass(trashMs + hourMs)
  await world.pass(hourMs)
  assert.deepEqual([world.holders(grouped.root), world.holders(whole.root)], [0, 2])
})

for (const [how, remove] of Object.entries({
  'the trash': (world, root) => world.call(world[1].program.pins.unpin(root)),
  custody: (world) => world[1].forge(ended, pinPrefix),
}))
  test(`filling the holders evicts nothing from ${how}, and exceeds no capacity`, async () => {
    const small = { role: 'member', capacity: 45_000 }
    using world = await restrictedWorld([...machines.slice(0, 2), small, small])
    const dag = contents.whole
    await pin(world, dag)
    await remove(world, dag.root)
    await world.pass()
    const { cid, block } = fileOf('filler', 40_000)
    const filler = { root: cid, blocks: [block], sizeBytes: 40_000 }
    await world.call(pinDag(world[1].program, filler as never, { copies: 2, elsewhere: true }))
    await world.pass(hourMs, 2)
    assert.deepEqual([Math.min(...copiesOf(world, dag)), world.holders(cid)], [2, 1])
  })
