// The guard for members of earlier releases, on whole peers in virtual time. The network merely reports an old release
// for one peer; test/compat/outdated-member.slow.test.ts runs a real one.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { isTooOld } from '../../../src/core/release.ts'
import { SimulatedNetwork } from '../../../src/lab/sim/network.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { contentOf, dayMs, fileOf, hourMs, worldOf } from './world.ts'

const file = fileOf('letter')

/** The last machine only connects. `runs` has it report a release, or none, and connect again. */
async function household(context: TestContext, machines: object[], options = {}) {
  const releases = new Map<string, string | undefined>()
  Object.assign(SimulatedNetwork.prototype, {
    releaseOf(this: SimulatedNetwork, peer: string) {
      if (!this.connected().some((connection) => connection.peer === peer)) return undefined
      return releases.has(peer) ? releases.get(peer) : '0.8.0'
    },
  })
  context.after(() => Reflect.deleteProperty(SimulatedNetwork.prototype, 'releaseOf'))

  const world = await worldOf([...machines, { capacity: 0 }], options)
  const old = world.at(-1)
  const runs = async (release: string | undefined) => {
    old.cutOff()
    await world.pass(0, 3)
    releases.set(old.peer.peer, release)
    world.reconnect()
    await world.pass(0, 3)
  }
  return Object.assign(world, { old, runs })
}

async function upgradeProblems(world, { program }) {
  const { problems } = await world.call(program.peer.status())
  return problems.filter(({ kind }) => kind === 'upgrade')
}

test('releases are compared by number, and another program is not too old', () => {
  const releases = ['0.1.0', '0.7.12', '0.8.0', '0.10.0', '1.0.0', '']
  assert.deepEqual(releases.filter(isTooOld), ['0.1.0', '0.7.12'])
})

test('strict writes are refused and status names the member, until it is off', async (context) => {
  using world = await household(context, [{}, {}])
  const [anna] = world
  const { names } = anna.program.peer
  await world.call(names.set('lock', 'before', { strict: true }))

  await world.runs('0.7.0')
  const refusal = { code: 'UPGRADE_NEEDED', message: /nothing was written.*0\.7\.0/ }
  await assert.rejects(world.call(names.set('lock', 'refused', { strict: true })), refusal)
  await assert.rejects(world.call(anna.program.components.records.setPolicy('name/locks/', true)), refusal)
  await world.call(names.set('plain', 'written'))
  assert.equal((await world.call(names.get('lock', { strict: true }))).value, 'before')
  assert.partialDeepStrictEqual(await upgradeProblems(world, anna), [{ peerId: world.old.peer.peer }])

  world.old.cutOff()
  await world.pass(0, 3)
  await world.call(names.set('lock', 'after', { strict: true }))
  assert.deepEqual(await upgradeProblems(world, anna), [])
})

test('a member that has not reported its release delays deletions, but refuses nothing', async (context) => {
  using world = await household(context, [{}, {}])
  const [anna] = world
  const dag = contentOf(10_000, 20_000)
  await world.runs(undefined)

  await world.call(anna.program.peer.names.set('lock', 'written', { strict: true }))
  assert.deepEqual(await upgradeProblems(world, anna), [])

  await world.call(anna.program.pin(dag, { copies: 1, elsewhere: true }))
  await world.pass(hourMs, 3)
  assert.equal(await world.call(anna.program.pins.releaseOwnCopy(dag.root)), false)
  assert.equal(world.holders(dag.root), 2)

  const removed = contentOf(30_000, 60_000)
  await world.call(anna.program.pin(removed, { copies: 1, elsewhere: true }))
  await world.call(anna.program.pins.unpin(removed.root, { isFinal: true }))
  await world.pass()
  assert.ok(anna.holds(removed.root))

  world.old.cutOff()
  await world.pass(hourMs, 3)
  assert.equal(await world.call(anna.program.pins.releaseOwnCopy(dag.root)), true)
  await world.pass()
  assert.equal(world.holders(dag.root), 1)
})

