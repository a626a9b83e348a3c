// The log of released copies and changed holders. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CommitQueue } from '../../../src/content/store/commit-queue.ts'
import { CopyLog, entriesPerRing, releaseOf } from '../../../src/core/copy-log.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'
import { contentOf, fileOf, hourMs, worldOf } from './world.ts'

async function logOf({ call }, { program }, verbose = true) {
  return (await call(Array.fromAsync(program.peer.overview.activity({ verbose })))).filter(({ copy }) => copy)
}

const logsOf = async (world, machines) => (await Array.fromAsync(machines, (one) => logOf(world, one))).flat()
const idsOf = (machines) => machines.map(({ peer }) => peer.peer).sort()

for (const isPrivate of [false, true])
  test(`a holder says why it dropped a ${isPrivate ? 'private' : 'plain'} folder, also after a power cut`, async () => {
    using world = await worldOf([{ role: 'whole' }, {}], { copies: 2, isPrivate })
    const [[author, holder], { cluster, call, pass }] = [world, world]
    await call(author.program.put('photo', fileOf('photo').bytes))
    await pass()
    const laptop = await world.add({ capacity: 0 })
    await pass()
    if (isPrivate) await call(author.program.peer.folders.grant(poolFolder.name, laptop.peer.peer))
    await pass()
    await call(laptop.program.open({ ...poolFolder, isPrivate }, 'whole'))
    await pass(0, 3)
    cluster.crash(holder.peer, { power: true })
    await cluster.startAll([holder.peer])
    await pass()

    const own = await logOf(world, holder)
    const [released, ...more] = own.filter(({ copy }) => copy.change === 'released')
    assert.deepEqual(
      [released.copy, more],
      [{ change: 'released', reason: 'proven', provers: idsOf([author, laptop]) }, []],
    )
    assert.equal(JSON.stringify(own).includes(poolFolder.name), !isPrivate)
    assert.ok(!JSON.stringify(holder.program.store.pins.log.entries()).includes(poolFolder.name))
    const all = await logsOf(world, [author, holder, laptop])
    const has = (change, reason, { peer }) =>
      all.some(({ copy, peerId }) => copy.change === change && copy.reason === reason && peerId === peer.peer)
    assert.ok(has('added', 'open', laptop) && has('removed', 'displaced', holder), JSON.stringify(all))
    assert.deepEqual(await logOf(world, holder, false), [])
  })

test('a machine that becomes lean gives that as the reason', async () => {
  using world = await worldOf([{ role: 'whole' }, {}, {}])
  const { program } = world[0]
  await world.call(program.put('photo', fileOf('photo').bytes))
  await world.pass()
  await world.call(program.configure(poolFolder, 'lean'))
  await world.pass(0, 3)
  const copy = { change: 'released', reason: 'excluded', provers: idsOf(world.slice(1)) }
  assert.partialDeepStrictEqual(await logOf(world, world[0]), [{ folder: poolFolder.name, copy }])
})

test('the repair and the removal of a pin are logged under its CID, whether it is whole or in groups', async () => {
  for (const dag of [contentOf(1, 30_000), contentOf(200_000, 900_000)]) {
    using world = await worldOf([{ capacity: 0 }, {}, {}, {}, {}], { copies: 3 })
    const [[adder, ...others], { cluster, call, pass }] = [world, world]
    await call(adder.program.pin(dag, { copies: 2 }))
    await pass()
    const lost = others.find((machine) => machine.holds(dag.blocks[0].cid))
    const rest = others.filter((machine) => machine !== lost)
    await call(cluster.stop(lost.peer))
    await pass(hourMs, 3)
    await call(adder.program.peer.pinRemove(`${dag.root}`, { now: true }))
    await pass(0, 2)
    const events = (await logsOf(world, rest)).filter(({ cid }) => cid === `${dag.root.toV1()}`)
    const kinds = new Set(events.map(({ copy }) => `${copy.change} ${copy.reason}`))
    assert.partialDeepStrictEqual(kinds, new Set(['added needed', 'removed gone', 'removed ended', 'released ended']))
  }
})

test('an entry shares the commit of its change, and a failed change leaves none', async () => {
  using world = await worldOf([{}])
  const { store } = world[0].program
  await world.call(store.pins.keep('custody/group/id/1 root', fileOf('a').cid))
  const added = (subject) => [{ event: 'added', reason: 'needed', holder: 'nas', subject, provers: [] }]
  const before = CommitQueue.commits
  await world.call(
    store.pins.log.around(added('done'), () => store.pins.release(store.pins.names('custody/'), { kind: 'expired' })),
  )
  assert.equal(CommitQueue.commits - before, 1)
  await assert.rejects(store.pins.log.around(added('failed'), () => Promise.reject(new Error('full'))))
  assert.deepEqual(new Set(store.pins.log.entries().map(({ subject }) => subject)), new Set(['done', 'id']))
})

test('the log is bounded across restarts, and saves do not push out a release', async () => {
  const [table, clock] = [new MemoryTable(), new VirtualClock()]
  const write = (events) => new CopyLog(table, clock).around(events, async () => {})
  await write([releaseOf('vault/group/rare/1', { kind: 'ended' })])
  for (const round of [1, 2, 3]) {
    await write(Array(entriesPerRing / 2).fill(releaseOf(`folder-written/${round}/root`, { kind: 'grouped' })))
    await clock.advance(1)
  }
  const subjects = new CopyLog(table, clock).entries().map(({ subject }) => subject)
  assert.deepEqual([subjects.length, ...new Set(subjects)], [entriesPerRing + 1, '3', '2', 'rare'])
})
