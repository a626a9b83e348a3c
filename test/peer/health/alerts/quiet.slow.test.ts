// What `status` says at every moment while machines come and go, and whether its advice helps. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolFolder } from '../../../../src/lab/sim/pool/workload.ts'
import { contentOf, fileOf, hourMs, worldOf } from '../../../content/pool/world.ts'

const statusOf = ({ call }, { program }) => call(program.peer.status())

for (const isPrivate of [false, true])
  test(`joins, stops and restarts raise no alarm while two machines have a ${isPrivate ? 'private' : 'plain'} folder and the pins`, async () => {
    using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { isPrivate })
    const { cluster, call, pass } = world
    for (const name of 'abcd') await call(world[0].program.put(name, fileOf(name).bytes))
    for (const dag of [contentOf(1, 30_000), contentOf(200_000, 900_000)])
      await call(world[0].program.pin(dag, { copies: 3 }))
    await pass()
    const alarms = new Set()
    const watch = async (when) => {
      for (let pauseMs = 5; pauseMs < 3_000; pauseMs *= 1.3) {
        const all = await call(Promise.all(cluster.running().map(({ run }) => run.program.peer.status())))
        // A machine that has not met its cluster yet says that it knows nothing.
        for (const { name, safety, problems, findings } of all)
          for (const { message } of [...problems, ...(safety.ok || findings[0].cause === 'unmet' ? [] : [safety])])
            alarms.add(`${when}, on ${name}: ${message}`)
        await cluster.time.run(pauseMs)
      }
    }
    const third = await world.add({})
    await watch('after a join')
    await pass()
    for (const { peer } of [...world, third]) {
      await call(cluster.stop(peer))
      await watch(`after a stop of ${peer.name}`)
      await cluster.startAll([peer])
      await watch(`after a start of ${peer.name}`)
    }
    assert.deepEqual([...alarms], [])
  })

test('a private folder with one reader and no printed key is unsafe on every member, and a problem after an hour', async () => {
  using world = await worldOf([{ role: 'whole' }, {}], { isPrivate: true })
  const [[laptop, nas], { call, pass }] = [world, world]
  await call(laptop.program.put('photo', fileOf('photo').bytes))
  await pass()
  for (const machine of world) {
    const { safety, findings, problems } = await statusOf(world, machine)
    assert.deepEqual([safety.ok, findings[0].cause, problems], [false, 'keyUnprinted', []])
    assert.equal(safety.message.includes(poolFolder.name), machine === laptop)
    assert.ok(
      (await call(Array.fromAsync(machine.program.peer.doctor()))).some(({ check, ok }) => check === 'copies' && !ok),
    )
  }
  await world.cluster.time.run(1.1 * hourMs)
  assert.partialDeepStrictEqual((await statusOf(world, nas)).problems, [{ kind: 'kit' }])
  await call(laptop.program.peer.folders.key(poolFolder.name))
  await pass()
  for (const machine of world) {
    const { findings, problems } = await statusOf(world, machine)
    assert.deepEqual([findings, problems], [[], []])
  }
})

test('a key whose record cannot be read is not taken for printed', async (t) => {
  using world = await worldOf([{ role: 'whole' }, {}], { isPrivate: true })
  const { records } = world[0].program.components
  const get = records.get.bind(records)
  t.mock.method(records, 'get', (key, options) =>
    key.startsWith('key-shown/') ? Promise.reject(new Error('no owner')) : get(key, options),
  )
  assert.equal((await statusOf(world, world[0])).safety.unknown, true)
})

test('a removed private folder needs no key', async () => {
  using world = await worldOf([{ role: 'whole' }, {}], { isPrivate: true })
  await world.call(world[0].program.put('photo', fileOf('photo').bytes))
  await world.pass()
  await world.call(world[0].program.peer.folders.remove(poolFolder.name, { yes: true }))
  await world.pass()
  for (const machine of world) assert.deepEqual((await statusOf(world, machine)).findings, [])
})

test('if the newest versions of a file are lost, the advice restores the newest that can be read', async () => {
  using world = await worldOf([{ role: 'bare' }, {}, {}])
  const [[{ program }], { call, pass }] = [world, world]
  const cuts = ['first', 'second', 'third', 'fourth'].map((name) => fileOf(name))
  for (const { bytes } of cuts) {
    await call(program.put('film', bytes))
    await pass()
  }
  for (const machine of world) machine.rot([cuts[2].cid, cuts[3].cid])
  for (const machine of world) await call(machine.program.scrub())
  await pass(0, 3)
  const { findings, lost } = await statusOf(world, world[0])
  const [{ path, at }] = lost[0].earlier
  assert.equal(findings[0].remedy.action, 'restoreVersion')
  assert.ok(findings[0].mend.includes(`potluck folder restore ${poolFolder.name} film --at ${at}`))
  await call(program.peer.folders.restore(poolFolder.name, Date.parse(at), { file: path }))
  assert.equal(
    `${Buffer.concat(await call(Array.fromAsync(program.peer.cat(`${poolFolder.name}/film`))))}`,
    cuts[1].text,
  )
  await pass(hourMs, 3)
  assert.equal((await statusOf(world, world[0])).safety.ok, true)
})