test('a pin gets its copies, and neither expires nor leaves a machine until the upgrade', async (context) => {
  using world = await household(context, [{}, {}, {}])
  const [anna, ben] = world
  const { pins } = anna.program
  const dag = contentOf(10_000, 20_000)
  await world.runs('0.7.0')

  // The outdated member would let the pins that it coordinates expire.
  context.mock.method(world.old.program.components.circles.readable.membership, 'outdated', () => [{ peer: '' }])
  await world.call(anna.program.pin(dag, { copies: 3, endsAfterMs: hourMs }))
  await world.pass()
  assert.equal((await world.call(pins.status(dag.root))).held, 3)

  // Ben's copy becomes surplus, and then the pin's time ends.
  await world.call(ben.program.components.members.move({ zone: 'zone-0', capacity: 0 }))
  await world.pass(0, 3)
  await world.pass(10 * dayMs, 3)
  const { state, holders } = await world.call(pins.status(dag.root))
  assert.ok(holders.includes(ben.peer.peer), state)
  assert.deepEqual(await world.call(Array.fromAsync(anna.program.peer.pinList({ removed: true }))), [])
  await assert.rejects(world.call(pins.releaseOwnCopy(dag.root)), { code: 'UPGRADE_NEEDED' })

  await world.call(pins.unpin(dag.root, { isFinal: true }))
  await world.pass(hourMs, 3)
  assert.equal(world.holders(dag.root), 3)

  context.mock.restoreAll()
  await world.runs('0.8.0')
  await world.pass(hourMs, 3)
  assert.equal(world.holders(dag.root), 0)
})

test('versions outlive their period, and purged content stays on its holders, until the upgrade', async (context) => {
  using world = await household(context, [{ role: 'bare' }, {}], { copies: 2 })
  const [anna] = world
  const secret = fileOf('secret')
  const versions = () => world.call(Array.fromAsync(anna.program.peer.folders.versions(poolFolder.name, 'letter')))
  for (const [path, { bytes }] of Object.entries({ letter: file, secret })) {
    await world.call(anna.program.put(path, bytes))
    await world.pass()
    await world.call(anna.program.delete(path))
  }
  await world.pass(2 * dayMs, 2)
  const justifiesDeletion = () => world.call(anna.program.folder.replication.set.makesRedundant({}))
  assert.equal(await justifiesDeletion(), true)

  await world.runs('0.7.0')
  assert.equal(await justifiesDeletion(), false)

  const { passed } = anna.program.pins
  const cutoffMs = passed.expiredBeforeMs(0)
  await world.call(anna.program.purge('secret'))
  await world.call(anna.program.peer.folders.set(poolFolder.name, { keepMs: 2 * hourMs, yes: true }))
  await world.pass(20 * dayMs, 3)
  assert.equal(passed.expiredBeforeMs(0), cutoffMs)
  assert.notDeepEqual(await versions(), [])
  assert.deepEqual([world.holders(file.cid), world.holders(secret.cid)], [2, 2])

  await world.runs('0.8.0')
  await world.pass(dayMs, 5)
  assert.deepEqual([world.holders(file.cid), world.holders(secret.cid)], [0, 0])
})

test('a removal says that no space is freed yet', async (context) => {
  using world = await household(context, [{}, {}])
  const [anna] = world
  const remove = async (dag) => {
    await world.call(anna.program.pin(dag, { copies: 2 }))
    return (await world.call(anna.program.peer.pinRemove(`${dag.root}`, { now: true }))).postponed
  }

  assert.equal(await remove(contentOf(10_000, 20_000)), undefined)
  await world.runs('0.7.0')
  assert.equal(await remove(contentOf(30_000, 60_000)), true)
})

test("a history's budget drops no version until the upgrade", async (context) => {
  using world = await household(context, [{ role: 'bare' }, {}], { copies: 2 })
  const [anna] = world
  const { folders } = anna.program.peer
  const versionCount = async () => (await world.call(Array.fromAsync(folders.versions(poolFolder.name, 'mail')))).length
  for (let at = 0; at < 8; at++) {
    await world.call(anna.program.put('mail', fileOf(`save ${at}`, 250_000).bytes))
    await world.pass(hourMs, 1)
  }
  const before = await versionCount()

  await world.runs('0.7.0')
  await world.call(folders.set(poolFolder.name, { historyMax: 1_000_000, yes: true }))
  await world.pass(hourMs, 3)
  assert.equal(await versionCount(), before)

  await world.runs('0.8.0')
  await world.pass(hourMs, 3)
  assert.ok((await versionCount()) < before)
})
